/**
 * The executable in a container with little memory: it derives its limits from the container's, and never exceeds them.
 */
import { assert, assertEquals } from "@std/assert";
import { cgroupProblem, MemoryCgroup } from "../support/memory_cgroup.ts";
import { freePort, Program, until } from "../support/program.ts";
import { encodeCommand, joined, RespClient } from "../support/resp_client.ts";

const MB = 1024 ** 2;
const binary = Deno.env.get("DYNOMITE_BIN");
const reason = binary === undefined ? "DYNOMITE_BIN is not set" : cgroupProblem;

function testInMemory(name: string, fn: () => Promise<void>): void {
  Deno.test({
    name: `${name}${reason === undefined ? "" : ` (skipped: ${reason})`}`,
    ignore: reason !== undefined,
    fn,
  });
}

interface Running extends AsyncDisposable {
  readonly port: number;
  readonly cgroup: MemoryCgroup;
  readonly program: Program;
}

/** Starts a node that keeps its data in a file, so that its memory holds only buffers. */
async function startWithLimit(limitBytes: number): Promise<Running> {
  const cgroup = await MemoryCgroup.make(limitBytes);
  const folder = await Deno.makeTempDir({ prefix: "dynomite_memory_" });
  const port = freePort();
  await Deno.writeTextFile(
    `${folder}/node.yml`,
    `dyn_o_mite:\n  listen: 127.0.0.1:${port}\n  stats_listen: 127.0.0.1:${freePort()}\n` +
      "  servers: [embedded:node.db]\n",
  );
  // The executable needs no variables.
  const env = { PATH: Deno.env.get("PATH")! };
  const program = await Program.start(["-c", "node.yml"], folder, cgroup.prefix, { program: [binary!], env });
  return {
    port,
    cgroup,
    program,
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]();
      await cgroup[Symbol.asyncDispose]();
      await Deno.remove(folder, { recursive: true });
    },
  };
}

async function budgetOf(port: number): Promise<number> {
  using client = await RespClient.connect(port);
  const info = (await client.call("INFO", "memory")).text;
  return Number(/^buffer_budget:(\d+)/m.exec(info)?.[1]);
}

testInMemory("the heap is limited to half of the container's memory, buffers to a quarter", async () => {
  for (const [limitBytes, min, max] of [[512 * MB, 128 * MB, 136 * MB], [768 * MB, 188 * MB, 204 * MB]] as const) {
    await using node = await startWithLimit(limitBytes);
    const budget = await budgetOf(node.port);
    assert(budget >= min && budget <= max, `${budget / MB} MB of ${limitBytes / MB}`);
  }
});

testInMemory("clients that request 6 GB and read nothing don't exhaust the container's memory", async () => {
  const limitBytes = 512 * MB;
  await using node = await startWithLimit(limitBytes);
  const value = new Uint8Array(8 * MB).fill(120);
  {
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("SET", "large", value)).text, "OK");
  }
  const slow: RespClient[] = [];
  try {
    const requests = joined(Array.from({ length: 20 }, () => encodeCommand(["GET", "large"])).flat());
    for (let i = 0; i < 40; i++) {
      const client = await RespClient.connect(node.port);
      slow.push(client);
      await client.send(requests);
    }
    await until("replies fill the buffers", async () => await node.cgroup.peakBytes() > 200 * MB, 60_000);
  } finally {
    for (const client of slow) client.close();
  }
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("SET", "small", "kept")).text, "OK");
  assertEquals((await client.call("GET", "small")).text, "kept");
  console.log(`peak ${Math.round(await node.cgroup.peakBytes() / MB)} MB of ${limitBytes / MB}`);
  node.program.kill("SIGTERM");
  assertEquals((await node.program.ended()).code, 0);
});

testInMemory("a full cache stays in its container while its values grow and a few old ones stay", async () => {
  await using node = await startWithLimit(768 * MB);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("CONFIG", "SET", "maxmemory-policy", "volatile-lru")).text, "OK");
  for (const size of [2000, 2400, 2900, 3500, 4200, 100_000, 5000]) {
    const value = new Uint8Array(size);
    for (let i = 0; i * size < 168 * MB; i += 200) {
      const set = (j: number) => ["SET", `${size}:${i + j}`, value, ...j % 20 === 0 ? [] : ["EX", "9999"]];
      const replies = await client.pipeline(Array.from({ length: 200 }, (_, j) => set(j)));
      assert(replies.every(({ text }) => text === "OK"));
    }
  }
  const gaps = async () => Number(/allocator_frag_bytes:(\d+)/.exec((await client.call("INFO", "memory")).text)![1]);
  await until("the gaps are within the manual's figure", async () => await gaps() <= 21 * MB);
});
