import { assertEquals } from "@std/assert";
import type { KeySample } from "../../../../../../core/effects/replica_memory.ts";
import { MemoryKeeper } from "../../../../../../core/replication/replica/eviction/memory_keeper.ts";
import { FakeMemory } from "./fakes.ts";

const sampleOf = (rank: number): KeySample => ({ keys: [{ rank, bytes: 100 }], keyCount: 100 });

class FakeShard {
  sharesReads = false;
  peerLimit = Infinity;
  tickCount = 0;
  readonly reports: [evictsAt: number, overflowBytes: number][] = [];
  readonly requests: string[] = [];

  constructor(public sample: KeySample | undefined) {}
  tick(): void {
    this.tickCount++;
  }
  report(evictsAt: number, overflowBytes: number): void {
    this.reports.push([evictsAt, overflowBytes]);
  }
  findSample(): KeySample | undefined {
    return this.sample;
  }
  ask(bytes: number, rankMax: number): void {
    this.requests.push(`${bytes} to rank ${rankMax}`);
  }
}

/** The slack is 100 bytes. */
function setUp() {
  const memory = new FakeMemory();
  const keeper = new MemoryKeeper(memory);
  const [cold, warm] = [new FakeShard(sampleOf(1)), new FakeShard(sampleOf(9))];
  keeper.shards = [cold, warm];
  /** Returns what the shards are asked for. */
  const run = (step: "tick" | "flush", excessBytes: number) => {
    memory.excessBytes = excessBytes;
    keeper[step]();
    return [cold, warm].flatMap(({ requests }) => requests.splice(0));
  };
  return { memory, keeper, cold, warm, run };
}
const ofCold = (bytes: number) => [`${bytes} to rank 1`, "0 to rank 1"];

Deno.test("MemoryKeeper leaves a small excess to the next heartbeat", () => {
  const cases: [name: string, limitBytes: number, step: "tick" | "flush", excess: number, isAsked: boolean][] = [
    ["no excess", 6400, "tick", 0, false],
    ["any excess at a heartbeat", 6400, "tick", 1, true],
    ["1/64 of the limit", 6400, "flush", 100, false],
    ["more than that", 6400, "flush", 101, true],
    ["256 KiB of a large limit", 2 ** 30, "flush", 2 ** 18, false],
    ["more than 256 KiB", 2 ** 30, "flush", 2 ** 18 + 1, true],
    ["only a peer has a limit", 0, "flush", 2 ** 18, false],
  ];
  for (const [name, limitBytes, step, excess, isAsked] of cases) {
    const { memory, run } = setUp();
    memory.limitBytes = limitBytes;
    assertEquals(run(step, excess).length > 0, isAsked, name);
  }
});

Deno.test("MemoryKeeper repeats a request only at a heartbeat, or after a change", () => {
  const { warm, run } = setUp();
  assertEquals([run("flush", 500), run("flush", 500)], [ofCold(500), []]);
  assertEquals([run("tick", 500), run("flush", 625)], [ofCold(500), ofCold(625)]);
  assertEquals([run("flush", 0), run("flush", 625)], [[], ofCold(625)]);
  warm.sample = sampleOf(0);
  assertEquals(run("flush", 625), ["0 to rank 0", "625 to rank 0"]);
});

Deno.test("MemoryKeeper divides the excess again when it loses a shard", () => {
  const { keeper, cold, warm, run } = setUp();
  warm.sample = sampleOf(1);
  assertEquals(run("flush", 1250), ["625 to rank 1", "625 to rank 1"]);
  keeper.shards = [cold];
  assertEquals(run("flush", 1250), ["1250 to rank 1"]);
});

Deno.test("MemoryKeeper asks only for samples until it has those of all shards", () => {
  const { warm, run } = setUp();
  warm.sample = undefined;
  assertEquals(run("flush", 500), ["0 to rank 0", "0 to rank 0"]);
});

Deno.test("MemoryKeeper reports at once when the node becomes full or has room, and otherwise at heartbeats", () => {
  const { memory, cold, warm, run } = setUp();
  const reportsOf = (step: "tick" | "flush", overflowBytes: number) => {
    memory.overflowBytes = overflowBytes;
    run(step, 0);
    assertEquals(warm.reports.splice(0), cold.reports);
    return cold.reports.splice(0);
  };
  assertEquals([reportsOf("flush", 100), reportsOf("flush", 150)], [[], [[6000, 50]]]);
  assertEquals([reportsOf("flush", 300), reportsOf("tick", 300)], [[], [[6000, 200]]]);
  assertEquals([reportsOf("flush", 0), reportsOf("flush", 0)], [[[6000, 0]], []]);
});

Deno.test("MemoryKeeper applies the lowest limit that a shard has for its peers", () => {
  const { memory, keeper, cold, warm } = setUp();
  [cold.peerLimit, warm.peerLimit] = [3000, 4000];
  keeper.usePeerLimits();
  assertEquals(memory.peerLimit, 3000);
  cold.peerLimit = Infinity;
  keeper.tick();
  assertEquals([memory.peerLimit, cold.tickCount, warm.tickCount], [4000, 1, 1]);
});
