/**
 * The kinds of stopped cluster: how a release writes each one, and what a later release must find in it. The fixtures
 * already hold the results of these steps, so a new step applies only from the release that first takes it.
 */
import { assertAlmostEquals, assertEquals, assertMatch, assertStringIncludes, fail } from "@std/assert";
import type { Version } from "../../../core/contracts/cluster_version.ts";
import type { Machine, Options } from "../cluster/machine.ts";
import { MemcachedClient } from "../memcached_client.ts";
import type { Args } from "../resp_client.ts";
import { until } from "../until.ts";
import {
  collections,
  dataTypes,
  definitions,
  flushedDatabase,
  functions,
  largeValues,
  laterDataTypes,
  type Row,
  transaction,
} from "./contents.ts";
import type { Machines, StoredCluster } from "./stored_cluster.ts";

export interface Layout extends Machines {
  /** The first release that has a fixture of it. */
  readonly since: Version;
  /** Default: Redis. */
  readonly protocol?: "memcached";
  /** The password that clients need after `write`. */
  readonly password?: string;
  /** Why the cluster version doesn't rise to the release of the program. */
  readonly staysBehind?: "held" | "leaderless";
  /** Founds the cluster, fills it, and stops it. */
  write(cluster: StoredCluster): Promise<void>;
  /** Throws unless the running cluster has all that `write` stored. Changes nothing. */
  check(cluster: StoredCluster): Promise<void>;
}

const SECRET = "5e".repeat(20);
const allTypes = (prefix: string) => [...dataTypes(prefix), ...laterDataTypes(prefix)];

/** Starts a node with `--host`, which joins the first one. */
async function join(cluster: StoredCluster, index: number, ...flags: string[]): Promise<void> {
  const node = cluster.node(index);
  const contact = index === 0 ? [] : [`--join=${cluster.node(0).peerAddress}`];
  await cluster.start(node, `--host=${node.peerAddress}`, `--secret=${SECRET}`, ...contact, ...flags);
  await cluster.untilReady([node]);
}

/** Waits until no keys move, and the cluster version has risen as far as it will. */
async function untilSettled(cluster: StoredCluster): Promise<void> {
  const node = cluster.node(0);
  let status = "";
  await until("the cluster is healthy", async () => {
    node.password = cluster.password;
    status = (await node.run(`status ${node.statsAddress}`)).stdout;
    return status.startsWith("healthy") && !/moving|joining|not upgraded/.test(status);
  }).catch(() => fail(`expected a healthy cluster, got ${status}`));
}

async function compact(cluster: StoredCluster, node: Machine): Promise<void> {
  await cluster.write(node, [{ since: 2, writes: ["BGREWRITEAOF"], reads: [] }]);
  using client = await cluster.connect(node);
  const isDone = async () => !(await client.call("INFO", "persistence")).text.includes("aof_rewrite_in_progress:1");
  await until("the compaction has ended", isDone);
}

async function checkEverywhere(cluster: StoredCluster, rows: readonly Row[]): Promise<void> {
  for (const node of cluster.nodes) await cluster.check(node, rows);
}

/** It expires while the cluster is stopped. */
const shortLived: Row = { since: 1, writes: ["SET short-lived x PX 5000"], reads: [["EXISTS short-lived", "0"]] };

const beforeGrowth = [...allTypes("early:"), ...dataTypes("together:"), ...collections, ...largeValues];
const afterGrowth = [...allTypes("late:"), ...flushedDatabase, ...transaction];

/**
 * Three racks, of which one has gained a second machine with workers. The credentials have changed. The first node has
 * missed the last writes, the second was killed, and the third has compacted its file.
 */
