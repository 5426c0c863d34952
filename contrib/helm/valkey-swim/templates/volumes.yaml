{{- if .Values.persistence.enabled }}
{{- /* It outlives the release, and tells a later installation what the remaining volumes belong to. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "valkey-swim.name" . }}-volumes
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  mode: {{ .Values.mode }}
  pods: "{{ include "valkey-swim.pods" . }}"
  values: mode={{ .Values.mode }}{{ if eq .Values.mode "cluster" }},shards={{ int .Values.shards }}{{ end }},replicas={{ int .Values.replicas }}
{{- end }}
