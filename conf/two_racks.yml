# One of two nodes, each in its own rack with a Redis server and a replica of every key. A quorum
# needs both. With both consistency levels at dc_one, either node may fail, but writes can be lost.
# This command writes all files, each with the secret that this sample lacks:
#   dynomite --generate-cluster dc1:2x1 --hosts 10.0.0.{n} --set servers=127.0.0.1:6379:1 --output-dir .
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
    - 10.0.0.2:8101:rack2:dc1:0
