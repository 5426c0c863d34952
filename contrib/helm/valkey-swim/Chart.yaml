apiVersion: v2
name: valkey-swim
description: A Valkey cluster, or one data set, with the fast failover of the valkey-swim module
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">=1.29.0-0"
keywords: [valkey, redis, cluster, sentinel]
