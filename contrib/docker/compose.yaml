# Three primaries with a replica each, as six servers on one machine. Build the image valkey-swim:9.1 with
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
# `docker compose up` replaces all changed containers at once. To upgrade without an outage, replace one server after the other. Stop it
# first, because it needs its network to hand over:
#
#   for number in 0 1 2 3 4 5; do
#     docker compose stop valkey-$number
#     docker compose up --detach --wait keeper-$number valkey-$number || break
#   done
#
# After a reboot or a restart of Docker, some servers may stay stopped (docs/installing.md). Have this command run at each boot:
#
#   docker compose up --detach --wait --no-recreate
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

# A server and its keeper share a network namespace. This container owns it, so that either of them may restart without the other.
x-network: &network
  <<: *container
  command: [sleep, infinity]
  networks:
    default: {aliases: [valkey]}

# This sidecar outlives the server's container. It reports the server's death at once, and votes in its place.
x-keeper: &keeper
  <<: *container
  command: [valkey-swim-keeper, /data/keeper.sock]
  mem_limit: 64m

x-server: &server
  <<: *container
  command:
    - sh
    - -c
    - >-
      exec valkey-server /etc/valkey/valkey.conf --swim.sidecar /data/keeper.sock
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
  healthcheck:
    test: [CMD, valkey-cli, -e, SWIM.READY]
    interval: 5s
    start_period: 10m

services:
  network-0: {<<: *network, hostname: valkey-0}
  keeper-0: {<<: *keeper, network_mode: "service:network-0", volumes: ["data-0:/data"]}
  valkey-0: {<<: *server, network_mode: "service:network-0", volumes: ["data-0:/data"]}

  network-1: {<<: *network, hostname: valkey-1}
  keeper-1: {<<: *keeper, network_mode: "service:network-1", volumes: ["data-1:/data"]}
  valkey-1: {<<: *server, network_mode: "service:network-1", volumes: ["data-1:/data"]}

  network-2: {<<: *network, hostname: valkey-2}
  keeper-2: {<<: *keeper, network_mode: "service:network-2", volumes: ["data-2:/data"]}
  valkey-2: {<<: *server, network_mode: "service:network-2", volumes: ["data-2:/data"]}

  network-3: {<<: *network, hostname: valkey-3}
  keeper-3: {<<: *keeper, network_mode: "service:network-3", volumes: ["data-3:/data"]}
  valkey-3: {<<: *server, network_mode: "service:network-3", volumes: ["data-3:/data"]}

  network-4: {<<: *network, hostname: valkey-4}
  keeper-4: {<<: *keeper, network_mode: "service:network-4", volumes: ["data-4:/data"]}
  valkey-4: {<<: *server, network_mode: "service:network-4", volumes: ["data-4:/data"]}

  network-5: {<<: *network, hostname: valkey-5}
  keeper-5: {<<: *keeper, network_mode: "service:network-5", volumes: ["data-5:/data"]}
  valkey-5: {<<: *server, network_mode: "service:network-5", volumes: ["data-5:/data"]}

  metrics:
    <<: *container
    command: [valkey-swim, metrics, "valkey:6379", --listen, "0.0.0.0:9122"]

configs:
  valkey.conf: {file: ../kubernetes/valkey.conf}
secrets:
  cluster-secret: {file: ./cluster-secret}
volumes: {data-0: , data-1: , data-2: , data-3: , data-4: , data-5: }
