# Three primaries with a replica each, as six containers on one machine, to try things out. In this folder, with the module
# built (build/release) and Docker Compose 2.23 or later:
#
#   openssl rand -hex 32 > cluster-secret
#   sudo chown 999 cluster-secret
#   docker compose up --build --detach --wait
#   docker compose exec valkey-0 valkey-cli -c
#
# They form a cluster by themselves. Redirects name containers, so clients run in this network, too. `docker compose down --volumes` ends it with its data.
x-server: &server
  image: valkey-swim:9.1
  build:
    context: ../../build/release
    dockerfile_inline: |
      FROM valkey/valkey:9.1
      COPY libvalkey_swim.so /usr/lib/valkey/modules/
  init: true
  restart: unless-stopped
  # A primary hands over first: 2 s, or 10 s more while its replica is behind.
  stop_grace_period: 1m
  configs:
    - {source: valkey.conf, target: /etc/valkey/valkey.conf}
  secrets:
    - {source: cluster-secret, target: /etc/swim/cluster-secret}
  networks:
    default: {aliases: [valkey]}
  healthcheck:
    test: [CMD, valkey-cli, -e, SWIM.READY]
    interval: 5s
    start_period: 1m

services:
  valkey-0:
    <<: *server
    command: [valkey-server, /etc/valkey/valkey.conf, --cluster-announce-hostname, valkey-0]
    volumes: ["data-0:/data"]
  valkey-1:
    <<: *server
    command: [valkey-server, /etc/valkey/valkey.conf, --cluster-announce-hostname, valkey-1]
    volumes: ["data-1:/data"]
  valkey-2:
    <<: *server
    command: [valkey-server, /etc/valkey/valkey.conf, --cluster-announce-hostname, valkey-2]
    volumes: ["data-2:/data"]
  valkey-3:
    <<: *server
    command: [valkey-server, /etc/valkey/valkey.conf, --cluster-announce-hostname, valkey-3]
    volumes: ["data-3:/data"]
  valkey-4:
    <<: *server
    command: [valkey-server, /etc/valkey/valkey.conf, --cluster-announce-hostname, valkey-4]
    volumes: ["data-4:/data"]
  valkey-5:
    <<: *server
    command: [valkey-server, /etc/valkey/valkey.conf, --cluster-announce-hostname, valkey-5]
    volumes: ["data-5:/data"]

configs:
  valkey.conf: {file: ../kubernetes/valkey.conf}
secrets:
  cluster-secret: {file: ./cluster-secret}
volumes: {data-0: , data-1: , data-2: , data-3: , data-4: , data-5: }
