{{- if .Values.metrics.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "valkey-swim.name" . }}-metrics
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
spec:
  # One process asks all servers.
  replicas: 1
  selector:
    matchLabels: {{- include "valkey-swim.metricsSelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "valkey-swim.metricsSelector" . | nindent 8 }}
    spec:
      {{- include "valkey-swim.podSettings" . | nindent 6 }}
      # As process 1, the program would ignore SIGTERM.
      shareProcessNamespace: true
      containers:
        - name: metrics
          {{- include "valkey-swim.containerSettings" . | nindent 10 }}
          command:
            - valkey-swim
            - metrics
            - {{ include "valkey-swim.host" . }}:6379
            - --listen=$(POD_IP):9122
            {{- range include "valkey-swim.tlsOptions" . | splitList " " | compact }}
            - {{ . }}
            {{- end }}
            {{- if .Values.auth.enabled }}
            - --user=metrics
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- if .Values.auth.enabled }}
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: {{ include "valkey-swim.secretName" . | quote }}, key: password-metrics}}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 9122}
          resources: {{ toJson .Values.metrics.resources }}
          readinessProbe:
            tcpSocket: {port: metrics}
          volumeMounts: {{- include "valkey-swim.tlsMount" . | nindent 12 }}
      volumes: {{- include "valkey-swim.tlsVolume" . | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "valkey-swim.name" . }}-metrics
  labels:
    {{- include "valkey-swim.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  selector: {{- include "valkey-swim.metricsSelector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 9122}
{{- end }}
