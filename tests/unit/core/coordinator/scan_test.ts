import { assert, assertEquals } from "@std/assert";
import { createClusterView } from "../../../../core/coordinator/cluster_view.ts";
import { nextCursor, scanSteps } from "../../../../core/coordinator/scan.ts";
import { buildTopology } from "../../../../core/ring/topology.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import fc from "../../../support/properties.ts";
import { replyMemory } from "../../../support/reply_memory.ts";

const protocol = new RedisProtocol();

/** The cluster as its first node sees it. The node `b2` is in rack b and has the token 2. */
function clusterOf(names: readonly string[], down: readonly string[] = [], ringNumber?: number) {
  const nodes = names.map((name) => {
    return { name, host: name, port: 8101, datacenter: "dc1", rack: name[0]!, tokens: [Number(name.slice(1))] };
  });
  const topology = buildTopology(1, nodes[0]!, nodes.slice(1));
  const replicas = names.map((name) => ({ name, up: !down.includes(name), send() {} }));
  return createClusterView(topology, replicas, protocol, replyMemory(), { ids: [], ringNumber });
}
function stepsAt(cursor: bigint, names: readonly string[], down: readonly string[] = [], mayRepeat = true): string[] {
  return scanSteps(cursor, clusterOf(names, down), mayRepeat).map(({ node, cursor }) => `${names[node]}:${cursor}`);
}
/** The cursor with which the second node of the first node's rack continues at 7. */
function cursorOfSecond(names: readonly string[]): bigint {
  const cluster = clusterOf(names);
  const second = nextCursor(scanSteps(0n, cluster, true)[0]!, 0n);
  return nextCursor(scanSteps(second, cluster, true)[0]!, 7n);
}

const names = ["a1", "a2", "b1", "b2", "c1", "c2", "c3"];

Deno.test("scanSteps() starts in the nearest rack that is up", () => {
  assertEquals(stepsAt(0n, names)[0], "a1:0");
  assertEquals(stepsAt(0n, names, ["a2"])[0], "b1:0");
});

Deno.test("scanSteps() lets another rack repeat the part of a node, or all parts if its tokens differ", () => {
  const cursor = cursorOfSecond(names);
  assertEquals(stepsAt(cursor, names), ["a2:7", "b2:0", "c1:0"]);
  assertEquals(stepsAt(cursor, names, ["a2", "b1", "c3"]), ["b2:0"]);
  assertEquals(stepsAt(cursor, names, ["a2", "b2", "c3"]), ["a2:7"]);
  assertEquals(stepsAt(cursor, names, ["a2"], false), ["a2:7"]);
});

Deno.test("scanSteps() starts again after the ring has changed, unless nothing may be repeated", () => {
  const cursor = cursorOfSecond(names);
  assertEquals(stepsAt(cursor, [...names, "a0"])[0], "a0:0");
  assertEquals(stepsAt(cursor, [...names, "a0"], [], false), []);
});

Deno.test("A scan visits every node of one rack from start to end, whichever nodes get its cursors", async () => {
  const page = fc.uniqueArray(fc.bigInt({ min: 1n, max: 2n ** 40n - 1n }), { maxLength: 5 });
  const views = names.map((_, i) => [...names.slice(i), ...names.slice(0, i)]);
  const clusters = views.map((view) => clusterOf(view));
  const entries = fc.array(fc.nat(names.length - 1), { minLength: 1 });
  const property = fc.property(fc.tuple(page, page, page), entries, (pages, entries) => {
    const visited: string[] = [];
    let cursor = 0n;
    do {
      const entry = entries[visited.length % entries.length]!;
      const step = scanSteps(cursor, clusters[entry]!, true)[0]!;
      visited.push(`${views[entry]![step.node]}:${step.cursor}`);
      const own = pages[step.nodeInRack]!;
      cursor = nextCursor(step, own[own.indexOf(step.cursor) + 1] ?? 0n);
      assert(cursor < 2n ** 53n);
    } while (cursor !== 0n);
    const rack = names.filter((name) => name[0] === names[entries[0]!]![0]);
    assertEquals(visited, rack.flatMap((name, i) => [0n, ...pages[i]!].map((own) => `${name}:${own}`)));
  });
  await fc.assert(property, { seed: 1 });
});

Deno.test("nextCursor() has 31 bits if the datastore leaves room, and no version misreads it", () => {
  const cluster = clusterOf(names);
  const stepAt = (cursor: bigint, mayShorten: boolean) => scanSteps(cursor, cluster, true, mayShorten)[0]!;
  const aligned = [8192n, 2n ** 18n, 2n ** 31n - 8192n];
  for (const own of [...aligned, 1n, 8191n, 2n ** 18n + 1n, 2n ** 31n, 2n ** 39n]) {
    for (const mayShorten of [false, true]) {
      const second = stepAt(nextCursor(stepAt(0n, mayShorten), 0n), mayShorten);
      const cursor = nextCursor(second, own);
      if (mayShorten) assertEquals(cursor < 2n ** 31n, aligned.includes(own));
      assertEquals(stepAt(cursor, mayShorten), { ...second, nodeInRack: 1, cursor: own });
      const continues = own >= 2n ** 18n && cursor >= 2n ** 31n;
      const other = stepAt(cursor, !mayShorten);
      assertEquals([other.nodeInRack, other.cursor], continues ? [1, own] : [0, 0n]);
    }
  }
});

Deno.test("scanSteps() never takes a cursor of the last 15 agreed rings for its own", async () => {
  const ring = fc.uniqueArray(fc.nat(999), { minLength: 1, maxLength: 85 })
    .map((tokens) => [..."abc"].flatMap((rack) => tokens.map((token) => `${rack}${token}`)));
  const own = fc.constantFrom(0n, 1n, 8192n, 2n ** 18n + 1n, 2n ** 31n - 8192n, 2n ** 39n);
  const age = fc.integer({ min: 1, max: 15 });
  const property = fc.property(ring, ring, fc.nat(100), age, own, (before, after, number, age, own) => {
    const [former, current] = [clusterOf(before, [], number), clusterOf(after, [], number + age)];
    for (const rack of former.scannedRacks) {
      for (const [nodeInRack, node] of rack.nodes.entries()) {
        const cursor = nextCursor({ rack, nodeInRack, node, cursor: 0n, mayShorten: true }, own);
        if (cursor !== 0n) assertEquals(scanSteps(cursor, current, false, true), []);
      }
    }
  });
  await fc.assert(property, { seed: 1 });
});
