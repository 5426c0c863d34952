{{/* The name of the StatefulSet and of its headless Service. Other objects add a suffix. */}}
{{- define "valkey-swim.name" -}}
{{ .Release.Name }}
{{- end }}

{{- define "valkey-swim.host" -}}
{{ include "valkey-swim.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "valkey-swim.secretName" -}}
{{ .Values.existingSecret | default (printf "%s-secret" (include "valkey-swim.name" .)) }}
{{- end }}

{{/* The generated Secret of each user, as YAML. No release has a dot in its name, so two releases never share one. */}}
{{- define "valkey-swim.userSecrets" -}}
{{- if not .Values.existingSecret }}
{{- range $user, $_ := .Values.auth.users }}
{{- $isValidName := regexMatch "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$" $user }}
{{ quote $user }}: {{ include "valkey-swim.name" $ }}-user.{{ $isValidName | ternary $user (sha256sum $user | trunc 16) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "valkey-swim.pods" -}}
{{ mul (eq .Values.mode "set" | ternary 1 .Values.shards) (add1 .Values.replicas) }}
{{- end }}

{{- define "valkey-swim.releaseSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "valkey-swim.serverSelector" -}}
{{ include "valkey-swim.releaseSelector" . }}
app.kubernetes.io/component: server
{{- end }}

{{- define "valkey-swim.metricsSelector" -}}
{{ include "valkey-swim.releaseSelector" . }}
app.kubernetes.io/component: metrics
{{- end }}

{{- define "valkey-swim.labels" -}}
{{ include "valkey-swim.releaseSelector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The ACL users and their rules, as YAML. */}}
{{- define "valkey-swim.users" -}}
{{- $users := deepCopy (.Values.auth.users | default dict) }}
{{- if and .Values.auth.enabled .Values.metrics.enabled }}
{{- $_ := set $users "metrics" "+info +cluster|info +cluster|shards +cluster|myid +cluster|myshardid" }}
{{- end }}
{{- toYaml $users }}
{{- end }}

{{/* The options with which valkey-cli and valkey-swim reach the servers from a pod of this release. */}}
{{- define "valkey-swim.tlsOptions" -}}
{{- if .Values.tls.enabled -}}
--tls --cacert /etc/tls/ca.crt --cert /etc/tls/tls.crt --key /etc/tls/tls.key
{{- end }}
{{- end }}

{{- define "valkey-swim.tlsVolume" -}}
{{- if .Values.tls.enabled -}}
- name: tls
  secret: {secretName: {{ .Values.tls.existingSecret | quote }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{- define "valkey-swim.tlsMount" -}}
{{- if .Values.tls.enabled -}}
- {name: tls, mountPath: /etc/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "valkey-swim.passwordVariable" -}}
{{- if .Values.auth.enabled -}}
- name: REDISCLI_AUTH
  valueFrom: {secretKeyRef: {name: {{ include "valkey-swim.secretName" . | quote }}, key: password}}
{{- end }}
{{- end }}

{{/* What all pods of the release have in common. */}}
{{- define "valkey-swim.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* What all containers of the release have in common. */}}
{{- define "valkey-swim.containerSettings" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}
