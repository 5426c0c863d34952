{{/* The servers' settings. A change restarts the pods, one after the other. */}}
{{- define "valkey-swim.config" -}}
bind * -::*
protected-mode no
dir /data
maxmemory {{ .Values.maxmemory }}
appendonly {{ .Values.persistence.enabled | ternary "yes" "no" }}
save ""
cluster-preferred-endpoint-type hostname
{{- if .Values.tls.enabled }}
port 0
tls-port 6379
tls-cert-file /etc/tls/tls.crt
tls-key-file /etc/tls/tls.key
tls-ca-cert-file /etc/tls/ca.crt
tls-auth-clients {{ .Values.tls.authClients | ternary "yes" "no" }}
tls-replication yes
tls-cluster yes
{{- else }}
port 6379
{{- end }}
loadmodule /usr/lib/valkey/modules/libvalkey_swim.so
swim.secret-file /etc/swim/cluster-secret
swim.sidecar /run/valkey-swim/keeper.sock
swim.min-sync-replicas {{ int .Values.minSyncReplicas }}
swim.serve-without-majority {{ .Values.serveWithoutMajority | ternary "yes" "no" }}
{{- if eq .Values.mode "set" }}
swim.slots no
swim.sentinel-port 26379
swim.sentinel-name {{ .Values.sentinelName }}
{{- if .Values.auth.enabled }}
swim.sentinel-users {{ prepend (keys (.Values.auth.users | default dict) | sortAlpha) "default" | join "," }}
{{- end }}
{{- else }}
swim.replicas {{ int .Values.replicas }}
swim.rebalance yes
{{- end }}
{{ .Values.extraConfig }}
{{- end }}

{{/* The settings that depend on the number of pods. Only servers that start need them, so a change restarts no pod. */}}
{{- define "valkey-swim.sizeConfig" -}}
{{- if eq .Values.mode "set" }}
{{- /* A set forms when all of its seeds have met. The Service's name would count only the pods that have an address so far. */}}
{{- $seeds := list }}
{{- range include "valkey-swim.pods" . | int | until }}
{{- $seeds = printf "%s-%d.%s:6379" (include "valkey-swim.name" $) . (include "valkey-swim.host" $) | append $seeds }}
{{- end -}}
swim.seeds {{ join "," $seeds }}
{{- else -}}
swim.seeds {{ include "valkey-swim.host" . }}:6379
swim.shards {{ int .Values.shards }}
{{- end }}
{{- end }}
