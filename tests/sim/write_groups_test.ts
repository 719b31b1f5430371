/** Whole nodes whose fsyncs take 5 ms: which writes are held to share an fsync, and which requests never are. */
import { assertEquals, assertGreater, assertLess } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";

const SYNC_MS = 5;
const STEP_MS = 0.25;

async function start(clientCount: number, coalesceRequests = true) {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, coalesceRequests };
  const cluster = await SimCluster.start(racks(3), { hasDisks: true, delayMs: 0.1, splitsOnceIn: 0, conf });
  await cluster.ready();
  await cluster.call(0, "SET", "cold", "old");
  await cluster.clock.run(2000);
  for (const disk of cluster.disks) {
    disk.delay = (isFolder) => new Promise((resolve) => cluster.clock.after(isFolder ? 0 : SYNC_MS, resolve));
  }
  const primary = cluster.nodes.findIndex(({ running }) => running.node.logs.report()!.replicaSetsLed > 0);
  const clients: SimClient[] = [];
  for (let i = 0; i < clientCount; i++) clients.push(await cluster.connect(primary));
  return { cluster, primary, clients };
}

/** Clients that each increment a key of their own. They begin one after the other. */
class Writers {
  readonly #sentAt: number[][];

  constructor(readonly cluster: SimCluster, readonly clients: readonly SimClient[]) {
    this.#sentAt = clients.map(() => []);
  }
  #send(index: number): void {
    this.#sentAt[index]!.push(this.cluster.clock.now());
    this.clients[index]!.send([["INCR", `key${index}`]]);
  }
  /** Each client sends its next write when it has a reply. */
  async runInTurns(ms: number): Promise<void> {
    for (let step = 0; step < ms / STEP_MS; step++) {
      for (const [i, { arrived }] of this.clients.entries()) {
        const sent = this.#sentAt[i]!.length;
        if (arrived.length === sent && (sent > 0 || i <= step)) this.#send(i);
      }
      await this.cluster.clock.run(STEP_MS);
    }
  }
  /** One client writes in each step, whatever the others do. */
  async runAtRate(ms: number): Promise<void> {
    for (let step = 0; step < ms / STEP_MS; step++) {
      this.#send(step % this.clients.length);
      await this.cluster.clock.run(STEP_MS);
    }
  }
  /** The mean latency of the writes of the last `ms`. */
  latency(ms: number): number {
    const since = this.cluster.clock.now() - ms;
    const times = this.clients.flatMap(({ arrivedAt }, i) =>
      arrivedAt.flatMap((at, n) => at > since ? [at - this.#sentAt[i]![n]!] : [])
    );
    return times.reduce((sum, time) => sum + time) / times.length;
  }
}

for (const coalesces of [true, false]) {
  Deno.test(`clients that wait for their replies share ${coalesces ? "one fsync" : "two without coalescing"}`, async () => {
    const started = await start(20, coalesces);
    await using cluster = started.cluster;
    const writers = new Writers(cluster, started.clients);
    await writers.runInTurns(300);
    if (coalesces) assertLess(writers.latency(100), 1.3 * SYNC_MS);
    else assertGreater(writers.latency(100), 1.7 * SYNC_MS);
  });
}

Deno.test("writes that arrive at their own rate are soon no longer held", async () => {
  const started = await start(200);
  await using cluster = started.cluster;
  const writers = new Writers(cluster, started.clients);
  await writers.runAtRate(400);
  assertLess(writers.latency(100), 1.7 * SYNC_MS);
});

Deno.test("a read doesn't wait for a group of writes", async () => {
  const started = await start(21);
  await using cluster = started.cluster;
  const [reader, ...others] = started.clients;
  await new Writers(cluster, others.slice(0, 20)).runInTurns(100);
  await cluster.clock.run(2 * SYNC_MS);
  others[0]!.send([["SET", "held", "new"]]);
  await cluster.clock.run(1);
  assertEquals(await cluster.engine(started.primary, "EXISTS", "held"), "0");
  const sentAt = cluster.clock.now();
  reader!.send([["GET", "cold"]]);
  await cluster.clock.run(SYNC_MS);
  assertLess(reader!.arrivedAt[0]! - sentAt, 1);
});

Deno.test("writes that are held when their primary is cut off run once", async () => {
  const started = await start(20);
  await using cluster = started.cluster;
  const writers = new Writers(cluster, started.clients);
  await writers.runInTurns(50);
  const others = [0, 1, 2].filter((node) => node !== started.primary);
  for (const node of others) cluster.cut(started.primary, node);
  await writers.runInTurns(20);
  await cluster.clock.run(1500);
  for (const node of others) cluster.heal(started.primary, node);
  await cluster.clock.run(5000);
  await writers.runInTurns(50);
  await cluster.clock.run(1000);
  for (const [i, { arrived }] of started.clients.entries()) {
    assertEquals(arrived.map(({ text }) => text), arrived.map((_, n) => String(n + 1)));
    assertEquals(await cluster.call(others[0]!, "GET", `key${i}`), String(arrived.length));
  }
});
