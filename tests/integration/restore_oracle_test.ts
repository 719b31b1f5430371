/**
 * Clients write at random while nodes and the backup agent are killed, and the cluster grows. Now and then they rest,
 * and the test reads the whole state. Redis must have the same state after it has loaded the restored moment, and so must
 * the servers of each rack, which expire and evict keys by themselves.
 */
import { assert, assertEquals } from "@std/assert";
import { Backups } from "../../conf/tools/torture/backups.ts";
import { Cluster } from "../../conf/tools/torture/cluster.ts";
import type { Fault } from "../../conf/tools/torture/fault.ts";
import { injectFault } from "../../conf/tools/torture/inject_fault.ts";
import { joinLayout } from "../../conf/tools/torture/join_layout.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { sleep } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { LOAD_SCRIPTS } from "../../protocols/redis/oracle/commands.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { showCommand } from "../../protocols/redis/oracle/resp_client.ts";
import { until } from "../support/program.ts";
import { REDIS_8_8, redisProgram, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { findDifferences, readState, type State } from "../support/restore/state.ts";
import { Writes } from "../support/restore/writes.ts";
import { seed } from "../support/seed.ts";
import { fill } from "../support/transfers.ts";

const MOMENTS = 20;
const CLIENTS = 3;
const PIPELINES = 60;
const PAUSE_MS = 10;
const DOWN_MS = 1500;
/** A moment is this long after the last write. The feed has a point every 100 ms. */
const REST_MS = 400;
/** The generators' long lives are at least twice as long. */
const HORIZON_MS = 600_000;
/** Only a test that fails waits this long. */
const SETTLE_MS = 20_000;

const library = (name: string, version: number) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return ${version} end)`;

type Event = Fault | "kill the agent" | "pause the servers" | "fill a server" | readonly Args[];

/** What happens while the clients write, by the number of the next moment. */
const events: Readonly<Record<number, Event>> = {
  1: [["FUNCTION", "LOAD", library("first", 1)], ["FUNCTION", "LOAD", library("second", 1)]],
  2: "pause the servers",
  3: { kind: "kill", nodes: [0], deletesData: false },
  4: "fill a server",
  5: "kill the agent",
  6: [["SWAPDB", 0, 1]],
  7: { kind: "kill", nodes: [1], deletesData: true },
  9: { kind: "join", nodes: [3] },
  10: [["FUNCTION", "LOAD", "REPLACE", library("first", 2)], ["FUNCTION", "DELETE", "second"]],
  11: "pause the servers",
  12: { kind: "kill", nodes: [2], deletesData: false },
  13: [["SELECT", 2], ["FLUSHDB"]],
  14: { kind: "join", nodes: [4] },
  15: "fill a server",
  16: "kill the agent",
  17: { kind: "kill", nodes: [3], deletesData: false },
};

async function cause(event: Event, cluster: Cluster, backups: Backups): Promise<void> {
  const members = [...cluster.members];
  if (event === "kill the agent") return await backups.crash();
  if (event === "pause the servers") {
    for (const { server } of members) {
      using client = server && await RespClient.connect(server.port);
      await client?.call("CLIENT", "PAUSE", 400);
    }
  } else if (event === "fill a server") await evictFor(DOWN_MS, members.at(-2)!.server);
  else if ("kind" in event) await injectFault(event, { cluster, hold: () => sleep(DOWN_MS), report() {} });
  else {
    using client = await RespClient.connect(members[0]!.ports.clients);
    await fill(client, event);
  }
}

/** Leaves the server without room for more keys. */
async function evictFor(ms: number, server: { readonly port: number } | undefined): Promise<void> {
  if (server === undefined) return;
  using client = await RespClient.connect(server.port);
  const numberOf = async (name: string) =>
    Number(new RegExp(`${name}:(\\d+)`).exec((await client.call("INFO")).text)![1]);
  const [before, used] = [
    await numberOf("evicted_keys"),
    await numberOf("used_memory") - await numberOf("mem_not_counted_for_evict"),
  ];
  await fill(client, [["CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", used]]);
  await until("the server evicts keys", async () => await numberOf("evicted_keys") > before);
  await sleep(ms);
  await fill(client, [["CONFIG", "SET", "maxmemory", 0, "maxmemory-policy", "noeviction"]]);
}

/** Reads the servers directly. A follower needs a moment to fetch the keys that it has expired too early. */
async function compareRacks(cluster: Cluster, horizon: number): Promise<string[]> {
  const read = async (port: number) => {
    using client = await RespClient.connect(port);
    return await readState(client, horizon);
  };
  let differences: string[] = [];
  await until("each rack has the cluster's state", async () => {
    const members = [...cluster.members].filter(({ server }) => server !== undefined);
    const expected = members.length === 0 ? new Map() : await read(members[0]!.ports.clients);
    const racks = (await Promise.all(members.map(({ admin }) => admin.getText("/"))))
      .map((stats) => JSON.parse(stats).rack as string);
    differences = [];
    for (const [rack, nodes] of Map.groupBy(members, (_, i) => racks[i])) {
      const states = await Promise.all(nodes.map(({ server }) => read(server!.port)));
      const found = new Map(states.flatMap((state) => [...state]));
      differences.push(...findDifferences(expected, found).map((text) => `${rack}: ${text}`));
    }
    return differences.length === 0;
  }, SETTLE_MS).catch((error) => assert(differences.length > 0, error));
  return differences;
}

/** Any reply is fine, and so is a lost connection: the cluster itself tells what has become of the writes. */
async function write(
  cluster: Cluster,
  writes: Writes,
  choose: Choose,
  log: string,
  isDone: () => boolean,
): Promise<void> {
  for (let count = 0; count < PIPELINES || !isDone(); count++) {
    const [pipeline, { ports }] = [writes.pipeline(), choose.of([...cluster.members])];
    using client = await RespClient.connect(ports.clients).catch(() => undefined);
    const replies = await client?.pipeline(pipeline).catch(() => undefined);
    const lines = pipeline.map((args, i) =>
      `${showCommand(args)} -> ${JSON.stringify(replies?.[i]?.text)}`.slice(0, 500)
    );
    Deno.writeTextFileSync(log, lines.map((line) => `${Date.now()} db${pipeline[0]![1]} ${line}\n`).join(""), {
      append: true,
    });
    await sleep(count < PIPELINES ? PAUSE_MS : 10 * PAUSE_MS);
  }
}

async function assertExact(redisServer: string | undefined): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_restore_" });
  const problems: string[] = [];
  const layout = joinLayout({ level: Consistency.Quorum, nodesPerRack: 1, redisServer });
  const cluster = new Cluster(layout, folder, ({ name }, reason) => problems.push(`${name} has ended: ${reason}`));
  const backups = new Backups(cluster, folder, undefined, (text) => problems.push(text));
  await using stack = new AsyncDisposableStack();
  stack.defer(() => backups.stop().then(() => cluster.stop()));
  await cluster.form();
  const connect = () => RespClient.connect(cluster.nodes[0]!.ports.clients);
  const first = stack.use(await connect());
  await fill(first, LOAD_SCRIPTS);
  const known = new Set((await first.call("COMMAND", "LIST")).items!.map(({ text }) => text));
  const choose = new Choose(new SeededRandom(seed));
  const writes = new Writes(choose, (name) => known.has(name));
  const horizon = Date.now() + HORIZON_MS;
  await backups.start();

  const moments = new Map<number, State>();
  for (let round = 0; round < MOMENTS; round++) {
    let isDone = false;
    const event = sleep(10 * PAUSE_MS).then(() => cause(events[round] ?? [], cluster, backups));
    const clients = Array.from(
      { length: CLIENTS },
      () => write(cluster, writes, choose, `${folder}/clients.log`, () => isDone),
    );
    await Promise.all([event.finally(() => isDone = true), ...clients]);
    const rested = Date.now() + REST_MS;
    // After a gap, this waits for the next snapshot.
    let stored = 0;
    await until("the archive has all writes", async () => {
      const now = Date.now();
      const { backup_age_ms: ageMs } = JSON.parse(await cluster.nodes[0]!.admin.getText("/topology"));
      return ageMs !== null && (stored = now - ageMs) >= rested;
    });
    using client = await connect();
    moments.set(stored, await readState(client, horizon));
    problems.push(...(await compareRacks(cluster, horizon)).map((text) => `moment ${round}, ${text}`));
  }

  const archive = await backups.finish();
  problems.push(...archive.problems);
  for (const [round, [time, state]] of [...moments].entries()) {
    await backups.restoreTo(`${folder}/dump.rdb`, time);
    await using redis = await startRedis({ ...REDIS_8_8, folder });
    using client = await RespClient.connect(redis.port);
    const differences = findDifferences(state, await readState(client, horizon));
    const news = differences.filter((text) => !problems.some((known) => known.includes(text.split(": expected")[0]!)));
    problems.push(...news.map((text) => `moment ${round} at ${time}: ${text}`));
  }
  assert(problems.length === 0, [`${problems.length} problems; see ${folder}`, ...problems.slice(0, 40)].join("\n"));
  const states = [...moments.values()];
  const types = new Set(states.flatMap((state) => [...state.values()].map(({ text }) => text.split(" ")[0])));
  assertEquals(["string", "list", "set", "hash", "zset", "stream"].filter((type) => !types.has(type)), []);
  assert(states.some((state) => state.values().some(({ deliveries }) => deliveries?.length)), "entries were pending");
  console.log(`compared ${states.reduce((sum, { size }) => sum + size, 0)} keys; gaps: ${archive.gaps.length}`);
  await stack.disposeAsync();
  await Deno.remove(folder, { recursive: true });
}

for (const program of [undefined, redisProgram]) {
  const name = `${MOMENTS} restored moments equal the cluster with ${program ?? "the embedded engine"}: seed ${seed}`;
  testWith([REFERENCE, program ?? REFERENCE], name, () => assertExact(program));
}
