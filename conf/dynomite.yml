# The built-in configuration, used without -c: one node for clients on this machine, with its data in
# a file in the current folder. all_options.yml explains the options.
dyn_o_mite:
  listen: 127.0.0.1:8102
  dyn_listen: 127.0.0.1:8101
  stats_listen: 127.0.0.1:22222
  servers: embedded:dynomite.db
