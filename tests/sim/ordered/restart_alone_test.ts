/** A replica with a journal restarts while the other one of its datacenter is down. */
import { assertEquals } from "@std/assert";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Cluster } from "./cluster.ts";
import { settingsOf } from "./settings.ts";

const REPLICA_SET = 0;

/** Two datacenters with two replicas each. `alone` and `other` are those of the second one. */
class Restart {
  readonly #cluster: Cluster;
  readonly #level: Consistency;
  readonly #replicas: readonly number[];
  readonly alone: number;
  readonly other: number;

  constructor(level: Consistency) {
    const topology = { datacenters: 2, racks: 2, level, storage: "datastore", hasJournal: true } as const;
    const settings = { ...settingsOf(1), ...topology, hasShortLogs: false };
    this.#level = level;
    this.#cluster = new Cluster(1, settings);
    this.#replicas = this.#cluster.replicaSets.flatMap((logs) => logs[REPLICA_SET]!.replicas);
    [this.alone, this.other] = this.#replicas.slice(2) as [number, number];
    for (const id of this.#cluster.ids) this.#cluster.start(id);
    this.run(1000);
  }
  get network() {
    return this.#cluster.network;
  }
  run(ms: number): void {
    this.network.clock.advance(ms);
  }
  increment(node: number): void {
    this.#cluster.nodes.get(node)!.submit(REPLICA_SET, { name: "incr", key: "counter" }, this.#level, () => {});
  }
  crash(id: number): void {
    this.#cluster.crash(id, false);
    this.run(1000);
  }
  start(id: number): void {
    this.#cluster.start(id);
    this.run(5000);
  }
  /** It has no logs yet when the other datacenter tells it of its primary. */
  startLate(id: number): void {
    this.#cluster.start(id);
    const node = this.#cluster.nodes.get(id)!;
    const receive = node.receive.bind(node);
    const readyAt = this.network.now + 40;
    node.receive = (from, packet) => {
      const isRemote = this.#replicas.indexOf(from) < 2;
      if (!isRemote || this.network.now > readyAt) receive(from, packet);
    };
  }
  /** The counter in all replicas. */
  get values(): readonly unknown[] {
    return this.#replicas.map((id) => this.#cluster.datastoreOf(id).storedOf(REPLICA_SET).data.get("counter"));
  }
}

for (const [writer, datacenter] of [[0, "the other"], [4, "its own"]] as const) {
  Deno.test(`a replica that restarts alone applies the last writes of ${datacenter} datacenter once`, () => {
    const restart = new Restart(Consistency.One);
    const { alone, other } = restart;
    restart.crash(other);
    restart.increment(writer);
    restart.run(1000);
    assertEquals(restart.values, [1, 1, 1, undefined]);
    restart.crash(alone);
    restart.start(alone);
    assertEquals(restart.values, [1, 1, 1, undefined]);
    restart.start(other);
    assertEquals(restart.values, [1, 1, 1, 1]);
  });
}

Deno.test("a write that only a restarted replica has gets to the other datacenter", () => {
  const restart = new Restart(Consistency.Quorum);
  const { alone, other, network } = restart;
  restart.increment(0);
  restart.run(1000);
  network.freeze(other);
  for (const count of [2, 3]) {
    restart.increment(alone);
    restart.run(20);
    assertEquals(restart.values, [1, 1, count, 1]);
  }
  restart.crash(alone);
  restart.increment(0);
  restart.start(alone);
  network.thaw(other);
  restart.run(5000);
  assertEquals(restart.values, [4, 4, 4, 4]);
});

Deno.test("a datacenter that restarts gets what the other one wrote, also if it was told of its primary too early", () => {
  const restart = new Restart(Consistency.Quorum);
  const { alone, other } = restart;
  restart.crash(alone);
  restart.crash(other);
  restart.increment(0);
  restart.run(1000);
  restart.startLate(alone);
  restart.startLate(other);
  restart.run(5000);
  assertEquals(restart.values, [1, 1, 1, 1]);
});
