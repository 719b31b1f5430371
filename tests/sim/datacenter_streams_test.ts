/** The later commands for streams keep the entries that another datacenter adds at the same time. */
import { assertEquals } from "@std/assert";
import { PRODUCER_MS } from "../../core/replication/replica/datacenters/append_orders.ts";
import { commandsFor, forms, STREAM, streamWrites, valuesOf } from "../support/examples/later_streams.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const approximateTrims = [["XADD % MAXLEN ~ 1000 * n c", "a b c", 1], ["XTRIM % MAXLEN ~ 1000", "a b", 1]] as const;

for (const [name, form] of Object.entries(forms)) {
  Deno.test(`later writes to streams keep the entries of another datacenter: ${name}`, async () => {
    await using cluster = await SimCluster.start([...racks(2, 2), ...racks(1, 1, "dc2")], { delayMs: 1 });
    await cluster.clock.run(3000);
    const clients = [await cluster.connect(0), await cluster.connect(4), await cluster.connect(2)];
    const cases = [...streamWrites, ...approximateTrims].flatMap((write) =>
      [0, 1].map((side) => ({ write, side, key: `${side} ${write[0]}` }))
    );
    for (const { key } of cases) await clients[0]!.pipeline(commandsFor(key, STREAM));
    // Either datacenter may then add entries.
    await cluster.clock.run(PRODUCER_MS);
    for (const node of [0, 1, 2, 3]) cluster.cut(node, 4);
    for (const { key, side, write: [line] } of cases) {
      await clients[1 - side]!.call("XADD", key, "*", "n", "x");
      await clients[side]!.pipeline(form(commandsFor(key, line)));
    }
    for (const node of [0, 1, 2, 3]) cluster.heal(node, 4);
    await cluster.clock.run(8000);
    for (const { key, write: [, left, pending] } of cases) {
      for (const client of clients) {
        const [entries, owned] = await client.pipeline(commandsFor(key, "XRANGE % - +; XPENDING % g - + 9 c"));
        assertEquals([valuesOf(entries!), owned!.items!.length], [`${left} x`, pending], key);
      }
    }
  });
}
