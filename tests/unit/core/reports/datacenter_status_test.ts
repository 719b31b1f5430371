import { assertEquals } from "@std/assert";
import {
  type DatacenterBacklog,
  type DatacenterLink,
  type DatacenterMetadata,
  datacenterStatus,
  type Settling,
  sumOfUnsent,
} from "../../../../core/reports/datacenter_status.ts";

function link(silentMs: number, backlog?: Partial<DatacenterBacklog>, waited = 0): DatacenterLink {
  return {
    datacenter: "dc2",
    silentMs,
    backlog: backlog && { writes: 0, ms: 0, exceedsLog: false, ...backlog },
    waited,
  };
}
function textOf(
  links: readonly (DatacenterLink | undefined)[],
  metadata: Partial<DatacenterMetadata> = {},
): string | undefined {
  const here = links.map((link, i) => ({ node: `10.0.0.${i + 1}:8101`, link }));
  return datacenterStatus({ name: "dc2", here, there: [], outageMs: undefined, ...metadata })?.text;
}

Deno.test("datacenterStatus() says how many writes wait for a datacenter that no node can reach", () => {
  assertEquals(
    textOf([link(70_000, { writes: 1000 }), link(69_000, { writes: 200 })]),
    "dc2 can't be reached; 1,200 writes wait (1 m 10 s)",
  );
  assertEquals(textOf([link(4000, { writes: 1 })]), "dc2 can't be reached; 1 write waits (4.0 s)");
  assertEquals(textOf([link(4000)]), "dc2 can't be reached; its replicas miss all writes (4.0 s)");
  assertEquals(
    textOf([link(7_200_000, { writes: 900_000, exceedsLog: true }), link(4000, {})]),
    "dc2 can't be reached; 900,000 writes wait, more than the replication log holds: it will need a resync " +
      "(2 h 0 m)",
  );
});

Deno.test("datacenterStatus() names the nodes that can't reach the datacenter if others can", () => {
  assertEquals(
    textOf([undefined, link(20_000, { writes: 3 }), undefined]),
    "dc2 can't be reached from 10.0.0.2:8101; 3 writes wait (20 s)",
  );
  assertEquals(
    textOf([link(20_000, {}), link(20_000, {}), link(0, {})]),
    "dc2 can't be reached from 2 of 3 nodes; 0 writes wait (20 s)",
  );
});

Deno.test("datacenterStatus() shows the progress of both directions after the outage", () => {
  const recovering = { outageMs: 70_000, there: [link(0, { writes: 2000 }, 2000)] };
  assertEquals(
    textOf([link(0, { writes: 200 }, 1000), link(0, { writes: 0 }, 400)], recovering),
    "dc2 is reachable again after 1 m 10 s; 1,200 of 3,400 writes exchanged",
  );
  assertEquals(
    textOf([link(0, { writes: 200, keysCopied: 5000, keysLeft: 12_000 }, 1000)], recovering),
    "dc2 is reachable again after 1 m 10 s; resyncing the changed keys: 5,000 done, 12,000 left",
  );
  assertEquals(textOf([link(0)], { outageMs: 70_000 }), "dc2 is reachable again after 1 m 10 s");
});

Deno.test("datacenterStatus() has nothing to tell while all is well, or for a short silence", () => {
  assertEquals([textOf([undefined, undefined]), textOf([link(2900, { writes: 5 })])], [undefined, undefined]);
});

Deno.test("datacenterStatus() calls a connected datacenter behind only beyond the limits", () => {
  const busy = { keys: 1000, ms: 10_000, conflicts: 5000, isSearching: false, awaitsRepair: false, isIdle: false };
  const reasonOf = (settling: Partial<Settling>, lagMs = 5000) =>
    textOf([undefined], { lagMs, settling: { ...busy, ...settling } })?.replace("dc2 is connected, but ", "");
  assertEquals(reasonOf({}), undefined);
  assertEquals(reasonOf({}, 6000), "writes take 6.0 s to be exchanged");
  assertEquals(reasonOf({ keys: 1001 }), "1,001 keys may differ because of conflicts, the oldest for 10 s");
  assertEquals(reasonOf({ keys: 1, ms: 11_000 }), "1 key may differ because of conflicts, the oldest for 11 s");
  assertEquals(
    reasonOf({ isSearching: true }),
    "keys may differ until a new primary has searched its log for conflicts",
  );
  assertEquals(reasonOf({ awaitsRepair: true }), "keys may differ until a repair has finished");
});

Deno.test("sumOfUnsent() takes the size of the node that is closest to its limit", () => {
  const nodes = [
    { writes: 9, ms: 1, bytes: 900, bytesMax: 10_000, streams: 2 },
    { writes: 1, ms: 7, bytes: 100, bytesMax: 200, streams: 1 },
  ];
  assertEquals(sumOfUnsent(nodes), { writes: 10, ms: 7, bytes: 100, bytesMax: 200, streams: 3 });
  assertEquals(sumOfUnsent([...nodes, { writes: 1, ms: 0 }]).streams, undefined);
});

Deno.test("datacenterStatus() reports a resting datacenter as unreachable only when its backlog is full", () => {
  const stateOf = (one: DatacenterLink | undefined) =>
    datacenterStatus({ name: "dc2", here: [{ node: "a", link: one }], there: [], outageMs: undefined, isResting: true })
      ?.state;
  assertEquals([undefined, link(4000, {}), link(4000, { isFull: true })].map(stateOf), [
    undefined,
    "resting",
    "unreachable",
  ]);
});
