# Three primaries with a replica each, as six containers on one machine. Build the image valkey-swim:9.1 with
# packaging/Containerfile, and then run these commands in this folder:
#
#   openssl rand -hex 32 > cluster-secret
#   sudo chown 999 cluster-secret
#   echo "VALKEY_PASSWORD=$(openssl rand -hex 32)" > .env
#   docker compose up --detach --wait
#   docker compose exec valkey-0 valkey-swim status
#
# The servers form a cluster by themselves. Redirects name containers, so clients must run in the same network. The metrics are at
# metrics:9122 there. `docker compose down --volumes` removes the cluster with its data.
#
# `docker compose up` replaces all changed containers at once. To upgrade without an outage, replace one after the other:
#
#   for number in 0 1 2 3 4 5; do docker compose up --detach --wait valkey-$number || break; done
x-container: &container
  image: valkey-swim:9.1
  pull_policy: never
  init: true
  restart: unless-stopped
  user: "999:999"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    # The health check, valkey-cli and valkey-swim log in with this variable.
    REDISCLI_AUTH: ${VALKEY_PASSWORD:?put it into the file .env}

x-server: &server
  <<: *container
  command:
    - sh
    - -c
    - >-
      exec valkey-server /etc/valkey/valkey.conf
      --cluster-announce-hostname "$$HOSTNAME" --cluster-announce-human-nodename "$$HOSTNAME"
      --requirepass "$$REDISCLI_AUTH" --primaryauth "$$REDISCLI_AUTH"
  # This is twice the maxmemory of valkey.conf, because syncs and rewrites fork the server.
  mem_limit: 1g
  # Before a primary ends, it waits up to 60 s for a replica that is still syncing.
  stop_grace_period: 90s
  configs:
    - {source: valkey.conf, target: /etc/valkey/valkey.conf}
  secrets:
    - {source: cluster-secret, target: /etc/swim/cluster-secret}
  networks:
    default: {aliases: [valkey]}
  healthcheck:
    test: [CMD, valkey-cli, -e, SWIM.READY]
    interval: 5s
    start_period: 10m

services:
  valkey-0: {<<: *server, hostname: valkey-0, volumes: ["data-0:/data"]}
  valkey-1: {<<: *server, hostname: valkey-1, volumes: ["data-1:/data"]}
  valkey-2: {<<: *server, hostname: valkey-2, volumes: ["data-2:/data"]}
  valkey-3: {<<: *server, hostname: valkey-3, volumes: ["data-3:/data"]}
  valkey-4: {<<: *server, hostname: valkey-4, volumes: ["data-4:/data"]}
  valkey-5: {<<: *server, hostname: valkey-5, volumes: ["data-5:/data"]}
  metrics:
    <<: *container
    command: [valkey-swim, metrics, "valkey:6379", --listen, "0.0.0.0:9122"]

configs:
  valkey.conf: {file: ../kubernetes/valkey.conf}
secrets:
  cluster-secret: {file: ./cluster-secret}
volumes: {data-0: , data-1: , data-2: , data-3: , data-4: , data-5: }
