{{- include "valkey-swim.check" . }}
{{- $name := include "valkey-swim.name" . }}
{{- $cli := printf "valkey-cli %s" (include "valkey-swim.tlsOptions" .) | trim }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "valkey-swim.labels" . | nindent 4 }}
  annotations:
    valkey-swim/fixed-values: {{ include "valkey-swim.fixedValues" . | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ include "valkey-swim.pods" . }}
  # After an outage, a pod may need one with a higher number. Rolling upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "valkey-swim.serverSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "valkey-swim.serverSelector" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ print (include "valkey-swim.config" .) (.Files.Get "files/start.sh") | sha256sum }}
        kubectl.kubernetes.io/default-container: valkey
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "valkey-swim.podSettings" . | nindent 6 }}
      # The server must not be process 1, or its death may be noticed only when its lease ends.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        {{- if or (eq . "kubernetes.io/hostname") (eq $.Values.failureDomain "zone") }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "valkey-swim.serverSelector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
        {{- end }}
      initContainers:
        # This sidecar outlives the server's container. It reports the server's death at once, and votes in its place.
        - name: keeper
          {{- include "valkey-swim.containerSettings" . | nindent 10 }}
          restartPolicy: Always
          command: [valkey-swim-keeper, /run/valkey-swim/keeper.sock]
          resources: {{ toJson .Values.keeper.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: keeper, mountPath: /run/valkey-swim}
      containers:
        - name: valkey
          {{- include "valkey-swim.containerSettings" . | nindent 10 }}
          command:
            - sh
            - /etc/valkey/start.sh
            {{- range $user, $rules := include "valkey-swim.users" . | fromYaml }}
            - {{ quote $user }}
            - {{ replace "$" "$$" $rules | quote }}
            {{- end }}
          env:
            - {name: SERVICE, value: {{ include "valkey-swim.host" . }}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- if eq .Values.failureDomain "zone" }}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            {{- include "valkey-swim.passwordVariable" . | nindent 12 }}
          ports:
            - {name: valkey, containerPort: 6379}
            - {name: bus-tcp, containerPort: 16379}
            - {name: bus-udp, containerPort: 16379, protocol: UDP}
            {{- if eq .Values.mode "set" }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          resources: {{ toJson .Values.resources }}
          # There is no liveness probe: a replica takes over from a server that hangs, and one that loads data must not be killed.
          readinessProbe:
            exec:
              command: {{ printf "%s -e SWIM.READY STRICT" $cli | splitList " " | toJson }}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                # A server refuses to end while it writes its first append-only file, and Kubernetes asks it only once.
                command:
                  - timeout
                  - {{ sub .Values.terminationGracePeriodSeconds 90 | max 60 | quote }}
                  - sh
                  - -c
                  - |
                    while {{ $cli }} INFO persistence | grep -q aof_rewrite_in_progress:1; do sleep 1; done
                    {{- if and (not .Values.persistence.enabled) (int .Values.replicas) }}
                    # The only copy of a shard would end with this pod. Once a replica connects, the server waits for its sync.
                    while {{ $cli }} INFO replication keyspace | grep -qz 'role:master.*connected_slaves:0.*keys='; do sleep 1; done
                    {{- end }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/valkey, readOnly: true}
            - {name: secret, mountPath: /etc/swim, readOnly: true}
            - {name: run, mountPath: /run/valkey}
            - {name: keeper, mountPath: /run/valkey-swim}
            {{- include "valkey-swim.tlsMount" . | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}-config}
        - name: secret
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: {{ include "valkey-swim.secretName" . | quote }}}
              {{- range $user, $secret := include "valkey-swim.userSecrets" . | fromYaml }}
              - secret: {name: {{ $secret }}, items: [{key: password, path: password-{{ $user }}}]}
              {{- end }}
        - name: keeper
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- include "valkey-swim.tlsVolume" . | nindent 8 }}
  {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
  {{- end }}
