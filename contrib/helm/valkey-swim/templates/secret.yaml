{{- if not .Values.existingSecret }}
{{- $name := include "valkey-swim.secretName" . }}
{{- $keys := list "cluster-secret" }}
{{- if .Values.auth.enabled }}
{{- $keys = append $keys "password" }}
{{- end }}
{{- range $user, $_ := include "valkey-swim.users" . | fromYaml }}
{{- $keys = append $keys (printf "password-%s" $user) }}
{{- end }}
{{- /* Keys that exist keep their values. A pod with a new cluster secret could not talk to the others. */}}
{{- $data := lookup "v1" "Secret" .Release.Namespace $name | dig "data" dict }}
{{- range $keys }}
{{- $_ := set $data . (get $data . | default (randAlphaNum 48 | b64enc)) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
  annotations:
    # Like the volumes, it outlives the release.
    helm.sh/resource-policy: keep
data: {{- toYaml $data | nindent 2 }}
{{- end }}