const standard: Layout = {
  since: 4,
  count: 4,
  firstPort: 9_200,
  password: "second-password",
  async write(cluster) {
    const [first, second, third, fourth] = cluster.nodes as [Machine, Machine, Machine, Machine];
    cluster.password = "first-password";
    await join(cluster, 0, `--password=${cluster.password}`);
    for (const index of [1, 2]) await join(cluster, index);
    await untilSettled(cluster);
    await cluster.write(first, [...beforeGrowth, ...definitions]);
    await join(cluster, 3, "--rack=rack3", ...cluster.release >= 5 ? ["--workers=2"] : []);
    await untilSettled(cluster);
    await cluster.operate("keep-together together:");
    await cluster.operate("keep-together --db 3");
    await cluster.write(first, [{ since: 4, writes: [`CONFIG SET requirepass ${this.password}`], reads: [] }]);
    cluster.password = this.password;
    if (cluster.release >= 6) {
      for (const { disk } of cluster.nodes) Deno.writeTextFileSync(`${disk}/secret.txt`, "7f".repeat(20));
      const others = cluster.release >= 8 ? [second, third, fourth] : [];
      for (const node of others) await node.run("rotate secret secret.txt --data node.db");
      await cluster.operate("rotate secret secret.txt");
    }
    await untilSettled(cluster);
    await compact(cluster, third);
    await cluster.stop(first);
    await cluster.write(second, [...afterGrowth, shortLived]);
    await Promise.all([cluster.stop(second, "SIGKILL"), cluster.stop(third), cluster.stop(fourth)]);
  },
  async check(cluster) {
    await checkEverywhere(cluster, [...beforeGrowth, ...afterGrowth, ...definitions, shortLived]);
    for (const node of cluster.nodes) {
      await cluster.check(node, [{
        since: 4,
        writes: [],
        reads: [
          ["AUTH first-password", "WRONGPASS invalid username-password pair or user is disabled."],
          ["AUTH reader reader-password", "OK"],
          ["GET early:string", "newer"],
          ["GET late:string", "NOPERM No permissions to access a key"],
        ],
      }]);
    }
    const rules = await cluster.operate("keep-together --list");
    for (const rule of ["together:", "database 3"]) assertStringIncludes(rules, rule);
  },
};

const beforeCut = [...allTypes("early:"), ...definitions];
const inEurope: Row[] = [...allTypes("eu:"), {
  since: 4,
  writes: ["INCRBY counter 1", "SET conflict earlier", "SADD members eu", "DEL removed", "SET home:key eu"],
  reads: [["EXISTS removed", "0"], ["GET home:key", "eu"]],
}, {
  // A log has 64 MB in memory, so this pushes the earlier writes into the files of the backlog.
  since: 7,
  writes: [...Array<Args>(70).fill(["SET", "filler", "f".repeat(2 ** 20)]), "SET filler last"],
  reads: [["GET filler", "last"]],
}];
const inAmerica: Row[] = [...allTypes("us:"), {
  since: 4,
  writes: ["INCRBY counter 10", "SET conflict later", "SADD members us"],
  reads: [["GET counter", "111"], ["GET conflict", "later"], ["SORT members ALPHA", "eu us"]],
}];

/** Two datacenters, each with a backlog that the other hasn't received. All nodes of the first were killed. */
const datacenters: Layout = {
  since: 4,
  count: 3,
  firstPort: 9_400,
  async write(cluster) {
    const [first, second, remote] = cluster.nodes as [Machine, Machine, Machine];
    await join(cluster, 0, "--datacenter=eu", "--copies=1");
    await join(cluster, 1, "--datacenter=eu", "--rack=rack2");
    await join(cluster, 2, "--datacenter=us");
    if (cluster.release >= 8) await cluster.operate("merge --all");
    await untilSettled(cluster);
    if (cluster.release >= 7) await cluster.operate("home home: eu");
    const shared: Row = { since: 4, writes: ["SET removed x", "SET counter 100"], reads: [["GET counter", "100"]] };
    await cluster.write(first, [...beforeCut, shared]);
    await untilRead(cluster, remote, [...beforeCut, shared]);
    await cluster.stop(remote);
    await cluster.write(first, inEurope);
    await Promise.all([first, second].map((node) => cluster.stop(node, "SIGKILL")));
    await cluster.start(remote);
    await cluster.untilReady([remote]);
    await cluster.write(remote, inAmerica);
    await cluster.stop(remote);
  },
  async check(cluster) {
    for (const node of cluster.nodes) await untilRead(cluster, node, [...beforeCut, ...inEurope, ...inAmerica]);
    if (cluster.release >= 7) assertMatch(await cluster.operate("home --list"), /^eu is the home of .*"home:"/);
  },
};

/** `check` for writes that are on their way from another datacenter. */
async function untilRead(cluster: StoredCluster, node: Machine, rows: readonly Row[]): Promise<void> {
  const check = () => cluster.check(node, rows);
  await until("the writes have arrived", () => check().then(() => true, () => false)).catch(check);
}

/** Three racks with `--host`. One node was killed. */
function threeRacks(flags: readonly string[], rows: readonly Row[]): Pick<Layout, "count" | "write" | "check"> {
  return {
    count: 3,
    async write(cluster) {
      for (const index of [0, 1, 2]) await join(cluster, index, ...flags);
      await untilSettled(cluster);
      await cluster.write(cluster.node(0), rows);
      await stopAll(cluster);
    },
    check: (cluster) => checkEverywhere(cluster, rows),
  };
}

function stopAll(cluster: StoredCluster): Promise<unknown> {
  return Promise.all(cluster.nodes.map((node, i) => cluster.stop(node, i === 1 ? "SIGKILL" : "SIGTERM")));
}

