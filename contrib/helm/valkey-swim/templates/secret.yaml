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
{{- $isIncomplete := false }}
{{- range $keys }}
{{- if not (get $data .) }}
{{- $isIncomplete = true }}
{{- $_ := set $data . (randAlphaNum 48 | b64enc) }}
{{- end }}
{{- end }}
{{- if $isIncomplete }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
  annotations:
    # As a hook, it is no part of a revision. So a rollback does not bring old values back, and it outlives the release.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
data: {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
