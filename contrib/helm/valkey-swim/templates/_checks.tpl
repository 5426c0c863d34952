{{/* The values that a rolling upgrade cannot change, because old and new servers would not work together. */}}
{{- define "valkey-swim.fixedValues" -}}
{{- $fixed := dict "mode" .Values.mode "auth.enabled" .Values.auth.enabled "tls.enabled" .Values.tls.enabled }}
{{- $_ := set $fixed "persistence" .Values.persistence }}
{{- if eq .Values.mode "cluster" }}
{{- $_ := set $fixed "replicas" .Values.replicas }}
{{- end }}
{{- toJson $fixed }}
{{- end }}

{{/* Converts a size such as 512mb or 1Gi. It ignores the difference between 1000 and 1024. */}}
{{- define "valkey-swim.kilobytes" -}}
{{ mul (regexFind "^[0-9]+" .) (get (dict "k" 1 "m" 1024 "g" 1048576) (regexFind "[kmg]" (lower .)) | default 0) }}
{{- end }}

{{/* Refuses what the schema cannot express, or not with a helpful message. */}}
{{- define "valkey-swim.check" -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,44}[a-z0-9])?$" .Release.Name) }}
{{- fail "The release's name becomes a host name. It must begin with a letter, contain no dot, and have at most 46 characters." }}
{{- end }}
{{- if not .Values.maxmemory }}
{{- fail "maxmemory is missing. Keep it at about half of the memory limit." }}
{{- end }}
{{- $limit := dig "limits" "memory" "" (.Values.resources | default dict) | toString }}
{{- if and (regexMatch "^[0-9]+[kKMG]i?$" $limit) (gt (include "valkey-swim.kilobytes" .Values.maxmemory | int64) (include "valkey-swim.kilobytes" $limit | int64)) }}
{{- fail "maxmemory is greater than resources.limits.memory, so the servers would be killed before they reach it." }}
{{- end }}
{{- if lt (include "valkey-swim.pods" . | int) 3 }}
{{- fail "Automatic failover needs three servers or more. Raise replicas." }}
{{- end }}
{{- if gt (int .Values.minSyncReplicas) (int .Values.replicas) }}
{{- fail "minSyncReplicas is greater than replicas, so every write would be refused." }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- fail "tls.enabled needs tls.existingSecret, the name of a Secret with tls.crt, tls.key and ca.crt." }}
{{- end }}
{{- if and .Values.auth.users (not .Values.auth.enabled) }}
{{- fail "auth.users needs auth.enabled. Otherwise every client has all rights without logging in." }}
{{- end }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "valkey-swim.name" .) }}
{{- $wanted := include "valkey-swim.fixedValues" . | fromJson }}
{{- range $name, $value := dig "metadata" "annotations" "valkey-swim/fixed-values" "{}" $running | fromJson }}
{{- if and (hasKey $wanted $name) (ne (toJson $value) (get $wanted $name | toJson)) }}
{{- fail (printf "An upgrade cannot change %s, which is %s. Install a new release, and restore a backup into it." $name (toJson $value)) }}
{{- end }}
{{- end }}
{{- if $running }}
{{- include "valkey-swim.checkSecret" (dict "root" . "running" $running) }}
{{- else }}
{{- include "valkey-swim.checkVolumes" . }}
{{- end }}
{{- end }}

{{/* Pods with another cluster secret could not join, and a rollout would replace the cluster by an empty one. */}}
{{- define "valkey-swim.checkSecret" -}}
{{- $wanted := include "valkey-swim.secretName" .root }}
{{- if and (not .root.Values.existingSecret) (not (lookup "v1" "Secret" .root.Release.Namespace $wanted)) }}
{{- fail (printf "The Secret %s is missing. Create it again from the files in /etc/swim of a running pod." $wanted) }}
{{- end }}
{{- range .running.spec.template.spec.volumes }}
{{- if eq .name "secret" }}
{{- $used := (first .projected.sources).secret.name }}
{{- $before := lookup "v1" "Secret" $.root.Release.Namespace $used | dig "data" "cluster-secret" "" }}
{{- if and $before (ne $before (lookup "v1" "Secret" $.root.Release.Namespace $wanted | dig "data" "cluster-secret" "")) }}
{{- fail (printf "The Secret %s must exist, with the same cluster-secret as %s, which the running servers use." $wanted $used) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* A new release continues with the volumes of an earlier one of the same name (volumes.yaml). */}}
{{- define "valkey-swim.checkVolumes" -}}
{{- $name := include "valkey-swim.name" . }}
{{- $earlier := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-volumes" $name) | dig "data" dict }}
{{- if and $earlier .Values.persistence.enabled (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name)) }}
{{- if or (ne $earlier.mode .Values.mode) (lt (include "valkey-swim.pods" . | int) (int $earlier.pods)) }}
{{- fail (printf "The volumes of an earlier release have data of %s. Install with these values, and scale afterwards; or delete the volumes." $earlier.values) }}
{{- end }}
{{- end }}
{{- end }}