/** Its cluster version is below its release. */
const held: Layout = {
  ...threeRacks(["--hold-upgrade"], [...allTypes("early:"), ...definitions]),
  since: 6,
  firstPort: 9_600,
  staysBehind: "held",
};

/** The logs' states and the cluster map are in the Redis servers. */
const servers: Layout = {
  ...threeRacks([], [...dataTypes("early:"), ...definitions]),
  since: 4,
  firstPort: 9_800,
  hasServers: true,
};

const itemWrites = [
  ["set item 123 0 3\r\nold", "STORED"],
  ["append item 0 0 2\r\ner", "STORED"],
  ["set counter 0 0 2\r\n40", "STORED"],
  ["incr counter 2", "42"],
  ["set deleted 0 0 1\r\nx", "STORED"],
  ["delete deleted", "DELETED"],
  // Memcached's times end in 2038.
  [`set expiring 0 ${2 ** 31 - 1} 1\r\nx`, "STORED"],
  ["set short-lived 0 5 1\r\nx", "STORED"],
] as const;
const itemReads = [
  ["mg item f v t", "VA 5 f123 t-1\r\nolder"],
  ["mg counter v", "VA 2\r\n42"],
  ["mg deleted v", "EN"],
  ["mg short-lived v", "EN"],
] as const;

async function callItems(client: MemcachedClient, calls: readonly (readonly [string, string])[]): Promise<void> {
  for (const [request, reply] of calls) assertEquals(await client.call(`${request}\r\n`), [`${reply}\r\n`], request);
}

/** Three racks of the embedded Memcached engine. The first node has missed the writes, and the second was killed. */
const memcached: Layout = {
  since: 4,
  count: 3,
  firstPort: 10_000,
  protocol: "memcached",
  async write(cluster) {
    for (const index of [0, 1, 2]) await join(cluster, index, "--set=data_store=memcached");
    await untilSettled(cluster);
    await cluster.stop(cluster.node(0));
    using client = await MemcachedClient.connect(cluster.node(1).port);
    await callItems(client, itemWrites);
    await stopAll(cluster);
  },
  async check(cluster) {
    for (const { port } of cluster.nodes) {
      using client = await MemcachedClient.connect(port);
      await callItems(client, itemReads);
      const [reply] = await client.call("mg expiring t\r\n");
      assertAlmostEquals(Number(/^HD t(\d+)/.exec(reply!)?.[1]), 2 ** 31 - Date.now() / 1000, 60);
    }
  },
};

/** Three racks with configuration files, of which the last has two workers unless it is leaderless. One node was killed. */
function configured(options: Options, defined: readonly Row[]): Pick<Layout, "count" | "isStatic" | "write" | "check"> {
  const rows = [...allTypes("early:"), ...collections, ...defined, shortLived];
  return {
    count: 3,
    isStatic: true,
    async write(cluster) {
      const hasWorkers = (i: number) => i === 2 && cluster.release >= 3 && options.replication === undefined;
      const seeds = cluster.nodes.map(({ peerAddress, peerPort }, i) =>
        `${peerAddress}${hasWorkers(i) ? `-${peerPort + 1}` : ""}:rack${i + 1}:dc1:0`
      );
      await Promise.all(cluster.nodes.map((node, i) =>
        node.configure({
          dyn_listen: node.peerAddress,
          servers: "embedded:node.db",
          datacenter: "dc1",
          rack: `rack${i + 1}`,
          tokens: 0,
          dyn_seeds: JSON.stringify(seeds),
          read_consistency: "dc_quorum",
          write_consistency: "dc_quorum",
          ...hasWorkers(i) && { workers: 2 },
          ...options,
        }).startFromFile()
      ));
      await cluster.untilReady();
      // Before 0.4, a node is ready before it has reached its peers.
      const isLinked = async () => (await cluster.node(0).stats()).peer_connections! >= 2;
      await (cluster.release >= 4 ? untilSettled(cluster) : until("the first node has its peers", isLinked));
      await cluster.write(cluster.node(0), rows);
      // A leaderless node never gets a write that it has missed.
      for (const node of cluster.nodes) await untilRead(cluster, node, rows);
      await stopAll(cluster);
    },
    check: (cluster) => checkEverywhere(cluster, rows),
  };
}

export const layouts: Readonly<Record<string, Layout>> = {
  standard,
  datacenters,
  held,
  servers,
  memcached,
  static: { ...configured({}, definitions), since: 1, firstPort: 10_200 },
  // Without a cluster map, it stores no users or settings.
  leaderless: {
    ...configured({ replication: "leaderless" }, functions),
    since: 7,
    firstPort: 10_400,
    staysBehind: "leaderless",
  },
};
