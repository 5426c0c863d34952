{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "valkey-swim.name" . }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "valkey-swim.serverSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "valkey-swim.serverSelector" . | nindent 14 }}
      ports:
        - {port: 16379, protocol: TCP}
        - {port: 16379, protocol: UDP}
    - from:
        - podSelector:
            matchLabels: {{- include "valkey-swim.releaseSelector" . | nindent 14 }}
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
      ports:
        - {port: 6379, protocol: TCP}
        {{- if eq .Values.mode "set" }}
        - {port: 26379, protocol: TCP}
        {{- end }}
{{- if .Values.metrics.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "valkey-swim.name" . }}-metrics
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "valkey-swim.metricsSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  {{- /* A rule with an empty list of peers would admit everybody. */}}
  {{- with .Values.networkPolicy.scrapers }}
  ingress:
    - from: {{ toJson . }}
      ports:
        - {port: 9122, protocol: TCP}
  {{- end }}
{{- end }}
{{- end }}
