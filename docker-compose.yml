# A three-node cluster: `docker compose up` needs no setup. `--profile balancer` adds HAProxy in front of it.
# Requires Compose 2.24 or newer.
#
# Node N serves the API at http://127.0.0.1:909N/plugins/restapi/v1, XMPP on ports 53N2 (STARTTLS) and 53N3 (direct TLS), and file
# uploads on 53N4. The load balancer uses ports 9090, 5222, 5223 and 5443.
#
# On the first start, HEARTH_DOMAIN sets the XMPP domain (default: localhost), which cannot be changed later. HEARTH_ADMIN_PASSWORD
# and HEARTH_API_SECRET set the administrator password and the API secret. If those are unset, node1 generates them:
#
#   docker compose cp node1:/data/secrets.toml - | tar -xO
#
# `--profile backup` adds a continuous backup to the volume `archive`. Create its API key, and put that in .env as HEARTH_BACKUP_KEY:
#
#   docker compose exec node1 hearth key create follower --scope backup:read --expires never
#   docker compose --profile backup up --detach --no-deps follower
#
# For S3, also set HEARTH_BACKUP_TARGET to s3://BUCKET/PREFIX, and put the AWS_* variables in .env. HEARTH_BACKUP_OPTIONS replaces
# the options of `hearth backup follow`.
#
# To upgrade, run `docker compose build`, and then these two commands for one node at a time, the second only if the first
# succeeds. A plain `docker compose up` would restart all nodes together.
#
#   docker compose exec node1 hearth cluster next --wait
#   docker compose up --detach --no-deps --wait node1

x-node: &node
  # The service `secret` builds the image. It is in no registry.
  image: hearth
  pull_policy: never
  entrypoint:
    - /hearth
    - serve
    - --data-dir=/data
    - --rest-listen=0.0.0.0:9090
    - --xmpp-listen=0.0.0.0:5222
    - --xmpps-listen=0.0.0.0:5223
    - --files-listen=0.0.0.0:5443
    - --cluster-listen=0.0.0.0:5275
    - --cluster-seeds=node1:5275,node2:5275,node3:5275
    - --cluster-bootstrap-expect=3
    - --cluster-secret-file=/secret/cluster
    # Trust the client address that the load balancer reports. Otherwise all clients would share one address's rate limits.
    - --trusted-proxies=10.75.41.10
  environment:
    - HEARTH_ADMIN_PASSWORD
    - HEARTH_API_SECRET
    - HEARTH_DOMAIN
    - HEARTH_LOG
    # Lets commands in the container find the node.
    - HEARTH_DATA_DIR=/data
  depends_on:
    secret:
      condition: service_completed_successfully
  healthcheck:
    test: ["CMD", "/hearth", "health", "--ready"]
    interval: 2s
    timeout: 6s
    retries: 3
    start_period: 60s
  restart: unless-stopped
  stop_grace_period: 40s

services:
  # Generates the cluster secret on the first start. Only this service has `build`, because concurrent builds of one tag can fail.
  secret:
    image: hearth
    pull_policy: never
    build: .
    command: ["secret", "/secret/cluster"]
    healthcheck:
      disable: true
    volumes:
      - secret:/secret

  node1:
    <<: *node
    hostname: node1
    command: ["--cluster-advertise=node1:5275"]
    ports: ["127.0.0.1:9091:9090", "127.0.0.1:5312:5222", "127.0.0.1:5313:5223", "127.0.0.1:5314:5443"]
    volumes: ["data1:/data", "secret:/secret:ro"]

  node2:
    <<: *node
    hostname: node2
    command: ["--cluster-advertise=node2:5275"]
    ports: ["127.0.0.1:9092:9090", "127.0.0.1:5322:5222", "127.0.0.1:5323:5223", "127.0.0.1:5324:5443"]
    volumes: ["data2:/data", "secret:/secret:ro"]

  node3:
    <<: *node
    hostname: node3
    command: ["--cluster-advertise=node3:5275"]
    ports: ["127.0.0.1:9093:9090", "127.0.0.1:5332:5222", "127.0.0.1:5333:5223", "127.0.0.1:5334:5443"]
    volumes: ["data3:/data", "secret:/secret:ro"]

  balancer:
    image: haproxy:lts
    profiles: [balancer]
    depends_on: [node1, node2, node3]
    ports: ["127.0.0.1:9090:9090", "127.0.0.1:5222:5222", "127.0.0.1:5223:5223", "127.0.0.1:5443:5443"]
    networks:
      default:
        ipv4_address: 10.75.41.10
    volumes: ["./deploy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    restart: unless-stopped

  follower:
    image: hearth
    pull_policy: never
    profiles: [backup]
    depends_on: [node1, node2, node3]
    command: backup follow ${HEARTH_BACKUP_TARGET:-/data} ${HEARTH_BACKUP_OPTIONS:---keep-days=7}
    # For the variables of S3.
    env_file:
      - {path: .env, required: false}
    environment:
      - HEARTH_URL=http://node1:9090,http://node2:9090,http://node3:9090
      # These override the nodes' credentials in .env, which the follower must not have.
      - HEARTH_API_SECRET=${HEARTH_BACKUP_KEY:-}
      - HEARTH_ADMIN_PASSWORD=
    # As process 1, the command would ignore the signal that stops it.
    init: true
    # The image's check is for a node. The cluster watches the follower, in its health check `backup`.
    healthcheck:
      disable: true
    volumes: ["archive:/data"]
    restart: unless-stopped

networks:
  default:
    ipam:
      config:
        - subnet: 10.75.41.0/24

volumes:
  archive:
  data1:
  data2:
  data3:
  secret:
