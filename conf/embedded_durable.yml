# One node that keeps its data in a file, without another server. Acknowledged writes survive a power
# failure.
dyn_o_mite:
  listen: 127.0.0.1:8102
  dyn_listen: 127.0.0.1:8101
  stats_listen: 127.0.0.1:22222
  servers: embedded:/var/lib/dynomite/node.db
