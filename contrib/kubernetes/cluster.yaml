# Three primaries with a replica each, as six pods, for Kubernetes 1.29 or newer. The Helm chart offers more
# (docs/kubernetes.md). In this folder:
#
#   openssl rand -hex 32 > cluster-secret
#   openssl rand -hex 32 | tr -d '\n' > password
#   kubectl apply -k .
#   kubectl rollout status statefulset/valkey
#
# The pods form a cluster by themselves. packaging/Containerfile builds the image. A pod that has lost its volume comes back as a
# new server and takes the place of the old one.
#
# To grow to five shards, add the pods first:
#
#   kubectl scale statefulset/valkey --replicas=10
#   kubectl exec valkey-0 -- valkey-swim scale valkey-0.valkey:6379 --shards 5
#
# To shrink, move the slots first. Removing pods that still have slots takes the cluster down until they are back.
#
#   kubectl exec valkey-0 -- valkey-swim scale valkey-0.valkey:6379 --shards 3
#   kubectl scale statefulset/valkey --replicas=6
#
# Put the new numbers into `replicas` below and `swim.shards` in valkey.conf before you apply these files again.
apiVersion: v1
kind: Service
metadata:
  name: valkey
  labels: {app: valkey}
spec:
  clusterIP: None
  # Pods have to find each other before they are ready.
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
  # A shard has a primary and one replica, and one of them must keep running.
  maxUnavailable: 1
  selector:
    matchLabels: {app: valkey}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: valkey
spec:
  podSelector:
    matchLabels: {app: valkey}
  policyTypes: [Ingress]
  ingress:
    # Every pod of the namespace may be a client, but only the servers may reach the cluster bus.
    - from: [{podSelector: {}}]
      ports: [{port: 6379}]
    - from: [{podSelector: {matchLabels: {app: valkey}}}]
      ports: [{port: 16379}, {port: 16379, protocol: UDP}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: valkey
spec:
  serviceName: valkey
  replicas: 6
  # All pods start at once, because after an outage a pod may need one with a higher number.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: valkey}
  template:
    metadata:
      labels: {app: valkey}
      annotations: {kubectl.kubernetes.io/default-container: valkey}
    spec:
      # This keeps the server from being process 1, which ignores the fatal signals that it sends to itself.
      shareProcessNamespace: true
      # After the preStop hook, a primary needs up to 2 s to hand over, and 10 s more if its replica is behind. The last server of
      # a shard first moves its data to other shards, so allow enough time for your data.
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
          # With fewer than three machines, one of them holds a shard's quorum.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: valkey}
      initContainers:
        # This sidecar outlives the server's container. It reports the server's death at once, and votes in its place.
        - name: keeper
          image: valkey-swim:9.1
          restartPolicy: Always
          command: [valkey-swim-keeper, /run/valkey-swim/keeper.sock]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: keeper, mountPath: /run/valkey-swim}
      containers:
        - name: valkey
          image: valkey-swim:9.1
          # With the node as the availability zone, the servers of a shard are placed on different nodes.
          command:
            - sh
            - -c
            - >-
              exec valkey-server /etc/valkey/valkey.conf --swim.sidecar /run/valkey-swim/keeper.sock
              --cluster-announce-hostname "$POD_NAME.valkey.$NAMESPACE.svc" --cluster-announce-human-nodename "$POD_NAME"
              --availability-zone "$NODE_NAME" --requirepass "$REDISCLI_AUTH" --primaryauth "$REDISCLI_AUTH"
          # The limit is twice the maxmemory of valkey.conf, because syncs and rewrites fork the server.
          resources:
            requests: {cpu: 100m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            # The probe, the preStop hook and valkey-swim log in with this variable.
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: valkey-secret, key: password}}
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
            exec:
              command: [valkey-cli, -e, SWIM.READY, STRICT]
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                # A server refuses to stop while it writes its first append-only file, and Kubernetes asks it only once.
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
            - {name: keeper, mountPath: /run/valkey-swim}
      volumes:
        - name: keeper
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: conf
          configMap: {name: valkey-conf}
        - name: secret
          # The server reads the secret through its group, which causes the log message `can be read by others`.
          secret: {secretName: valkey-secret, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
