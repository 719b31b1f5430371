/** A forced removal of most replicas ends the cross-shard transactions that the survivors know of. */
import { assert, assertEquals } from "@std/assert";
import { call, testInRegions } from "../homes/regions.ts";
import type { Machine } from "./machine.ts";

const KEYS = Array.from({ length: 8 }, (_, i) => `key${i}`);
const rackOf = ({ node }: Machine) => node!.options.rack;

for (const store of ["file", "redis"] as const) {
  testInRegions(`a transaction that has committed in one shard is whole after the loss of a majority (${store})`, {
    nodes: { eu: 4 },
    isExact: true,
    store,
  }, async (world) => {
    const writer = world.machines[0]!;
    const survivors = world.machines.filter((machine) => rackOf(machine) === rackOf(world.machines[2]!));
    const changedKeys = () =>
      survivors.flatMap(({ node }) => node!.logs.status.replicas)
        .flatMap(({ log }) => [...log.changedKeys(log.after)!]).filter((name) => KEYS.includes(name.slice(2))).length;
    void call(writer, "MULTI", ...KEYS.map((key) => `SET ${key} new`), "EXEC");
    assert(await world.until(() => changedKeys() > 0, 5000, 0.01));
    assert(changedKeys() < KEYS.length);
    for (const machine of world.machines) if (!survivors.includes(machine)) machine.kill();
    await world.sleep(8000);
    assertEquals(await survivors[0]!.run("ring plan remove --down --apply --lose-keys", 120_000), undefined);
    assertEquals(await call(survivors[0]!, ["MGET", ...KEYS]), JSON.stringify(KEYS.map(() => "new")));
  });
}
