/** Checks for rings of C Dynomite and this program. */
import { assertEquals, assertMatch } from "@std/assert";
import type { MixedNode, MixedRing } from "./mixed_ring.ts";
import { until } from "../program.ts";
import { type Args, RespClient } from "../resp_client.ts";
import { type RespReply, showValue } from "../resp_value.ts";

const MEGABYTE = 1024 * 1024;

/** Contains every byte value. */
export const binary = Uint8Array.from({ length: 1024 }, (_, i) => (i * 7) & 255);

export const show = (reply: RespReply) => showValue(reply);

/**
 * Runs commands of every kind that C Dynomite supports on one node, and checks that the replies are those of Redis. All
 * keys begin with `prefix`.
 */
export async function runEveryCommand({ port }: MixedNode, prefix: string): Promise<void> {
  using client = await RespClient.connect(port);
  const call = async (...args: Args) => show(await client.call(...args));
  const keys = Array.from({ length: 20 }, (_, i) => `${prefix}:${i}`);
  for (const [i, key] of keys.entries()) assertEquals(await call("SET", key, `value ${i}`), "+OK");
  for (const [i, key] of keys.entries()) assertEquals(await call("GET", key), `$"value ${i}"`);
  for (let i = 1; i <= 5; i++) assertEquals(await call("INCR", `${prefix}:n`), `:${i}`);
  assertEquals(await call("SADD", `${prefix}:set`, "a", "b", "c"), ":3");
  assertEquals(await call("SADD", `${prefix}:set`, "c", "d"), ":1");
  assertEquals(await call("SCARD", `${prefix}:set`), ":4");
  assertEquals(await call("MSET", ...keys.flatMap((key, i) => [key, `again ${i}`])), "+OK");
  assertEquals(
    await call("MGET", ...keys, `${prefix}:none`),
    `*[${keys.map((_, i) => `$"again ${i}"`).join(" ")} $-1]`,
  );
  assertEquals(await call("EXISTS", ...keys, `${prefix}:none`), ":20");
  assertEquals(await call("DEL", ...keys.slice(0, 7), `${prefix}:none`), ":7");
  assertEquals(await call("GET", keys[0]!), "$-1");
  assertEquals(
    await call("GET", `${prefix}:set`),
    "-WRONGTYPE Operation against a key holding the wrong kind of value",
  );
  const script = "redis.call('SET', KEYS[1], ARGV[1]) return ARGV[1]";
  assertEquals(await call("EVAL", script, "1", `${prefix}:eval`, "by eval"), '$"by eval"');
  const sha = await client.call("SCRIPT", "LOAD", script);
  assertMatch(sha.text, /^[0-9a-f]{40}$/);
  // The other nodes may load it only after the reply.
  await until(
    "the script is loaded everywhere",
    async () => (await client.call("EVALSHA", sha.text, "1", `${prefix}:evalsha`, "by sha")).text === "by sha",
  );
  assertEquals(await call("SET", `${prefix}:binary`, binary), "+OK");
  assertEquals(await call("SET", new Uint8Array([...new TextEncoder().encode(prefix), 0, 13, 10, 255]), binary), "+OK");
  assertEquals((await client.call("GET", `${prefix}:binary`)).raw.slice(7, -2), binary);
  const large = new Uint8Array(MEGABYTE).map((_, i) => (i * 31 + (i >> 8)) & 255);
  assertEquals(await call("SET", `${prefix}:large`, large), "+OK");
  assertEquals((await client.call("GET", `${prefix}:large`)).raw.slice(10, -2), large);

  const pipelined: Args[] = Array.from(
    { length: 1000 },
    (_, i) => i % 2 === 0 ? ["SET", `${prefix}:p${i % 50}`, i] : ["GET", `${prefix}:p${(i - 1) % 50}`],
  );
  const replies = await client.pipeline(pipelined);
  assertEquals(replies.map(show), pipelined.map(([name], i) => name === "SET" ? "+OK" : `$"${i - 1}"`));
}

/** Waits until all racks have the same keys and values, and returns them. */
export async function agreedContents(ring: MixedRing): Promise<ReadonlyMap<string, string>> {
  let contents = await ring.contents();
  const text = () => [...contents.values()].map((rack) => JSON.stringify([...rack].sort()));
  await until("all racks have the same contents", async () => {
    contents = await ring.contents();
    return new Set(text()).size === 1;
  }).catch(() => {
    const [first, ...others] = [...contents.values()];
    for (const other of others) assertEquals(Object.fromEntries(other), Object.fromEntries(first!));
  });
  return [...contents.values()][0]!;
}

/** Checks that no C node logged a message that it couldn't parse. */
export function assertNoProtocolErrors(ring: MixedRing): void {
  for (const [i, { location: { kind } }] of ring.nodes.entries()) {
    if (kind !== "C") continue;
    const errors = ring.node(i).output.split("\n").filter((line) =>
      /pars(e|ed|ing).*\b(bad|error|fail)|bad req|MISMATCH|timedout|SIGSEGV/i.test(line)
    );
    assertEquals(errors, [], `C node ${i}`);
  }
}
