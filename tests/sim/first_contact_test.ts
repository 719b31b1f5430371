/** A node that has just started can reach a primary before that has connected back, and announced its protocol. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import type { Args } from "../support/resp_client.ts";
import { hostOf, racks, show, SimCluster } from "../support/sim_cluster.ts";
import { keysOf } from "../support/spanning_keys.ts";

/** Requests that change nothing, with the replies that they get unless they run after the write that follows. */
const cases: Readonly<Record<string, (key: string) => readonly [Args[], string[]]>> = {
  "a read-only transaction": (key) => [[["MULTI"], ["SCARD", key], ["EXEC"]], ["OK", "QUEUED", "[0]"]],
  "the DEL of a missing key": (key) => [[["DEL", key]], ["0"]],
};

for (const [name, requestsFor] of Object.entries(cases)) {
  Deno.test(`${name} keeps its place in a pipeline at a node that hasn't heard from the primary`, async () => {
    const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
    await using cluster = await SimCluster.start(racks(3, 2), { conf, splitsOnceIn: 0 });
    await cluster.ready();
    const { a, b } = keysOf(cluster);
    const key = cluster.ownerOf(a) === 0 ? b : a;
    const owners = cluster.nodes.filter((_, i) => i % 2 === 1);
    await cluster.crash(0);
    for (const { host } of owners) host.cut(hostOf(0));
    await cluster.restart(0);

    const client = await cluster.connect(0);
    const [requests, replies] = requestsFor(key);
    client.send([...requests, ["SADD", key, "member"]]);
    await cluster.clock.run(100);
    for (const { host } of owners) host.heal(hostOf(0));
    const healedAt = cluster.clock.now();
    await cluster.clock.until(() => client.arrived.length > requests.length);
    assertEquals(client.arrived.splice(0).map(show), [...replies, "1"]);
    assert(cluster.clock.now() - healedAt < 600, "the requests are sent as soon as the primary connects");
    assertEquals(await client.call("SMEMBERS", key), "[member]");
  });
}
