/**
 * Several clients exchange large values at once. Backpressure delays them, no request fails, and the buffers stay
 * within the limits of core/net/backpressure.ts. The clients write and compare values in chunks, so that they need no
 * memory of their own.
 */
import { assert, assertEquals } from "@std/assert";
import { equalBytes } from "../../core/lib/bytes.ts";
import { pooledSize } from "../../core/net/buffer_pool.ts";
import type { Conf } from "../../conf/options/schema.ts";
import type { RunningNode } from "../../mod.ts";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { resp } from "../support/redis_requests.ts";
import { RespClient } from "../support/resp_client.ts";
import { fromLatin1 } from "../support/resp_value.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

const MEGABYTE = 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
const encode = (text: string) => new TextEncoder().encode(text);

/** A client whose values repeat a chunk that depends on `seed`. */
class LargeValueClient {
  readonly #connection: Deno.Conn;
  readonly #chunk: Uint8Array<ArrayBuffer>;
  readonly #buffer = new Uint8Array(CHUNK_BYTES);

  private constructor(connection: Deno.Conn, seed: number) {
    this.#connection = connection;
    this.#chunk = Uint8Array.from({ length: CHUNK_BYTES }, (_, i) => (i * 31 + (i >> 8) + seed) & 255);
  }
  static async connect(port: number, seed: number): Promise<LargeValueClient> {
    return new LargeValueClient(await Deno.connect({ hostname: "127.0.0.1", port }), seed);
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let sent = 0; sent < bytes.length;) sent += await this.#connection.write(bytes.subarray(sent));
  }
  /** Sends a SET without its end. `bytes` is the announced length, `sent` the length that is actually sent. */
  async beginSet(key: string, bytes: number, sent = bytes): Promise<void> {
    await this.write(encode(`*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${bytes}\r\n`));
    for (let left = sent; left > 0; left -= CHUNK_BYTES) await this.write(this.#chunk.subarray(0, left));
  }
  async set(key: string, bytes: number): Promise<string> {
    await this.beginSet(key, bytes);
    await this.write(encode("\r\n"));
    return await this.line();
  }
  async get(key: string, bytes: number): Promise<void> {
    await this.write(encode(`*2\r\n$3\r\nGET\r\n$${key.length}\r\n${key}\r\n`));
    assertEquals(await this.line(), `$${bytes}`);
    for (let offset = 0; offset < bytes;) {
      const from = offset % CHUNK_BYTES;
      const count = await this.#read(Math.min(CHUNK_BYTES - from, bytes - offset));
      assert(
        equalBytes(this.#buffer, 0, count, this.#chunk, from, from + count),
        `different value near byte ${offset}`,
      );
      offset += count;
    }
    assertEquals(await this.line(), "");
  }
  /** Reads a line byte by byte, so that nothing after it is consumed. */
  async line(): Promise<string> {
    let text = "";
    while (!text.endsWith("\r\n")) {
      await this.#read(1);
      text += String.fromCharCode(this.#buffer[0]!);
    }
    return text.slice(0, -2);
  }
  /** True if the server ends the stream without sending more. */
  async ended(): Promise<boolean> {
    return await this.#connection.read(this.#buffer) === null;
  }
  async #read(bytesMax: number): Promise<number> {
    const count = await this.#connection.read(this.#buffer.subarray(0, bytesMax));
    if (count === null) throw new Error("the connection ended");
    return count;
  }
  [Symbol.dispose](): void {
    this.#connection.close();
  }
}

/** Returns the peak size of the node's buffers during `work`. */
async function peakDuring(
  { node }: RunningNode,
  work: Promise<unknown>,
): Promise<{ requests: number; replies: number }> {
  const { requests, replies } = node.parts.backpressure;
  const peak = { requests: 0, replies: 0 };
  let ended = false;
  const done = work.finally(() => ended = true);
  while (!ended) {
    peak.requests = Math.max(peak.requests, requests.usedBytes);
    peak.replies = Math.max(peak.replies, replies.usedBytes);
    await new Promise((resolve) => setTimeout(resolve));
  }
  await done;
  return peak;
}

/**
 * Requests and replies may each use half of the budget, plus the values that can't wait: the one being read, and one on
 * each engine link (RESP2 and RESP3).
 */
function limitOf(bufferBudgetBytes: number, valueBytes: number): number {
  return bufferBudgetBytes / 2 + 3 * pooledSize(valueBytes + 1024);
}

/** All clients set their values at once, then get them at once. */
async function exchange(running: RunningNode, port: number, clients: number, valueBytes: number) {
  const all = await Promise.all(Array.from({ length: clients }, (_, i) => LargeValueClient.connect(port, i)));
  const limit = limitOf(running.node.parts.backpressure.limitBytes, valueBytes);
  try {
    const sets = Promise.all(all.map((client, i) => client.set(`value${i}`, valueBytes)));
    const setPeak = await peakDuring(running, sets);
    assertEquals(await sets, all.map(() => "+OK"));
    const getPeak = await peakDuring(running, Promise.all(all.map((client, i) => client.get(`value${i}`, valueBytes))));
    for (const [buffers, used] of [...Object.entries(setPeak), ...Object.entries(getPeak)]) {
      assert(used <= limit, `${buffers} used ${used} bytes, expected at most ${limit}`);
    }
    assert(setPeak.requests >= valueBytes && getPeak.replies >= valueBytes, "the peak was not measured");
  } finally {
    for (const client of all) client[Symbol.dispose]();
  }
  const { backpressure } = running.node.parts;
  await until("all buffers are released", () => backpressure.usedBytes === 0);
  assertEquals([running.node.metrics.stats.client_err, backpressure.evictions], [0, 0]);
}

const smallBudget: Partial<Conf> = { bufferBudgetBytes: 64 * MEGABYTE, maxRequestBytes: 16 * MEGABYTE };

testWith(
  ["redis-server"],
  "8 clients exchange 16 MB values at once with a buffer budget of 64 MB, in front of Redis",
  async () => {
    await using engine = await startRedis();
    await using node = await startEngineNode(engine, smallBudget);
    await exchange(node.running, node.port, 8, 16 * MEGABYTE);
    assert(
      node.running.node.parts.backpressure.requests.waits > 0,
      "no client had to wait, so the budget was not tested",
    );
  },
);

Deno.test("8 clients exchange 16 MB values at once with a buffer budget of 64 MB, on the embedded engine", async () => {
  await using node = await startEmbeddedNode(smallBudget);
  await exchange(node.running, node.port, 8, 16 * MEGABYTE);
});

testWith(["redis-server"], "a value of the default max_request_bytes, 64 MB, is accepted", async () => {
  await using engine = await startRedis();
  await using node = await startEngineNode(engine);
  await exchange(node.running, node.port, 1, 64 * MEGABYTE);
});

testWith(["redis-server"], "a value of 100 MB is accepted with max_request_bytes: 512mb", async () => {
  await using engine = await startRedis();
  const settings: Partial<Conf> = { bufferBudgetBytes: 1024 * MEGABYTE, maxRequestBytes: 512 * MEGABYTE };
  await using node = await startEngineNode(engine, settings);
  await exchange(node.running, node.port, 1, 100 * MEGABYTE);
});

for (const kind of ["in front of Redis", "on the embedded engine"]) {
  const hasRedis = kind === "in front of Redis";
  const needs = hasRedis ? ["redis-server"] : [];
  testWith(
    needs,
    `a value above max_request_bytes is refused while it is being sent, without affecting other clients, ${kind}`,
    async () => {
      await using engine = hasRedis ? await startRedis() : undefined;
      await using node = await (engine === undefined ? startEmbeddedNode() : startEngineNode(engine));
      using other = await RespClient.connect(node.port);
      using client = await LargeValueClient.connect(node.port, 1);
      const limit = 64 * MEGABYTE;
      // Clients that write before they read keep sending. They still get the error, then the end of the stream.
      await client.beginSet("k", limit + 1, 8 * MEGABYTE);
      const refusal = `-ERR Protocol error: invalid bulk length: expected at most ${limit} bytes (max_request_bytes)`;
      assertEquals(await client.line(), refusal);
      assert(await client.ended());
      assertEquals((await other.pipeline([["SET", "k", "v"], ["GET", "k"]])).map(({ text }) => text), ["OK", "v"]);
      assertEquals(node.running.node.parts.backpressure.usedBytes, 0);
    },
  );
}

Deno.test("embedded engine refuses a reply that is larger than the buffer budget", async () => {
  await using node = await startEmbeddedNode(smallBudget);
  using client = await LargeValueClient.connect(node.port, 1);
  assertEquals(await client.set("k", 16 * MEGABYTE), "+OK");
  await client.write(fromLatin1(resp("MGET", ...new Array<string>(100_000).fill("k")) + resp("SET", "other", "1")));
  const problem = `The reply is larger than ${64 * MEGABYTE} bytes, the limit set by buffer_budget`;
  assertEquals(await client.line(), `-ERR Storage: ${problem}`);
  assertEquals(await client.line(), "+OK");
  await client.get("k", 16 * MEGABYTE);
});
