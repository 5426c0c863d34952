{{- if and .Values.metrics.enabled .Values.metrics.prometheusOperator.enabled }}
{{- $operator := .Values.metrics.prometheusOperator }}
{{- $name := include "valkey-swim.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "valkey-swim.labels" . | nindent 4 }}
    {{- with $operator.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "valkey-swim.metricsSelector" . | nindent 6 }}
  endpoints:
    - {port: metrics, interval: {{ $operator.interval }}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- include "valkey-swim.labels" . | nindent 4 }}
    {{- with $operator.labels }}{{ toYaml . | nindent 4 }}{{ end }}
{{- /* Each release has its own alerts, which look only at its own metrics and say which release they are about. */}}
{{- $rules := .Files.Get "files/valkey-swim.rules.yml" | fromYaml }}
{{- $own := printf "${0}{namespace=%q,service=\"%s-metrics\"}" .Release.Namespace $name }}
{{- range $group := $rules.groups }}
{{- range $group.rules }}
{{- $_ := set . "expr" (regexReplaceAll "valkey_swim_\\w+" .expr $own) }}
{{- $_ := merge .labels (dict "namespace" $.Release.Namespace "release" $.Release.Name) }}
{{- end }}
{{- end }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
