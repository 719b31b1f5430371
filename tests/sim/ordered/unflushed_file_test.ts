/** Replicas whose files aren't flushed before they acknowledge: after a crash, they may have forgotten something. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { simSeeds } from "../../support/sim_seeds.ts";
import { Cluster } from "./cluster.ts";
import { describe, settingsOf } from "./settings.ts";
import { simulate } from "./simulate.ts";

const SEEDS = simSeeds(20);
const REPLICA_SET = 0;
const FILE = {
  storage: "file",
  isFlushedLate: true,
  hasJournal: false,
  hasExpiry: false,
  hasSlowDatastores: false,
  hasSlowCommands: false,
} as const;

Deno.test(`${SEEDS.length} seeds with crashes and power cuts of such replicas fail no check`, () => {
  for (const seed of SEEDS) {
    const usual = settingsOf(seed);
    const hasShortLogs = usual.hasShortLogs && usual.datacenters === 1;
    const faults = seed % 3 === 0 ? "processes" : "all";
    const settings = { ...usual, ...FILE, faults, hasShortLogs, hasArchive: false } as const;
    assertEquals(simulate(seed, { settings }).violations, [], `seed ${seed} (${describe(settings)})`);
  }
});

/** The replicas 0, 1 and 2 have a counter. 0 is the primary, and 2 has stopped in order before the increments. */
class StaleVoter {
  readonly cluster: Cluster;

  constructor(readonly increments: number) {
    const topology = { datacenters: 1, racks: 3, level: Consistency.Quorum, hasShortLogs: false, hasLargeValues: true };
    this.cluster = new Cluster(1, { ...settingsOf(2), ...FILE, ...topology });
    for (const id of this.cluster.ids) this.cluster.start(id);
    this.run(1000);
    for (const id of this.cluster.ids) this.cluster.datastoreOf(id).flushFile();
    this.cluster.crash(2, false);
    let acknowledged = 0;
    for (let i = 0; i < increments; i++) this.increment(0, () => acknowledged++);
    this.run(1500);
    assertEquals(acknowledged, increments);
  }
  run(ms: number): void {
    this.cluster.network.clock.advance(ms);
  }
  increment(id: number, acknowledged: () => void): void {
    const done = (reply: unknown) => void (reply !== undefined && acknowledged());
    this.cluster.nodes.get(id)!.submit(REPLICA_SET, { name: "incr", key: "counter" }, Consistency.Quorum, done);
  }
  kill(id: number, isCut: boolean): void {
    this.cluster.crash(id, false);
    this.cluster.datastoreOf(id).abandonFile(isCut);
  }
  logOf(id: number) {
    return this.cluster.nodes.get(id)!.replicaOf(REPLICA_SET).log;
  }
  assertAllKept(): void {
    this.run(5000);
    const ids = [0, 1, 2];
    const values = ids.map((id) => this.cluster.datastoreOf(id).storedOf(REPLICA_SET).data.get("counter"));
    assertEquals(values, ids.map(() => this.increments));
    assertEquals(ids.map((id) => this.logOf(id).canVote), [true, true, true]);
  }
}

Deno.test("replicas that were killed keep their writes against the only one with a vote", () => {
  const run = new StaleVoter(5);
  run.kill(0, false);
  run.kill(1, true);
  for (const id of [2, 1, 0]) {
    run.cluster.start(id);
    run.run(1000);
  }
  run.assertAllKept();
});

Deno.test("a replica that has forgotten more entries than fit in a message votes when it has all of them", () => {
  const run = new StaleVoter(400);
  const { end } = run.logOf(0);
  run.kill(1, true);
  for (const id of [1, 2]) run.cluster.start(id);
  for (let ms = 0; ms < 5000 && !run.logOf(1).canVote; ms++) run.run(1);
  assertEquals(Math.min(run.logOf(1).end, end), end);
  run.assertAllKept();
});
