/** What `strict_order` prevents. Each test also shows that it happens without the option. */
import { assertEquals, assertMatch } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { keysOf } from "../support/spanning_keys.ts";

const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** Freezes the owners of a key, and sends `pipeline` to another node. Returns whether its own key was written. */
async function overtakes(
  rackCount: number,
  strictOrder: boolean,
  pipeline: (slow: string, own: string) => Args[],
): Promise<boolean> {
  // A pipeline that arrives in parts can be ordered by chance.
  await using cluster = await SimCluster.start(racks(rackCount, 2), {
    conf: { ...quorum, strictOrder },
    splitsOnceIn: 0,
  });
  await cluster.ready();
  const { a, b } = keysOf(cluster);
  const [own, slow] = cluster.ownerOf(a) === 0 ? [a, b] : [b, a];
  const client = await cluster.connect(0);
  await client.call("MSET", own, "old", slow, "old");
  const owners = cluster.nodes.filter((_, i) => i % 2 === 1);
  for (const { host } of owners) host.freeze();
  client.send(pipeline(slow, own));
  await cluster.clock.run(200);
  const found = await cluster.engine(0, "GET", own);
  for (const { host } of owners) host.thaw();
  await cluster.clock.run(200);
  assertEquals(await cluster.call(0, "MGET", own, slow), "[new new]");
  return found === "new";
}

const set = (key: string): Args => ["SET", key, "new"];
const pipelines: Readonly<Record<string, (slow: string, own: string) => Args[]>> = {
  "two writes": (slow, own) => [set(slow), set(own)],
  "a write and a transaction": (slow, own) => [set(slow), ["MULTI"], set(own), ["EXEC"]],
  "a transaction and a write": (slow, own) => [["MULTI"], set(slow), ["EXEC"], set(own)],
  "the parts of MSET": (slow, own) => [["MSET", slow, "new", own, "new"]],
};
for (const [name, pipeline] of Object.entries(pipelines)) {
  for (const rackCount of [1, 3]) {
    Deno.test(`strict_order keeps ${name} from overtaking each other, in ${rackCount} racks`, async () => {
      assertEquals([await overtakes(rackCount, false, pipeline), await overtakes(rackCount, true, pipeline)], [
        true,
        false,
      ]);
    });
  }
}

Deno.test("with strict_order, a cluster that can't make MSET atomic refuses it", async () => {
  await using cluster = await SimCluster.leaderless(racks(2, 2), { conf: { strictOrder: true } });
  const { a, a2, b } = keysOf(cluster);
  assertEquals(await cluster.call(0, "MSET", a, 1, a2, 1), "OK");
  assertMatch(await cluster.call(0, "MSET", a, 1, b, 1), /^-CROSSSLOT/);
});

for (const [command, expected] of [["MSET", "OK"], ["EXISTS", "0"]] as const) {
  Deno.test(`with atomic_commands too, the first cross-shard request can be ${command}`, async () => {
    const levels = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    await using cluster = await SimCluster.start(racks(3, 2), {
      conf: { ...levels, strictOrder: true, atomicCommands: true },
    });
    await cluster.ready();
    assertEquals(await cluster.call(0, command, ..."abcdefghijklmnop"), expected);
  });
}
