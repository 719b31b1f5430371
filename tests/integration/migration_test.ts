/**
 * Replaces the nodes of a C Dynomite ring one by one while a client writes, with the commands in docs/operate/from-c-dynomite.md.
 * Needs `DYNOMITE_C=/path/to/dynomite` (tested with commit 2046b05).
 */
import { assert, assertEquals } from "@std/assert";
import { c, type MixedNode, startMixedRing } from "../support/cluster/mixed_ring.ts";
import { checkExamples, numberMap } from "../support/documented_commands.ts";
import { documents, examplesOf, sectionsOf } from "../support/documents.ts";
import { until } from "../support/program.ts";
import { testWithOriginal } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const steps = sectionsOf(documents["docs/operate/from-c-dynomite.md"]!)
  .filter(({ heading }) => heading === "Replace the nodes one by one")
  .flatMap(({ blocks }) => examplesOf(blocks));

/** Replaces the addresses of the document: 10.0.0.2 is `replaced`, 10.0.0.1 is `other`. */
function withAddresses(command: string, replaced: MixedNode, other: MixedNode): string {
  return command
    .replace("10.0.0.2:22222", `127.0.0.1:${replaced.statsPort}`)
    .replace("-h 10.0.0.2 -p 6379", `-h 127.0.0.1 -p ${replaced.engine.port}`)
    .replace("-h 10.0.0.1 -p 6379", `-h 127.0.0.1 -p ${other.engine.port}`)
    .replace("replicaof 10.0.0.1 6379", `replicaof 127.0.0.1 ${other.engine.port}`);
}

/** Writes to one node until it is stopped, and records the acknowledged writes. */
class Writer {
  readonly acknowledged = new Map<string, string>();
  readonly #client: RespClient;
  readonly #prefix: string;
  readonly #done: Promise<void>;
  #stopped = false;

  private constructor(client: RespClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
    this.#done = this.#run();
  }
  static async start({ port }: MixedNode, prefix: string): Promise<Writer> {
    return new Writer(await RespClient.connect(port), prefix);
  }

  async #run(): Promise<void> {
    for (let value = 0; !this.#stopped; value++) {
      const key = `${this.#prefix}:${value % 500}`;
      if ((await this.#client.call("SET", key, value)).text === "OK") this.acknowledged.set(key, String(value));
    }
  }
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
    this.#client.close();
  }
}

testWithOriginal(
  ["redis-server", "redis-cli"],
  "replacing a C Dynomite ring node by node loses no acknowledged write",
  async () => {
    assertEquals(steps.length, 7);
    await using ring = await startMixedRing([c("dc1", "rack1"), c("dc1", "rack2"), c("dc1", "rack3")]);
    const acknowledged = new Map<string, string>();
    for (const [i, replaced] of ring.nodes.entries()) {
      const other = ring.nodes[(i + 1) % 3]!;
      const writer = await Writer.start(other, `round${i}`);
      try {
        await until("the client has written 100 keys", () => writer.acknowledged.size > 100);
        await ring.replace(i, "Deno");
        await ring.connected();
        for (const { command, output } of steps) {
          await checkExamples([{ command: withAddresses(command, replaced, other), output }], numberMap([]), ".");
        }
      } finally {
        await writer.stop();
      }
      for (const [key, value] of writer.acknowledged) acknowledged.set(key, value);
      assert(writer.acknowledged.size > 100);
      // Every rack has all acknowledged writes, including the one whose node was replaced.
      for (const [j, { engine }] of ring.nodes.entries()) {
        using client = await RespClient.connect(engine.port);
        let values: string[] = [];
        await until(`node ${j} has all acknowledged writes`, async () => {
          values = (await client.pipeline([...acknowledged.keys()].map((key) => ["GET", key]))).map(({ text }) => text);
          return [...acknowledged.values()].every((value, at) => value === values[at]);
        }).catch(() => assertEquals(values, [...acknowledged.values()], `node ${j} after round ${i}`));
      }
    }
    for (const { port } of ring.nodes) {
      using client = await RespClient.connect(port);
      assertEquals((await client.call("MGET", ...acknowledged.keys())).items!.map(({ text }) => text), [
        ...acknowledged.values(),
      ]);
    }
    // A node can be replaced by C Dynomite again.
    await ring.replace(0, "C");
    await ring.connected();
    using client = await RespClient.connect(ring.nodes[0]!.port);
    const [key, value] = [...acknowledged][0]!;
    assertEquals((await client.call("GET", key)).text, value);
  },
);
