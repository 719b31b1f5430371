# Two datacenters with two racks each. Every rack is one node with its own Redis server, so each key has four replicas.
# A quorum needs both racks of a datacenter: add a third to each before you rely on it.
# Put SECRET and PASSWORD into a file .env next to this one, as docs/operate/install.md shows, or export them. Then:
#
#     docker compose --project-name dynomite -f conf/deploy/compose-datacenters.yaml up --build --detach --wait
#     redis-cli -p 8102 -a $PASSWORD set city Lisbon      dc1, rack1
#     redis-cli -p 8132 -a $PASSWORD get city             dc2, rack2
x-node: &node
  image: dynomite:local
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Drops a vanished client after 10 minutes, as Redis does.
  sysctls:
    net.ipv4.tcp_keepalive_time: 300
    net.ipv4.tcp_keepalive_intvl: 100
    net.ipv4.tcp_keepalive_probes: 3
  mem_limit: 768m
  environment:
    DYNOMITE_CONF_SECRET: ${SECRET:?the secret of the nodes}
    DYNOMITE_CONF_REQUIREPASS: ${PASSWORD:?the password of clients}
  logging: &logging
    driver: json-file
    options: { max-size: 10m, max-file: "3" }

x-redis: &redis
  image: redis:8.12-trixie
  command: [redis-server, --appendonly, "yes", --maxmemory, 512mb, --maxmemory-policy, noeviction]
  restart: unless-stopped
  mem_limit: 1g
  logging: *logging
  healthcheck:
    test: [CMD, redis-cli, ping]
    interval: 5s
    timeout: 3s
    retries: 10

services:
  dc1-rack1:
    <<: *node
    # Only this one builds the image.
    build:
      context: ../..
    ports: ["127.0.0.1:8102:8102", "127.0.0.1:22222:22222"]
    volumes: ["./compose/dc1-rack1.yml:/etc/dynomite/dynomite.yml:ro"]
    networks: [nodes, dc1]
    depends_on: { redis-dc1-rack1: { condition: service_healthy } }
  dc1-rack2:
    <<: *node
    ports: ["127.0.0.1:8112:8102", "127.0.0.1:22232:22222"]
    volumes: ["./compose/dc1-rack2.yml:/etc/dynomite/dynomite.yml:ro"]
    networks: [nodes, dc1]
    depends_on: { redis-dc1-rack2: { condition: service_healthy } }
  dc2-rack1:
    <<: *node
    ports: ["127.0.0.1:8122:8102", "127.0.0.1:22242:22222"]
    volumes: ["./compose/dc2-rack1.yml:/etc/dynomite/dynomite.yml:ro"]
    networks: [nodes, dc2]
    depends_on: { redis-dc2-rack1: { condition: service_healthy } }
  dc2-rack2:
    <<: *node
    ports: ["127.0.0.1:8132:8102", "127.0.0.1:22252:22222"]
    volumes: ["./compose/dc2-rack2.yml:/etc/dynomite/dynomite.yml:ro"]
    networks: [nodes, dc2]
    depends_on: { redis-dc2-rack2: { condition: service_healthy } }

  redis-dc1-rack1:
    <<: *redis
    volumes: ["redis-dc1-rack1:/data"]
    networks: [dc1]
  redis-dc1-rack2:
    <<: *redis
    volumes: ["redis-dc1-rack2:/data"]
    networks: [dc1]
  redis-dc2-rack1:
    <<: *redis
    volumes: ["redis-dc2-rack1:/data"]
    networks: [dc2]
  redis-dc2-rack2:
    <<: *redis
    volumes: ["redis-dc2-rack2:/data"]
    networks: [dc2]

networks:
  # Connects the nodes with each other and with clients.
  nodes: {}
  # Connect the nodes of a datacenter with its Redis servers.
  dc1: { internal: true }
  dc2: { internal: true }

volumes:
  redis-dc1-rack1: {}
  redis-dc1-rack2: {}
  redis-dc2-rack1: {}
  redis-dc2-rack2: {}
