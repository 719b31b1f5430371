# One of six nodes in two datacenters with three racks each. Reads and writes wait for two replicas in
# the client's datacenter; writes are also sent to the other one. This command writes all files, each
# with the secret that this sample lacks:
#   dynomite --generate-cluster dc1:3x1,dc2:3x1 --hosts 10.{dc}.0.{rack} --set servers=127.0.0.1:6379:1 --output-dir .
dyn_o_mite:
  listen: 10.1.0.1:8102
  dyn_listen: 10.1.0.1:8101
  stats_listen: 10.1.0.1:22222
  servers: 127.0.0.1:6379:1
  data_store: redis
  datacenter: dc1
  rack: rack1
  tokens: 0
  dyn_seeds:
    - 10.1.0.1:8101:rack1:dc1:0
    - 10.1.0.2:8101:rack2:dc1:0
    - 10.1.0.3:8101:rack3:dc1:0
    - 10.2.0.1:8101:rack1:dc2:0
    - 10.2.0.2:8101:rack2:dc2:0
    - 10.2.0.3:8101:rack3:dc2:0
