/**
 * The cost of a write in the log of a replica set, without sockets and engines: three replicas in one process, and 50
 * requests in each tick.
 *
 *     deno run -A tests/bench/log_bench.ts
 *
 * Prints the CPU time of a write on all three replicas together, in nanoseconds: the median of 9 samples after a
 * warm-up.
 */
import process from "node:process";
import type { Flushable } from "../../core/system/clock.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { CommandKind, EffectKind } from "../../core/effects/effect.ts";
import { EffectList } from "../../core/effects/effect_list.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { ApplyTask, ExecuteTask, ReplicaDatastore } from "../../core/effects/replica_datastore.ts";
import { Reply } from "../../core/pipeline/reply.ts";
import { logSizes } from "../../core/replication/cluster/log_sizes.ts";
import { RunningLogs } from "../../core/replication/running/running_logs.ts";
import { noKeys } from "../support/log_cluster.ts";
import { SimClock } from "../support/sim_clock.ts";
import { median } from "./estimate.ts";
import { noConditions } from "../support/no_conditions.ts";

const IDS = [0, 1, 2];
const REPLICA_SET = { id: 1, replicas: IDS, datacenter: 0, remote: [] };
const PER_TICK = 50;
const WRITES = 100_000;
const SAMPLES = 9;

const reply = Reply.of(new Uint8Array(5));
const effects = EffectList.of([{
  kind: EffectKind.Overwrite,
  bytes: new Uint8Array(30),
  database: 0,
  keys: ["key"],
  elements: [],
  readsOtherKeys: false,
}]);
const noEffects = new EffectList();
const command = {
  kind: CommandKind.Write,
  bytes: new Uint8Array(30),
  start: 0,
  end: 30,
  database: 0,
  replyFormat: 0,
  awaited: [],
  watched: undefined,
};

/** Answers at once, and stores nothing. */
const engine: ReplicaDatastore = {
  execute: (_command, task: ExecuteTask) => task.executed(reply, effects),
  read: (_command, task) => task.executed(reply, noEffects),
  apply: (_effects, task: ApplyTask) => task.applied(false),
  copyKeys: (_keys, task) => task.copied([], undefined),
  copyNext: (_cursor, _count, task) => task.copied([], undefined),
  clear: (task) => task.applied(false),
  load: () => undefined,
  saveState: () => {},
  saveEntry: () => {},
  trimEntries: () => {},
};

let waiting: (() => void)[] = [];
const clock = new SimClock();
const nodes: readonly RunningLogs[] = IDS.map((id) =>
  new RunningLogs({
    clock,
    tick: { schedule: (item: Flushable) => void waiting.push(() => item.flush()) },
    random: new SeededRandom(id + 1),
    links: {
      send: (to, replicaSet, message) => void waiting.push(() => nodes[to]!.input.receive(id, replicaSet, message)),
      sendPause: () => {},
      sendHeartbeat: (to, heartbeat) => void waiting.push(() => nodes[to]!.input.onHeartbeat(id, heartbeat)),
      unsentBytes: () => 0,
      unsentBulkBytes: () => 0,
      sentBytes: () => 0,
    },
    datastore: { isServing: true, restarts: 0 },
    datastoreOf: () => engine,
    timings: {
      primaryTimeout: 1000,
      heartbeatInterval: 100,
      electionTimeout: 50,
      requestTimeout: 5000,
      readWait: 100,
      outageWait: 2000,
    },
    sizes: logSizes(64 * 2 ** 20),
    keys: noKeys,
    protocol: {
      isError: () => false,
      isFull: () => false,
      lateForm: (effect) => effect,
      keysOf: () => [],
      conditions: noConditions,
    },
  })
);
function deliver(): void {
  while (waiting.length > 0) {
    const tasks = waiting;
    waiting = [];
    for (const task of tasks) task();
  }
}
function advance(ms: number): void {
  for (let i = 0; i < ms; i++) {
    clock.advance(1);
    deliver();
  }
}

let replies = 0;
const sink = {
  replied: () => void replies++,
  failed: () => {
    throw new Error("a write got no reply");
  },
};
function sample(node: RunningLogs, level: Consistency): number {
  const start = process.cpuUsage();
  for (let i = 0; i < WRITES; i += PER_TICK) {
    for (let j = 0; j < PER_TICK; j++) node.submit(REPLICA_SET.id, command, level, sink);
    deliver();
    if (i % 5000 === 0) advance(1);
  }
  const { user, system } = process.cpuUsage(start);
  return (user + system) * 1000 / WRITES;
}

for (const id of IDS) nodes[id]!.start(id, IDS.filter((peer) => peer !== id), [REPLICA_SET]);
for (const a of IDS) for (const b of IDS) if (a !== b) nodes[a]!.input.opened(b);
advance(2000);
const primary = nodes[0]!.table.primaryOf(REPLICA_SET.id)!;
for (const [name, level] of [["dc_one", Consistency.One], ["dc_quorum", Consistency.Quorum]] as const) {
  for (const [client, node] of [["primary", primary], ["follower", (primary + 1) % 3]] as const) {
    for (let i = 0; i < 3; i++) sample(nodes[node]!, level);
    const times = Array.from({ length: SAMPLES }, () => sample(nodes[node]!, level));
    console.log(`${name.padEnd(10)}through the ${client.padEnd(9)}${median(times).toFixed(0).padStart(6)} ns`);
  }
}
if (replies === 0) throw new Error("no write was done");
for (const node of nodes) node.stop();
