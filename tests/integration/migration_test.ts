/**
 * Replaces the nodes of a C Dynomite ring one by one while a client writes, with the commands in docs/operate/from-c-dynomite.md.
 * Needs `DYNOMITE_C=/path/to/dynomite` (tested with commit 2046b05).
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { c, type MixedNode, type MixedRing, RECONNECT_MS, startMixedRing } from "../support/cluster/mixed_ring.ts";
import { checkExamples, numberMap } from "../support/documented_commands.ts";
import { documents, examplesOf, sectionsOf } from "../support/documents.ts";
import { until } from "../support/program.ts";
import { testWithOriginal } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const steps = sectionsOf(documents["docs/operate/from-c-dynomite.md"]!)
  .filter(({ heading }) => heading === "Replace the nodes one by one")
  .flatMap(({ blocks }) => examplesOf(blocks));

const COUNTERS = Array.from({ length: 8 }, (_, i) => `counter${i}`);

/** Increments the counters through one node after the other, and counts the acknowledged writes. */
class Writer {
  rounds = 0;
  #running: { isStopped: boolean; done?: Promise<void> } = { isStopped: true };

  async moveTo({ port }: MixedNode): Promise<void> {
    await this.stop();
    const client = await RespClient.connect(port);
    const running: { isStopped: boolean; done?: Promise<void> } = this.#running = { isStopped: false };
    running.done = this.#run(client, running).finally(() => client.close());
    // `stop` reports a failure.
    running.done.catch(() => {});
    await this.goOn();
  }
  async #run(client: RespClient, running: { readonly isStopped: boolean }): Promise<void> {
    for (; !running.isStopped; this.rounds++) {
      const replies = await client.pipeline(COUNTERS.map((key) => ["INCR", key]));
      assertEquals(replies.map(({ text }) => text), COUNTERS.map(() => String(this.rounds + 1)));
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  }
  async goOn(): Promise<void> {
    const { rounds } = this;
    await Promise.race([this.#running.done, until("the client has written more", () => this.rounds > rounds + 20)]);
  }
  async stop(): Promise<void> {
    this.#running.isStopped = true;
    await this.#running.done;
  }
  [Symbol.asyncDispose] = this.stop;
}

async function assertCounts(ring: MixedRing, { rounds }: Writer): Promise<void> {
  const expected = COUNTERS.map(() => String(rounds));
  for (const { name, engine } of ring.nodes) {
    using client = await RespClient.connect(engine.port);
    const read = async () => (await client.call("MGET", ...COUNTERS)).items!.map(({ text }) => text);
    await until(`${name} has all writes`, async () => (await read()).join() === expected.join())
      .catch(async () => assertEquals(await read(), expected, name));
  }
}
async function ask({ statsPort }: MixedNode, path: string, method = "GET"): Promise<string> {
  return await (await fetch(`http://127.0.0.1:${statsPort}${path}`, { method })).text();
}
const hasPrimaries = async (node: MixedNode) => JSON.parse(await ask(node, "/topology")).placements !== null;

testWithOriginal(
  ["redis-server"],
  "replacing a C Dynomite ring node by node, and switching to ordered replication, loses and repeats no write",
  async () => {
    assertEquals(steps.length, 3);
    await using ring = await startMixedRing([c("dc1", "rack1"), c("dc1", "rack2"), c("dc1", "rack3")]);
    await using writer = new Writer();
    for (const [i, replaced] of ring.nodes.entries()) {
      await writer.moveTo(ring.node(i === 0 ? 1 : 0));
      await replaced.crash();
      replaced.kind = "Deno";
      await replaced.start("-c node.yml --set start_state=standby").process.serving();
      await writer.moveTo(replaced);
      for (const { command, output } of steps) {
        const example = { command: command.replace("10.0.0.2:22222", `127.0.0.1:${replaced.statsPort}`), output };
        await checkExamples([example], numberMap([]), ".");
      }
      await writer.goOn();
      await writer.stop();
      await assertCounts(ring, writer);
      await ring.connected();
    }

    await writer.moveTo(ring.node(0));
    assert(!await hasPrimaries(ring.node(0)));
    assertStringIncludes(await ask(ring.node(0), "/topology"), "Set replication: ordered");
    const fileOfC = await Deno.readTextFile(`${ring.node(2).disk}/node.yml`);
    for (const node of ring.nodes) {
      await Deno.writeTextFile(`${node.disk}/node.yml`, "  replication: ordered\n", { append: true });
      assertStringIncludes(await ask(node, "/reload", "POST"), "changed: replication");
    }
    for (const node of ring.nodes) await until(`${node.name} has primaries`, () => hasPrimaries(node));
    await writer.goOn();
    await writer.stop();
    await assertCounts(ring, writer);

    await Deno.writeTextFile(`${ring.node(2).disk}/node.yml`, fileOfC);
    await ring.replace(2, "C");
    const isRefused = async () =>
      (await ask(ring.node(0), "/topology")).includes("runs C Dynomite, which this cluster");
    await until("the C node is refused", isRefused, RECONNECT_MS);
    await writer.moveTo(ring.node(1));
    assert(await hasPrimaries(ring.node(0)));
  },
);
