{{/* The values that a rolling upgrade cannot change, because old and new servers would not work together. */}}
{{- define "valkey-swim.fixedValues" -}}
{{- $fixed := dict "mode" .Values.mode "auth.enabled" .Values.auth.enabled "tls.enabled" .Values.tls.enabled }}
{{- $_ := set $fixed "persistence" .Values.persistence }}
{{- if eq .Values.mode "cluster" }}
{{- $_ := set $fixed "replicas" .Values.replicas }}
{{- end }}
{{- toJson $fixed }}
{{- end }}

{{/* Refuses what the schema cannot express, or not with a helpful message. */}}
{{- define "valkey-swim.check" -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,44}[a-z0-9])?$" .Release.Name) }}
{{- fail "The release's name becomes a host name. It must begin with a letter, contain no dot, and have at most 46 characters." }}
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
{{- end }}
