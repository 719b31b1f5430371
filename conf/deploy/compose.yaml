# Three nodes, each with a replica of every key. Put SECRET, PASSWORD and TOKEN into a file .env next to this one, as
# docs/operate/install.md shows, or export them. Then:
#
#     docker compose --project-name dynomite -f conf/deploy/compose.yaml up --build --detach --wait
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
  mem_limit: 1g
  logging:
    driver: json-file
    options: { max-size: 10m, max-file: "3" }

x-cluster: &cluster # Commands in the container find the current token next to this file.
  DYNOMITE_CONF_SERVERS: embedded:/var/lib/dynomite/node.db
  DYNOMITE_CONF_JOIN: node1,node2,node3
  DYNOMITE_CONF_STANDALONE_PORT: "true"
  DYNOMITE_CONF_SECRET: ${SECRET:?the secret of the nodes}
  DYNOMITE_CONF_REQUIREPASS: ${PASSWORD:?the password of clients}
  DYNOMITE_CONF_ADMIN_TOKEN: ${TOKEN:?the token of the stats port}

services:
  # Only this one builds the image.
  node1:
    <<: *node
    build: { context: ../.. }
    environment: { <<: *cluster, DYNOMITE_CONF_HOST: node1 }
    ports: ["127.0.0.1:8102:8102", "127.0.0.1:18102:18102", "127.0.0.1:22222:22222"]
    volumes: ["node1:/var/lib/dynomite"]
  node2:
    <<: *node
    environment: { <<: *cluster, DYNOMITE_CONF_HOST: node2 }
    ports: ["127.0.0.1:8112:8102", "127.0.0.1:18112:18102", "127.0.0.1:22232:22222"]
    volumes: ["node2:/var/lib/dynomite"]
  node3:
    <<: *node
    environment: { <<: *cluster, DYNOMITE_CONF_HOST: node3 }
    ports: ["127.0.0.1:8122:8102", "127.0.0.1:18122:18102", "127.0.0.1:22242:22222"]
    volumes: ["node3:/var/lib/dynomite"]

volumes:
  node1: {}
  node2: {}
  node3: {}
