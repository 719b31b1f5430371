import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { UrlError } from "../../../../../../core/backup/errors.ts";
import { decode, encode } from "../../../../../../core/lib/bytes.ts";
import { encodeCommands } from "../../../../../../protocols/redis/wire/build_request.ts";
import { parseUrl } from "../../../../../../protocols/redis/wire/client/endpoint.ts";
import { BadResp, ErrorReply, type Reply, RespParser } from "../../../../../../protocols/redis/wire/client/resp.ts";
import { Input } from "../../../../../../protocols/redis/wire/input.ts";

/** Reads `bytes` in parts of `size`. */
async function parse(bytes: Uint8Array, size: number): Promise<Reply[]> {
  let offset = 0;
  const input = new Input({
    read(buffer) {
      const part = bytes.subarray(offset, offset + Math.min(size, buffer.length));
      buffer.set(part);
      offset += part.length;
      return Promise.resolve(part.length || null);
    },
  });
  const parser = new RespParser(input);
  const values: Reply[] = [];
  while (await input.fill()) for (let value; (value = parser.next()) !== undefined;) values.push(value);
  assertEquals(input.position, bytes.length);
  return values;
}

Deno.test("RespParser reads values however they are split", async () => {
  const bytes = encode("+OK\r\n-ERR no\r\n:-12\r\n$-1\r\n*0\r\n*2\r\n*2\r\n$0\r\n\r\n*-1\r\n$2\r\n\r\n\r\n");
  const expected = ["OK", new ErrorReply("ERR no"), -12, null, [], [[encode(""), null], encode("\r\n")]];
  for (const size of [1, 2, 7, 100]) assertEquals(await parse(bytes, size), expected);
});

Deno.test("RespParser's values stay valid when the input needs more room", async () => {
  const commands = [["SET", "é", "a".repeat(700_000)], ["SET", "k", "b".repeat(1_500_000)]];
  const values = await parse(encodeCommands(commands), 100_000) as Uint8Array[][];
  assertEquals(values.map((args) => args.map((arg) => decode(arg))), commands);
});

Deno.test("RespParser refuses other protocols", async () => {
  for (const text of ["HTTP/1.1 400\r\n", "$1\r\nab\r\n", ":1x\r\n", "$99999999999\r\n", "+".repeat(70_000)]) {
    await assertRejects(() => parse(encode(text), 100_000), BadResp, "expected the protocol of Redis");
  }
});

Deno.test("parseUrl() reads logins, databases and sentinels", () => {
  const plain = { usesTls: false, user: undefined, password: undefined };
  assertEquals(parseUrl("redis://cache").endpoints, [{ ...plain, host: "cache", port: 6379 }]);
  assertEquals(parseUrl("redis://secret@cache").endpoints[0]!.password, "secret");
  assertEquals(parseUrl("rediss://me:a%2Fb:@c@[::1]:7000/2"), {
    endpoints: [{ host: "::1", port: 7000, usesTls: true, user: "me", password: "a/b:@c" }],
    master: undefined,
    database: 2,
  });
  assertEquals(parseUrl("redis+sentinel://a,b:1/main"), {
    endpoints: [{ ...plain, host: "a", port: 26379 }, { ...plain, host: "b", port: 1 }],
    master: "main",
    database: undefined,
  });
});

Deno.test("parseUrl() explains an invalid URL without its password", () => {
  for (const rest of ["a:0", "a,b", "a/x", "a?db=1", "a:b"]) {
    const { message } = assertThrows(() => parseUrl(`redis://:secret@${rest}`), UrlError, "expected redis://");
    assertEquals(message.includes("secret"), false);
  }
  for (const url of ["http://a", "redis+sentinel://a", "redis://%@a"]) assertThrows(() => parseUrl(url), UrlError);
});
