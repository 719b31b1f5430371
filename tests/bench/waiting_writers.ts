/** Clients that wait for a replica behind their writes, which `redis-benchmark` can't. */
import { encode, LF } from "../../core/lib/bytes.ts";
import { sleep } from "../../core/system/clock.ts";
import { RespClient } from "../support/resp_client.ts";
import type { Load, Measured, Values } from "./redis_benchmark.ts";

/** The number of lines in the reply to each. */
const REPLY_LINES = { "WAIT 1 0": 1, "WAITAOF 1 1 0": 3 } as const;
export type WaitCommand = keyof typeof REPLY_LINES;
const KEY_DIGITS = 12;

/** Each client sends `depth` times SET and then `wait`, at a time. */
export async function setAndWait(
  port: number,
  { clients, depth }: Load,
  requests: number,
  { bytes, keys }: Values,
  wait: WaitCommand = "WAIT 1 0",
): Promise<Measured> {
  const head = `*3\r\n$3\r\nSET\r\n$${4 + KEY_DIGITS}\r\nkey:`;
  const set = `${head}${"0".repeat(KEY_DIGITS)}\r\n$${bytes}\r\n${"x".repeat(bytes)}\r\n`;
  const times: number[] = [];
  let left = requests;
  const run = async () => {
    using connection = await Deno.connect({ hostname: "127.0.0.1", port });
    connection.setNoDelay(true);
    // If WAITAOF shares a pipeline with its writes, replicas answer before their fsync, and next only after a second.
    const isApart = wait === "WAITAOF 1 1 0";
    const [pipeline, waiting] = [encode(set.repeat(depth) + (isApart ? "" : `${wait}\r\n`)), encode(`${wait}\r\n`)];
    const replies = new Uint8Array(1024);
    const call = async (bytes: Uint8Array, replyLines: number) => {
      for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
      for (let lines = 0; lines < replyLines;) {
        const count = await connection.read(replies);
        if (count === null) throw new Error("Redis has closed the connection");
        for (let i = 0; i < count; i++) if (replies[i] === LF) lines++;
      }
    };
    while (left > 0) {
      left -= depth;
      for (let i = 0; i < depth; i++) {
        const digits = String(Math.floor(Math.random() * keys)).padStart(KEY_DIGITS, "0");
        for (let j = 0; j < KEY_DIGITS; j++) pipeline[i * set.length + head.length + j] = digits.charCodeAt(j);
      }
      const sentAt = performance.now();
      await call(pipeline, depth + (isApart ? 0 : REPLY_LINES[wait]));
      if (isApart) await call(waiting, REPLY_LINES[wait]);
      times.push(performance.now() - sentAt);
    }
  };
  const startedAt = performance.now();
  let isDone = false;
  // Redis can sleep for up to a second while all its clients are in WAITAOF.
  const waking = wait === "WAITAOF 1 1 0" && pingUntil(port, () => isDone);
  await Promise.all(Array.from({ length: clients }, run)).finally(() => isDone = true);
  const seconds = (performance.now() - startedAt) / 1000;
  await waking;
  times.sort((a, b) => a - b);
  const at = (share: number) => times[Math.floor(share * times.length)]!;
  return { requestsPerSecond: times.length * depth / seconds, p50Ms: at(0.5), p99Ms: at(0.99) };
}

async function pingUntil(port: number, isDone: () => boolean): Promise<void> {
  using client = await RespClient.connect(port);
  for (; !isDone(); await sleep(1)) await client.call("PING");
}
