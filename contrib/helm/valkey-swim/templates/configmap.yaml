apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "valkey-swim.name" . }}-config
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
data:
  valkey.conf: | {{- include "valkey-swim.config" . | nindent 4 }}
  size.conf: | {{- include "valkey-swim.sizeConfig" . | nindent 4 }}
  start.sh: | {{- .Files.Get "files/start.sh" | nindent 4 }}
