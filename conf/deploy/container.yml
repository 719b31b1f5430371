# The default configuration of the image: one node that keeps its data in the volume.
# To replace it, mount a file at /etc/dynomite/dynomite.yml.
dyn_o_mite:
  # Every interface, with IPv4 and IPv6. Clients outside the container are served only with --password or --insecure.
  listen: "[::]:8102"
  stats_listen: "[::]:22222"
  servers: ["embedded:/var/lib/dynomite/node.db"]
  log_format: json
