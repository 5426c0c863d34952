{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "valkey-swim.name" . }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
spec:
  # Kubernetes does not know which pods belong to the same shard.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "valkey-swim.serverSelector" . | nindent 6 }}
{{- end }}
