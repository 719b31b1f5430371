/** The sample configurations of this folder by file name. `deno task docs` writes them. */
import { describeNode } from "../../cluster/files.ts";
import { planCluster } from "../../cluster/plan.ts";
import { DEFAULT_DATA } from "../../options/data_path.ts";
import type { Sample } from "../../options/sample.ts";
import { parseFlags } from "../../cli/flags.ts";

const localAddresses = {
  listen: "127.0.0.1:8102",
  dyn_listen: "127.0.0.1:8101",
  stats_listen: "127.0.0.1:22222",
};

/** The first of the files that `dynomite` writes with these flags. */
function clusterSample(purpose: string, flags: string): Sample {
  const args = `${flags} --output-dir .`;
  const { generateCluster, ...request } = parseFlags(args.split(" "));
  const nodes = planCluster({ ...request, datacenters: generateCluster! });
  return {
    ...describeNode(
      nodes[0]!,
      nodes,
      `${purpose} This command writes all files, each with the secret that this sample lacks:`,
    ),
    command: `dynomite ${args}`,
  };
}

export const samples: Readonly<Record<string, Sample>> = {
  "all_options.yml": {
    purpose:
      "Every option with its description. To set an option that is commented out, remove the # in front of it; the value " +
      "shown is the default.",
    values: { ...localAddresses, servers: `embedded:${DEFAULT_DATA}` },
    explained: true,
  },
  "dynomite.yml": {
    purpose:
      "The built-in configuration, used without -c: one node for clients on this machine, with its data in a file in " +
      "the current folder. all_options.yml explains the options.",
    values: { ...localAddresses, servers: `embedded:${DEFAULT_DATA}` },
  },
  "embedded_durable.yml": {
    purpose:
      "One node that keeps its data in a file, without another server. Acknowledged writes survive a power failure.",
    values: { ...localAddresses, servers: "embedded:/var/lib/dynomite/node.db" },
  },
  "redis_single.yml": {
    purpose: "One node in front of a Redis server on the same machine.",
    values: { ...localAddresses, servers: "127.0.0.1:6379:1" },
  },
  "memcached_single.yml": {
    purpose: "One node in front of a Memcached server on the same machine.",
    values: { ...localAddresses, servers: "127.0.0.1:11211:1", data_store: "memcached" },
  },
  "memcached_embedded.yml": {
    purpose: "One node for Memcached clients, with its data in memory and without another server.",
    values: { ...localAddresses, servers: "embedded", data_store: "memcached" },
  },
  "two_racks.yml": clusterSample(
    "One of two nodes, each in its own rack with a Redis server and a replica of every key. A quorum " +
      "needs both. With both consistency levels at dc_one, either node may fail, but writes can be lost.",
    "--generate-cluster dc1:2x1 --hosts 10.0.0.{n} --set servers=127.0.0.1:6379:1",
  ),
  "three_racks_quorum.yml": clusterSample(
    "One of six nodes in three racks: replication factor 3, with two nodes in each rack. Reads and writes wait for " +
      "two replicas, so one rack may fail.",
    "--generate-cluster dc1:3x2 --hosts 10.0.0.{n} --set servers=127.0.0.1:6379:1",
  ),
  "two_datacenters.yml": clusterSample(
    "One of six nodes in two datacenters with three racks each. Reads and writes wait for two replicas in the " +
      "client's datacenter; writes are also sent to the other one.",
    "--generate-cluster dc1:3x1,dc2:3x1 --hosts 10.{dc}.0.{rack} --set servers=127.0.0.1:6379:1",
  ),
};
