resources:
  - cluster.yaml
  - metrics.yaml
configMapGenerator: # another valkey.conf restarts the pods, one after the other
  - name: valkey-conf
    files:
      - valkey.conf
secretGenerator: # another secret restarts nobody: CLUSTER KEYRING takes it (docs/security.md)
  - name: valkey-secret
    files:
      - cluster-secret
      - password
    options:
      disableNameSuffixHash: true
