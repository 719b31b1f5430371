import { assert, assertEquals } from "@std/assert";
import { EffectKind } from "../../../../../../core/effects/effect.ts";
import { KeyChanges } from "../../../../../../core/replication/log/key_changes.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { ChangeChains, Flag } from "../../../../../../core/replication/replica/datacenters/change_chains.ts";
import { KeyIndex } from "../../../../../../core/replication/replica/datacenters/key_index.ts";
import { entryAt, overwrite } from "../../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";

/** Everything that a merge can observe. A cache says nothing about an empty list, nor about later positions. */
function stateOf(changes: KeyChanges): unknown {
  const cacheOf = (positions: number[], known: number[]) =>
    [0, 1, 2].map((datacenter) => positions.filter((position) => position <= (known[datacenter] ?? 0)));
  return {
    ...changes,
    knownOverwrites: cacheOf(changes.overwrites, changes.knownOverwrites),
    knownSums: cacheOf(changes.sums, changes.knownSums),
    knownOrdered: cacheOf(changes.ordered, changes.knownOrdered),
    derived: [changes.lifetimeEnd, changes.isOver, changes.changesAfter(0), changes.isOnlyOf(64, Infinity)],
    expirations: [0, 1, 2].map((datacenter) => changes.expirationWithout(datacenter)),
  };
}

Deno.test("ChangeChains.get() returns what the same updates make of a single object", () => {
  let seed = 1;
  const below = (count: number) => (seed = seed * 48271 % 2147483647) % count;
  const chains = new ChangeChains();
  const models = Array.from({ length: 2000 }, () => new KeyChanges());
  for (let position = 1; position <= 40_000; position++) {
    // Some keys get few updates, and some enough to be pinned.
    const index = below(1 + below(models.length));
    const [model, key] = [models[index]!, chains.findName(`0:${index}`, true)];
    const time = { timestamp: 2 ** 52 + position + below(5000), epoch: 64 * below(3) };
    const choice = below(10);
    if (choice < 4) {
      const [kind, sum] = [below(7) as EffectKind, ["", "s", "float"][below(3)]!];
      const flag = Object.values(Flag)[below(4)]!;
      const logged = below(4) === 0 ? 0 : position;
      chains.add(key, kind, flag, sum, time, logged, 0);
      model.add(kind, sum, time, logged, 0, flag === Flag.Continues);
      if (kind === EffectKind.Overwrite) model.setOverwrite(flag === Flag.Deletes, time);
      if (flag === Flag.EndsExpiry) model.expiresAt = 0;
    } else if (choice === 4) {
      const expiresAt = [NaN, Infinity, 2e12 + position][below(3)]!;
      chains.setExpiry(key, expiresAt, time);
      model.setExpiry(expiresAt, time);
    } else if (choice === 5) {
      chains.addSnapshot(key, position, 0);
      model.addSnapshot(position, 0);
    } else if (choice === 6) {
      chains.setMixed(key, time.timestamp);
      model.mixedAt = Math.max(model.mixedAt, time.timestamp);
    } else if (choice === 7) {
      const expiration = { id: { epoch: time.epoch, position }, time, isCertain: below(2) === 0 };
      const isOwn = below(2) === 0;
      chains.expire(key, expiration, isOwn);
      model.expire(expiration, isOwn);
    } else {
      const [cache, datacenter] = [(["knownOverwrites", "knownSums", "knownOrdered"] as const)[below(3)]!, below(3)];
      chains.get(key)[cache][datacenter] = model[cache][datacenter] = position;
    }
    chains.trim();
  }
  assert(chains.objectCount < models.length);
  for (const [index, model] of models.entries()) {
    assertEquals(stateOf(chains.get(chains.findName(`0:${index}`, true))), stateOf(model));
  }
});

Deno.test("KeyIndex takes under 100 bytes for a key with one change, and keeps few objects", () => {
  const count = 10_000;
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  const index = new KeyIndex(log, { id: 1, replicas: [0], datacenter: 0, remote: [{ peer: 1, datacenter: 1 }] }, {
    onExpiredEarly() {},
    onConflict() {},
    keysOf: () => [],
  });
  for (let position = 1; position <= count; position++) log.append(entryAt(position, [overwrite(`own:${position}`)]));
  index.advance();
  const { usage } = index;
  assertEquals(usage.objects, 0);
  assert(usage.bytes < 100 * count, `${usage.bytes} bytes`);
  for (let position = 1; position <= count; position++) assertEquals(index.get(`0:other:${position}`), undefined);
  assertEquals(index.usage, usage);
  // The other datacenter has changed the same keys.
  for (let position = 1; position <= count; position++) {
    assertEquals(index.get(`0:own:${position}`)?.overwrites, [position]);
    index.add(entryAt(position, [overwrite(`own:${position}`)], { id: { epoch: 64, position } }));
    assert(index.usage.objects <= 1024);
  }
});
