apiVersion: v1
kind: Service
metadata:
  name: {{ include "valkey-swim.name" . }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Pods have to find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "valkey-swim.serverSelector" . | nindent 4 }}
  ports:
    - {name: valkey, port: 6379}
    - {name: bus-tcp, port: 16379}
    - {name: bus-udp, port: 16379, protocol: UDP}
    {{- if eq .Values.mode "set" }}
    - {name: sentinel, port: 26379}
    {{- end }}
