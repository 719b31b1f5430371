import { assertEquals } from "@std/assert";
import { RACKS_MAX } from "../../../../../core/replication/cluster/epochs.ts";
import { sharedEnd, VersionVector } from "../../../../../core/replication/log/version_vector.ts";

Deno.test("VersionVector has all entries of an epoch up to the last one", () => {
  const version = new VersionVector([{ epoch: 1, position: 5 }, { epoch: 1, position: 3 }]);
  assertEquals([5, 6].map((position) => version.has({ epoch: 1, position })), [true, false]);
  assertEquals(version.has({ epoch: 2, position: 1 }), false);
  assertEquals(version.ids, [{ epoch: 1, position: 5 }]);
});

Deno.test("VersionVector forgets the oldest epochs of a datacenter, but none of another one", () => {
  const other = RACKS_MAX;
  const version = new VersionVector([{ epoch: other, position: 5 }]);
  for (let i = 1; i <= 70; i++) version.add({ epoch: i * 4096, position: i });
  // Entries of forgotten epochs have arrived long ago.
  assertEquals(version.has({ epoch: 4096, position: 1000 }), true);
  assertEquals(version.has({ epoch: 70 * 4096, position: 71 }), false);
  assertEquals([5, 6].map((position) => version.has({ epoch: other, position })), [true, false]);
});

Deno.test("VersionVector still has the epochs that it has forgotten when later ones are removed", () => {
  const ids = Array.from({ length: 70 }, (_, i) => ({ epoch: (i + 1) * 4096, position: i + 1 }));
  const version = new VersionVector(ids);
  const base = new VersionVector(ids.slice(0, 60));
  base.addAll(version.complete);
  for (const copy of [new VersionVector(version.ids), new VersionVector(base.ids)]) {
    assertEquals(copy.has({ epoch: 4096, position: 1000 }), true);
    assertEquals(copy.lastOf(4096) > 1000, true);
    copy.add({ epoch: 4096, position: 2 });
    assertEquals(copy.ids.some(({ epoch }) => epoch === 4096), false);
  }
  // A stored vector can lack those before its 64 epochs.
  assertEquals(new VersionVector(ids.slice(6)).has(ids[0]!), true);
});

Deno.test("sharedEnd() returns where the first entry can be that another datacenter lacks", () => {
  const epochs = [{ epoch: 1, start: 0, isDegraded: false }, { epoch: 2, start: 10, isDegraded: false }];
  const versionOf = (ids: [epoch: number, position: number][]) =>
    new VersionVector(ids.map(([epoch, position]) => ({ epoch, position })));
  // The entry at 10 came from another datacenter.
  const log = { epochs, end: 20, version: versionOf([[1, 9], [2, 18]]) };
  const endOf = (...ids: [epoch: number, position: number][]) => sharedEnd(log, versionOf(ids));
  assertEquals([endOf(), endOf([1, 4]), endOf([1, 9]), endOf([1, 9], [2, 15])], [0, 4, 10, 15]);
  assertEquals(endOf([1, 9], [2, 18]), 20);
  // An entry of epoch 3 was merged at 19 or 20.
  log.version.add({ epoch: 3, position: 25 });
  assertEquals([endOf([1, 9], [2, 18]), endOf([1, 9], [2, 18], [3, 25])], [18, 20]);
});

Deno.test("sharedEnd() passes a degraded epoch when the other datacenter has a later entry", () => {
  const epochs = [1, 2, 3].map((epoch) => ({ epoch, start: 10 * (epoch - 1), isDegraded: epoch === 2 }));
  const ids = [{ epoch: 1, position: 10 }, { epoch: 2, position: 20 }, { epoch: 3, position: 30 }];
  const log = { epochs, end: 30, version: new VersionVector(ids) };
  assertEquals(sharedEnd(log, new VersionVector([{ epoch: 1, position: 8 }, ids[1]!])), 8);
  assertEquals(sharedEnd(log, new VersionVector([ids[0]!, ids[1]!, { epoch: 3, position: 25 }])), 25);
});

Deno.test("sharedEnd() doesn't pass epochs that the log has forgotten, and the other datacenter lacks", () => {
  const epochs = Array.from({ length: 70 }, (_, i) => ({ epoch: (i + 1) * 4096, start: 10 * i, isDegraded: false }));
  const ids = epochs.map(({ epoch, start }) => ({ epoch, position: start + 10 }));
  const log = { epochs, end: 700, version: new VersionVector(ids) };
  assertEquals(sharedEnd(log, new VersionVector([ids[0]!, { epoch: ids[1]!.epoch, position: 13 }])), 13);
  assertEquals(sharedEnd(log, new VersionVector(ids)), 700);
});
