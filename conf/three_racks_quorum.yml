# One of six nodes in three racks: replication factor 3, with two nodes in each rack. Reads and writes
# wait for two replicas, so one rack may fail. This command writes all files, each with the secret
# that this sample lacks:
#   dynomite --generate-cluster dc1:3x2 --hosts 10.0.0.{n} --set servers=127.0.0.1:6379:1 --output-dir .
dyn_o_mite:
  listen: 10.0.0.1:8102
  dyn_listen: 10.0.0.1:8101
  stats_listen: 10.0.0.1:22222
  servers: 127.0.0.1:6379:1
  data_store: redis
  datacenter: dc1
  rack: rack1
  tokens: 0
  dyn_seeds:
    - 10.0.0.1:8101:rack1:dc1:0
    - 10.0.0.2:8101:rack1:dc1:2147483648
    - 10.0.0.3:8101:rack2:dc1:0
    - 10.0.0.4:8101:rack2:dc1:2147483648
    - 10.0.0.5:8101:rack3:dc1:0
    - 10.0.0.6:8101:rack3:dc1:2147483648
