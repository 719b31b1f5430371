import { assertEquals, assertMatch } from "@std/assert";
import { concatBytes, encode } from "../../../../../core/lib/bytes.ts";
import type { Connection } from "../../../../../core/system/transport.ts";
import { feedOfServer } from "../../../../../protocols/redis/feed/server_changes.ts";
import { FIELD_EXPIRY_VERSION, Type, VALKEY_VERSION, VERSION } from "../../../../../protocols/redis/rdb/payload.ts";
import { type Entry, Opcode } from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";
import { protocol } from "../../../../support/redis_request.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { bytesOf, partOf, payloadOf, queueOf, textOf, valkeyHash } from "./fakes.ts";

/** A connection on which the server sends what the test says. */
class ScriptedServer implements Connection {
  readonly remote = "server";
  readonly local = "node";
  readonly received: string[] = [];
  #unread: Uint8Array;
  #isClosed = false;
  #wake = () => {};

  constructor(...bytes: Uint8Array[]) {
    this.#unread = concatBytes(...bytes);
  }
  send(bytes: Uint8Array): Promise<void> {
    this.#unread = concatBytes(this.#unread, bytes);
    this.#wake();
    return settled();
  }
  async read(into: Uint8Array): Promise<number | null> {
    while (this.#unread.length === 0 && !this.#isClosed) await new Promise<void>((wake) => this.#wake = wake);
    const bytes = this.#unread.subarray(0, into.length);
    into.set(bytes);
    this.#unread = this.#unread.subarray(bytes.length);
    return bytes.length || null;
  }
  write(bytes: Uint8Array): Promise<number> {
    this.received.push(textOf(bytes));
    return Promise.resolve(bytes.length);
  }
  closeWrite = () => Promise.resolve();
  close(): void {
    this.#isClosed = true;
    this.#wake();
  }
}

function syncOf(entries: Entry[] = []): ScriptedServer {
  const file = concatBytes(partOf(entries, VALKEY_VERSION), Uint8Array.of(Opcode.End), new Uint8Array(8));
  return new ScriptedServer(encode(`+OK\r\n+OK\r\n$${file.length}\r\n`), file);
}
/** The node uses the databases 2 and 3 of the server. */
function datastoreOf(clock: SimClock, ...connections: ScriptedServer[]) {
  const connect = () => Promise.resolve(connections.shift()!);
  return feedOfServer({ connect, credentials: { database: 2 }, databases: 2 }, protocol.table, clock);
}
async function follow(entries?: Entry[]) {
  const [clock, server, queue] = [new SimClock(), syncOf(entries), queueOf()];
  const tap = datastoreOf(clock, server).tap(queue);
  await server.send(bytesOf("SELECT 2"));
  const replicate = async (commands: string | Uint8Array) => {
    await server.send(typeof commands === "string" ? bytesOf(commands) : commands);
    return textOf(queue.take()).replace(/EVAL .*? end /gs, "EVAL script ");
  };
  return { clock, server, queue, replicate, [Symbol.asyncDispose]: () => (tap.close(), settled()) };
}

const KEEP = "HSETEX h KEEPTTL FIELDS 1 f 1";
const cases: readonly (readonly [name: string, commands: string, result: string])[] = [
  ["renumbers databases", "SET a 1; SELECT 3; SET b 1", "SELECT 0; SET a 1; SELECT 1; SET b 1"],
  ["drops other databases", "SELECT 1; SET a 1; SELECT 4; SET b 1; FLUSHDB", ""],
  ["drops keepalives", "PING; REPLCONF GETACK *", ""],
  ["passes on functions from any database", "SELECT 9; FUNCTION FLUSH", "SELECT 0; FUNCTION FLUSH"],
  ["keeps a transaction whole", "MULTI; INCR a; INCR b; EXEC; INCR c", "MULTI; SELECT 0; INCR a; INCR b; EXEC; INCR c"],
  ["holds back an open transaction", "MULTI; INCR a", ""],
  ["replaces HSETEX", "HSETEX h FIELDS 2 f 1 pxat 2", "SELECT 0; HSET h f 1 pxat 2"],
  ["needs no script for KEEPTTL while no field can expire", `INCR a; ${KEEP}`, "SELECT 0; INCR a; HSET h f 1"],
  [
    "replaces HSETEX with a time",
    "HSETEX h PXAT 99 FIELDS 2 f 1 g 2",
    "MULTI; SELECT 0; HSET h f 1 g 2; HPEXPIREAT h 99 FIELDS 2 f g; EXEC",
  ],
  [
    "finds a time after the fields",
    "HSETEX h FIELDS 1 f 1 PXAT 99",
    "MULTI; SELECT 0; HSET h f 1; HPEXPIREAT h 99 FIELDS 1 f; EXEC",
  ],
];
for (const [name, commands, result] of cases) {
  Deno.test(`feedOfServer() ${name}`, async () => {
    await using feed = await follow();
    assertEquals([await feed.replicate(commands), feed.queue.problem], [result, undefined]);
  });
}

const restoreOf = (version: number, type?: number) => commandOf("RESTORE", "h", "0", payloadOf(version, type));
for (
  const [name, entries, change, canExpire] of [
    ["a snapshot with such fields", [valkeyHash], "PING", true],
    ["HPEXPIREAT", [], "HPEXPIREAT h 99 FIELDS 1 f", true],
    ["HSETEX with a time", [], "HSETEX h PXAT 99 FIELDS 1 f 1", true],
    ["RESTORE of such fields", [], restoreOf(FIELD_EXPIRY_VERSION, Type.ExpiringHash), true],
    ["RESTORE of a string", [], restoreOf(VERSION), false],
  ] as const
) {
  Deno.test(`feedOfServer() ${canExpire ? "keeps" : "ignores"} the times of fields after ${name}`, async () => {
    await using feed = await follow([...entries]);
    await feed.replicate(change);
    assertEquals(await feed.replicate(KEEP), `SELECT 0; ${canExpire ? "EVAL script 1" : "HSET"} h f 1`);
    assertEquals(await feed.replicate("HSETEX h FIELDS 1 f 1"), "SELECT 0; HSET h f 1");
  });
}

for (const command of ["FLUSHALL", "SWAPDB 2 9"]) {
  Deno.test(`feedOfServer() acknowledges until ${command} in any database ends the feed`, async () => {
    await using feed = await follow();
    await feed.clock.run(200);
    assertEquals(feed.server.received.at(-1), "REPLCONF ACK 0");
    await feed.replicate(`SELECT 9; ${command}`);
    assertMatch(feed.queue.problem!, /emptied or swapped/);
    await feed.replicate("PING");
    assertEquals(feed.clock.timerCount, 0);
  });
}

Deno.test("feedOfServer() asks for a snapshot at once, and for no changes, without a queue", async () => {
  const [server, control] = [syncOf(), new ScriptedServer(bytesOf("sync yes; delay 0"))];
  const { snapshot } = datastoreOf(new SimClock(), server, control).tap();
  await settled();
  assertEquals(server.received.slice(1), ["REPLCONF capa eof rdb-only 1", "SYNC"]);
  assertEquals([snapshot.isDone, control.received.length], [true, 2]);
});
