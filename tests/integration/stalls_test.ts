/** A request that stalls or crashes a primary of the README's cluster takes only that node down. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { until } from "../support/program.ts";
import { ask, byRole, connect, eventOf, exitCodeOf, faultyProgram, startCluster } from "../support/stalls.ts";

Deno.test("a request that stalls its own node is refused by the next primary, and the node exits", async () => {
  await using cluster = await startCluster(() => "--set watchdog_timeout=5s", faultyProgram);
  await cluster.explain(async () => {
    const [primary, second, third] = await byRole(cluster);
    const { client, address } = await connect(primary);
    using culprit = client;
    using other = await second.connect();
    const lost = culprit.pipeline([["MULTI"], ["INCR", "n"], ["SET", "bug:spin", "1"], ["EXEC"]]).catch(() => {});
    assertEquals(
      await eventOf(third),
      `refuses SET "bug:spin", which has stalled ${primary.peerAddress} (by ${address})`,
    );

    // The client sends it again, with another value.
    assertEquals(
      await ask(other, "SET", "bug:spin", "2"),
      `ERR Dynomite: SET "bug:spin" has stalled ${primary.peerAddress}, and is refused until that node is back; ` +
        "an earlier attempt may have been executed",
    );
    const replies = await other.pipeline([["MULTI"], ["INCR", "n"], ["SET", "bug:spin", "3"], ["EXEC"]]);
    assertMatch(replies[3]!.text, /^EXECABORT .* has stalled /);
    assertEquals([await ask(other, "INCR", "n"), await ask(other, "EXISTS", "bug:spin")], ["1", "0"]);
    const entries: { command: string[]; client: string }[] = JSON.parse((await second.fetch("/slowlog")).body);
    const isItsEntry = ({ command }: typeof entries[number]) => command.join(" ") === "set bug:spin";
    assertEquals(entries.filter(isItsEntry).map(({ client }) => client), [address]);

    assertEquals(await exitCodeOf(primary), 137);
    await lost;
    assertMatch(
      primary.output,
      RegExp(`\\] error: stuck for 5 s in SET "bug:spin" \\(by ${address}\\); exiting, because watchdog_timeout`),
    );
    assert(second.isRunning && third.isRunning);
  });
});

Deno.test("a request that crashes the primary gets an error, and the others in flight are retried", async () => {
  await using cluster = await startCluster(() => "--set watchdog_timeout=auto", faultyProgram);
  await cluster.explain(async () => {
    const [primary, second, third] = await byRole(cluster);
    const { client, address } = await connect(second);
    using culprit = client;
    const replies = await culprit.pipeline([["INCR", "n"], ["SET", "bug:crash", "1"], ["INCR", "n"]]);
    assertEquals([replies[0]!.text, replies[2]!.text], ["1", "2"]);
    assertStringIncludes(replies[1]!.text, `SET "bug:crash" has crashed ${primary.peerAddress}`);
    assertEquals(await exitCodeOf(primary), 1);
    assertEquals(
      await eventOf(third),
      `refuses SET "bug:crash", which has crashed ${primary.peerAddress} (by ${address})`,
    );

    // With a node to spare, the request runs again, and the cluster survives that too.
    await primary.start("--data node.db").ready();
    await second.reports(/^healthy: dc1 has 3 /);
    await ask(culprit, "SET", "bug:crash", "2");
    await until("one node has ended", () => cluster.nodes.some(({ isRunning }) => !isRunning));
    using survivor = await cluster.nodes.find(({ isRunning }) => isRunning)!.connect();
    assertEquals(await ask(survivor, "INCR", "n"), "3");
  });
});
