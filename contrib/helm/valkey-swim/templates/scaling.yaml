{{- /* "shrink" runs before Kubernetes removes pods, and "grow" after it has added some. New servers of a set need no help. */}}
{{- $hooks := dict "shrink" "pre-upgrade,pre-rollback" }}
{{- if eq .Values.mode "cluster" }}
{{- $_ := set $hooks "grow" "post-upgrade,post-rollback" }}
{{- end }}
{{- range $job, $events := $hooks }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "valkey-swim.name" . }}-{{ $job }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $events }}
    # The Job stays until the next upgrade, so that its log can be read.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "valkey-swim.releaseSelector" . | nindent 8 }}
        app.kubernetes.io/component: scaling
    spec:
      {{- include "valkey-swim.podSettings" . | nindent 6 }}
      restartPolicy: Never
      # As process 1, the program would ignore SIGTERM.
      shareProcessNamespace: true
      containers:
        - name: {{ $job }}
          {{- include "valkey-swim.containerSettings" . | nindent 10 }}
          command:
            {{- if eq $job "shrink" }}
            - sh
            - -c
            - | {{- .Files.Get "files/shrink.sh" | nindent 14 }}
            - shrink
            {{- else }}
            - valkey-swim
            - scale
            - $(SERVICE):6379
            - --shards=$(SHARDS)
            - --patience=$(PATIENCE)
            {{- end }}
            {{- range include "valkey-swim.tlsOptions" . | splitList " " | compact }}
            - {{ . }}
            {{- end }}
          env:
            - {name: SERVICE, value: {{ include "valkey-swim.host" . }}}
            - {name: MODE, value: {{ .Values.mode }}}
            - {name: SHARDS, value: "{{ int .Values.shards }}"}
            - {name: PODS, value: "{{ include "valkey-swim.pods" . }}"}
            - {name: PATIENCE, value: "{{ int .Values.scaling.patienceSeconds }}"}
            {{- include "valkey-swim.passwordVariable" . | nindent 12 }}
          resources: {{ toJson .Values.scaling.resources }}
          volumeMounts: {{- include "valkey-swim.tlsMount" . | nindent 12 }}
      volumes: {{- include "valkey-swim.tlsVolume" . | nindent 8 }}
{{- end }}
{{- end }}
{{- if eq .Values.mode "cluster" }}
---
# The Job "grow" of an upgrade that has timed out would keep undoing the work of "shrink". This empty Job replaces it first.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "valkey-swim.name" . }}-grow
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  completions: 0
  template:
    spec:
      {{- include "valkey-swim.podSettings" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: nothing
          {{- include "valkey-swim.containerSettings" . | nindent 10 }}
{{- end }}
