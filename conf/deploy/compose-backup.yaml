# Adds a continuous backup to the cluster of compose.yaml. It goes to the volume backup, unless you set
# ARCHIVE=s3://bucket/path and the AWS_* variables. To encrypt it, add --recipient=age1... to the command.
services:
  backup:
    image: dynomite:local
    pull_policy: never
    command: [backup, --follow, "${ARCHIVE:-archive}", "node1:22222", -c, /etc/dynomite/dynomite.yml]
    depends_on: [node1]
    restart: unless-stopped
    stop_grace_period: 30s
    # The image's check is for a node. dynomite status shows the age of the backup.
    healthcheck: { disable: true }
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 1g
    logging:
      driver: json-file
      options: { max-size: 10m, max-file: "3" }
    environment:
      DYNOMITE_CONF_REQUIREPASS: ${PASSWORD:?the password of clients}
      DYNOMITE_CONF_ADMIN_TOKEN: ${TOKEN:?the token of the stats port}
      AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID:-}
      AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY:-}
      AWS_REGION: ${AWS_REGION:-}
      AWS_ENDPOINT_URL: ${AWS_ENDPOINT_URL:-}
    volumes: ["backup:/var/lib/dynomite"]

volumes:
  backup: {}
