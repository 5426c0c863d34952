{{- if not .Values.existingSecret }}
{{- $secrets := dict (include "valkey-swim.secretName" .) (list "cluster-secret" "password" "password-metrics") }}
{{- range include "valkey-swim.userSecrets" . | fromYaml }}
{{- $_ := set $secrets . (list "password") }}
{{- end }}
{{- range $name, $keys := $secrets }}
{{- /* A Secret that exists is never rendered again: Helm would delete it first, and could be interrupted at that moment. */}}
{{- if not (lookup "v1" "Secret" $.Release.Namespace $name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "valkey-swim.labels" $ | nindent 4 }}
  annotations:
    # As a hook, it is no part of a revision. So a rollback does not bring old values back, and it outlives the release.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
data:
  {{- range $keys }}
  {{ . }}: {{ randAlphaNum 48 | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
