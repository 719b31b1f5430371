import { assert, assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { Scope } from "../../../../../core/pipeline/request.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { scanCodec } from "../../../../../protocols/redis/protocol/scan.ts";
import { ServerCursors } from "../../../../../protocols/redis/server/server_cursors.ts";
import { redisRequest } from "../../../../support/redis_request.ts";

/** The server replies with the cursor `next`. Returns the one that it got, and the one that the client gets. */
function call(cursors: ServerCursors, line: string, next: bigint, scope: Scope = Scope.Ring): [bigint, bigint] {
  let returned = "";
  const [request, sink] = cursors.adapt(Object.assign(redisRequest(...line.split(" ")), { scope }), {
    onReply: (_, reply) => (returned = decode(reply.copyBytes()).split("\r\n")[2]!) !== "",
    onFailure() {},
  });
  sink.onReply(0, Reply.of(encode(`*2\r\n$${String(next).length}\r\n${next}\r\n*0\r\n`)));
  return [scanCodec.readCursor(request)!, BigInt(returned)];
}

Deno.test("ServerCursors.adapt() gives a server only the cursors of its own process", () => {
  // A coordinator writes a leading zero.
  for (const command of ["SCAN ", "SCAN 0", "SSCAN k "]) {
    for (const own of [1n, 2n ** 30n - 1n, 2n ** 30n, 2n ** 64n - 1n]) {
      const [cursors, other] = [new ServerCursors(new SeededRandom(1)), new ServerCursors(new SeededRandom(2))];
      const [, cursor] = call(cursors, `${command}0`, own);
      assert(cursor < 2n ** 31n);
      for (let i = 0; i < 2; i++) assertEquals(call(cursors, `${command}${cursor}`, 0n), [own, 0n]);
      assertEquals(call(cursors, `${command}5`, 0n)[0], 0n);
      assertEquals(call(cursors, `SSCAN other ${cursor}`, 0n)[0], 0n);
      cursors.renew();
      for (const process of [cursors, other]) {
        call(process, `${command}0`, own);
        assertEquals(call(process, `${command}${cursor}`, 0n)[0], 0n);
      }
    }
  }
});

Deno.test("ServerCursors.adapt() keeps a slow scan's cursor during fast scans, but not among many abandoned ones", () => {
  for (const isAbandoned of [false, true]) {
    const cursors = new ServerCursors(new SeededRandom(1));
    const [, slow] = call(cursors, "SCAN 00", 1n);
    for (let own = 1n, cursor = 0n; own < 5000n; own++) {
      [, cursor] = call(cursors, `SCAN 0${isAbandoned ? 0 : cursor}`, own);
    }
    assertEquals(call(cursors, `SCAN 0${slow}`, 0n)[0], isAbandoned ? 0n : 1n);
  }
});

Deno.test("ServerCursors.adapt() returns cursors with which a script skips no bucket, in a table of any size", () => {
  const random = new SeededRandom(1);
  const cursors = new ServerCursors(random);
  for (let i = 0; i < 1000; i++) {
    const bits = 2 + i % 27;
    const orderOf = (cursor: bigint) =>
      parseInt([...cursor.toString(2).padStart(bits, "0").slice(-bits)].reverse().join(""), 2);
    const own = BigInt(1 + random.below(2 ** bits - 1));
    const repeated = orderOf(own) - orderOf(call(cursors, "SSCAN k 0", own)[1]);
    assert(repeated >= 0 && repeated <= Math.ceil(2 ** bits / 256), `${own} of ${bits} bits`);
  }
});

Deno.test("ServerCursors.adapt() returns no cursor that an embedded peer would accept", () => {
  const cursors = Object.assign(new ServerCursors(new SeededRandom(1)), { hasEmbeddedPeer: () => true });
  const [, cursor] = call(cursors, "SSCAN k 0", 9n);
  assert(cursor >= 2n ** 31n);
  assertEquals(call(cursors, `SSCAN k ${cursor}`, 0n)[0], 9n);
});

Deno.test("ServerCursors.adapt() adds no tag to the SCAN of a C Dynomite node", () => {
  const cursors = new ServerCursors(new SeededRandom(1));
  assertEquals(call(cursors, "SCAN 5", 9n, Scope.Node), [5n, 9n]);
  assertEquals(call(cursors, "SCAN 00", 9n, Scope.Node)[1] % 16384n, 8192n);
});
