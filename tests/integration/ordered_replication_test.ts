/**
 * `replication: ordered` with real processes: workers at each node take jobs from a list and numbers from a counter. Each
 * job and number must be given once, also when a node is killed or frozen meanwhile.
 */
import { assert, assertEquals } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import type { Args, RespClient } from "../support/resp_client.ts";
import { show } from "../support/sim_cluster.ts";

const JOBS = 1500;
const WORKERS_PER_NODE = 2;
const locations = ["r1", "r2", "r3"].map((rack) => ({ rack, tokens: [0] }));

/** On a busy machine, a node could be taken for down. At dc_one both primaries would then give the same job. */
const NO_TAKEOVER = ["primary_timeout: 30s"];

async function start(
  level: string,
  servers: readonly RealServer[] = [],
  lines: readonly string[] = [],
): Promise<RealCluster> {
  const levels = [`read_consistency: ${level}`, `write_consistency: ${level}`];
  const nodes = locations.map((location, i) => ({ ...location, redisPort: servers[i]?.port }));
  const cluster = await startConfiguredCluster(nodes, ["replication: ordered", ...levels, ...lines]);
  // A node that has waited in vain for the others serves without a log until all have begun one.
  await waitForReplicas(cluster).catch(async (error) => {
    await cluster[Symbol.asyncDispose]();
    throw error;
  });
  return cluster;
}

interface Results {
  readonly given: string[];
  /** Connections that were lost while a request had no reply. */
  lost: number;
}

/** Repeats a command until `isDone`, over a new connection if one is lost. */
async function work(cluster: RealCluster, node: number, command: Args, results: Results, isDone: () => boolean) {
  let client: RespClient | undefined;
  while (!isDone()) {
    let isSent = false;
    try {
      client ??= await cluster.node(node).connect();
      isSent = true;
      const reply = show(await client.call(...command));
      if (!reply.startsWith("-")) results.given.push(reply);
    } catch {
      if (isSent) results.lost++;
      client?.close();
      client = undefined;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }
  client?.close();
}

async function workAtAllNodes(
  cluster: RealCluster,
  command: Args,
  isDone: (results: Results) => boolean,
  fault?: () => Promise<void>,
) {
  const results: Results = { given: [], lost: 0 };
  const workers = locations.flatMap((_, node) =>
    Array.from({ length: WORKERS_PER_NODE }, () => work(cluster, node, command, results, () => isDone(results)))
  );
  await Promise.all([...workers, fault?.()]);
  return results;
}

async function checkOnce(cluster: RealCluster, fault?: () => Promise<void>): Promise<void> {
  using client = await cluster.node(0).connect();
  await client.call("RPUSH", "jobs", ...Array.from({ length: JOBS }, (_, i) => i));
  let isFaultOver = fault === undefined;
  const jobs = await workAtAllNodes(
    cluster,
    ["LPOP", "jobs"],
    ({ given }) => isFaultOver && given.at(-1) === "nil" && given.at(-2) === "nil",
    fault && (async () => {
      await fault();
      isFaultOver = true;
    }),
  );
  const done = jobs.given.filter((job) => job !== "nil");
  assertEquals(new Set(done).size, done.length, "a job was done twice");
  assert(done.length >= JOBS - jobs.lost, `${JOBS - done.length} jobs are missing, ${jobs.lost} connections were lost`);
  const numbers = await workAtAllNodes(cluster, ["INCR", "n"], ({ given }) => given.length >= JOBS);
  assertEquals(new Set(numbers.given).size, numbers.given.length, "a number was given twice");
}

for (const level of ["dc_one", "dc_quorum"]) {
  testWith([LOOPBACK_ADDRESSES], `each job and each number is given once at ${level}`, async () => {
    await using cluster = await start(level, [], NO_TAKEOVER);
    await checkOnce(cluster);
  });
}

for (const level of ["dc_one", "dc_quorum"]) {
  testWith([LOOPBACK_ADDRESSES, "redis-server"], `the same with Redis servers at ${level}`, async () => {
    await using servers = new AsyncDisposableStack();
    const engines = await Promise.all(locations.map(async () => servers.use(await startRedis())));
    await using cluster = await start(level, engines, NO_TAKEOVER);
    await checkOnce(cluster);
  });
}

testWith(
  [LOOPBACK_ADDRESSES],
  "nothing is done twice at dc_quorum when a node is killed, and it comes back complete",
  async () => {
    await using cluster = await start("dc_quorum");
    await checkOnce(cluster, async () => {
      await cluster.node(1).crash();
      await new Promise((resolve) => setTimeout(resolve, 500));
      await cluster.node(1).startFromFile();
    });
    using client = await cluster.node(1).connect();
    await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_one");
    await until("the killed node has the counter", async () => Number(show(await client.call("GET", "n"))) >= JOBS);
  },
);

testWith([LOOPBACK_ADDRESSES], "nothing is done twice at dc_quorum when a node is frozen", async () => {
  await using cluster = await start("dc_quorum");
  await checkOnce(cluster, async () => {
    cluster.node(0).kill("SIGSTOP");
    await new Promise((resolve) => setTimeout(resolve, 2000));
    cluster.node(0).kill("SIGCONT");
  });
});

testWith([LOOPBACK_ADDRESSES], "a pipeline at dc_one reads what it has just written, through every node", async () => {
  await using cluster = await start("dc_one");
  for (const node of locations.keys()) {
    using client = await cluster.node(node).connect();
    const commands = Array.from({ length: 200 }, (_, i) => i % 2 === 0 ? ["SET", "k", i] : ["GET", "k"]);
    const replies = await client.pipeline(commands);
    const reads = replies.map(show).filter((_, i) => i % 2 === 1);
    assertEquals(reads, reads.map((_, i) => `${2 * i}`), `node ${node}`);
  }
});

testWith(
  [LOOPBACK_ADDRESSES],
  "XREAD waits for entries behind the present end of a stream, through every node",
  async () => {
    await using cluster = await start("dc_one");
    using writer = await cluster.node(0).connect();
    await writer.call("XADD", "events", "1-1", "n", "1");
    for (const node of locations.keys()) {
      using reader = await cluster.node(node).connect();
      const reply = reader.call("XREAD", "BLOCK", 10_000, "STREAMS", "events", "$");
      using observer = await cluster.node(node).connect();
      const isBlocked = async () => /blocked_clients:1\b/.test(show(await observer.call("INFO", "clients")));
      await until("the client waits", isBlocked);
      // The question for the current end is on its way to the primary: this comes behind it.
      await observer.call("SET", "behind", node);
      const id = `${node + 2}-1`;
      await writer.call("XADD", "events", id, "n", node);
      assertEquals(show(await reply), `[[events [[${id} [n ${node}]]]]]`);
    }
  },
);

for (const stopped of [0, 1]) {
  testWith(
    [LOOPBACK_ADDRESSES],
    `a datacenter sends its writes to others without its rack r${stopped + 1}`,
    async () => {
      const datacenters = ["dc1", "dc2"].flatMap((datacenter) =>
        ["r1", "r2"].map((rack) => ({ datacenter, rack, tokens: [0] }))
      );
      await using cluster = await startConfiguredCluster(datacenters, []);
      await cluster.node(stopped).crash();
      using client = await cluster.node(1 - stopped).connect();
      using other = await cluster.node(3).connect();
      // What is written before the node notices that it has lost its majority has to wait for the other rack.
      await until("the other datacenter has a new write", async () => {
        await client.call("SET", "key", "value");
        return (await other.call("GET", "key")).text === "value";
      });
    },
  );
}
