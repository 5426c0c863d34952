# Three primaries with a replica each, as six pods. In this folder:
#
#   openssl rand -hex 32 > cluster-secret
#   kubectl apply -k .
#   kubectl rollout status statefulset/valkey
#
# They form a cluster by themselves. The image is made by packaging/Containerfile.
#
# A pod that lost its volume comes back as a new server and takes the place of the old one.
#
#   kubectl scale statefulset/valkey --replicas=8
#
# makes a fourth shard of the two new pods. --replicas=6 ends them again: they give their slots to the others first, and are listed as
# failed until they are back or you `CLUSTER FORGET` them. Take away as many as you have added, and let each step end before the next.
apiVersion: v1
kind: Service
metadata:
  name: valkey
  labels: {app: valkey}
spec:
  clusterIP: None
  # Pods that start have to be found by the others before they are ready.
  publishNotReadyAddresses: true
  selector: {app: valkey}
  ports:
    - {name: valkey, port: 6379}
    - {name: bus-tcp, port: 16379}
    - {name: bus-udp, port: 16379, protocol: UDP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: valkey
spec:
  # A shard has a primary and one replica: one of them has to stay.
  maxUnavailable: 1
  selector:
    matchLabels: {app: valkey}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: valkey
spec:
  serviceName: valkey
  replicas: 6
  # All start at once: after an outage a pod may need one with a higher number.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: valkey}
  template:
    metadata:
      labels: {app: valkey}
    spec:
      # The first process of a namespace is deaf to fatal signals of its own: the server is not the first one here.
      shareProcessNamespace: true
      # A primary hands over (2 s, or 10 s more while its replica is behind), after it has written what preStop waits for. The last
      # one of a shard moves its data to other shards first: give it the time that your data takes.
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        seccompProfile: {type: RuntimeDefault}
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          # With fewer than three machines one of them has most voters of a shard.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: valkey}
      containers:
        - name: valkey
          image: valkey-swim:9.1
          args:
            - valkey-server
            - /etc/valkey/valkey.conf
            - --cluster-announce-hostname
            - $(POD_NAME).valkey.$(NAMESPACE).svc
            # The servers of a shard are placed on different nodes.
            - --availability-zone
            - $(NODE_NAME)
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            # If valkey.conf sets a password, put it into this Secret too. The probe and the preStop hook log in with it.
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: valkey-secret, key: password, optional: true}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: valkey, containerPort: 6379}
            - {name: bus-tcp, containerPort: 16379}
            - {name: bus-udp, containerPort: 16379, protocol: UDP}
          # A rollout waits until this pod could take over from its primary. There is no liveness probe: a server that hangs
          # is replaced by its replica, and one that loads its data must not be killed.
          readinessProbe:
            exec: {command: [valkey-cli, -e, SWIM.READY]}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                # A server does not end while it writes its first append-only file, and is asked to only once.
                command:
                  - timeout
                  - "60"
                  - sh
                  - -c
                  - while valkey-cli INFO persistence | grep -q aof_rewrite_in_progress:1; do sleep 1; done
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: conf, mountPath: /etc/valkey}
            - {name: secret, mountPath: /etc/swim}
      volumes:
        - name: conf
          configMap: {name: valkey-conf}
        - name: secret
          # The server's group has to read it; the log's `can be read by others` means this group.
          secret: {secretName: valkey-secret, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
