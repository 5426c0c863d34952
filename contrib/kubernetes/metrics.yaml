# Serves the metrics of the whole cluster at valkey-metrics:9122. contrib/prometheus has the alerts.
apiVersion: v1
kind: Service
metadata:
  name: valkey-metrics
  labels: {app: valkey-metrics}
spec:
  clusterIP: None
  selector: {app: valkey-metrics}
  ports:
    - {name: metrics, port: 9122}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: valkey-metrics
spec:
  selector:
    matchLabels: {app: valkey-metrics}
  template:
    metadata:
      labels: {app: valkey-metrics}
    spec:
      # As process 1, the program would ignore SIGTERM.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        seccompProfile: {type: RuntimeDefault}
      automountServiceAccountToken: false
      containers:
        - name: metrics
          image: valkey-swim:9.1
          command: [valkey-swim, metrics, "valkey:6379", "--listen=$(POD_IP):9122"]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: valkey-secret, key: password}}
          ports:
            - {name: metrics, containerPort: 9122}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
