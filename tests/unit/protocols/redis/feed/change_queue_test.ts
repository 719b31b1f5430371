import { assertEquals } from "@std/assert";
import { decode, decodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { type ChangeQueue, QUEUED_BYTES_MAX } from "../../../../../protocols/redis/feed/change_queue.ts";
import { UNSUPPORTED_TYPE } from "../../../../../protocols/redis/feed/change_writer.ts";
import { LATEST_VERSION, Type, VERSION } from "../../../../../protocols/redis/rdb/payload.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { arraysOf, MB, payloadOf, queueOf, textOf } from "./fakes.ts";

function add(queue: ChangeQueue, commands: string, database = 0): void {
  for (const command of commands.split("; ")) queue.add(database, redisRequest(...command.split(" ")));
}
function take(queue: ChangeQueue): string {
  queue.commit();
  return textOf(queue.take());
}

const cases: readonly (readonly [name: string, commands: string, result: string, isFirst?: boolean])[] = [
  ["passes on a single command", "SET a 1", "SELECT 0; SET a 1"],
  ["makes several commands a transaction", "SET a 1; INCR b", "MULTI; SELECT 0; SET a 1; INCR b; EXEC"],
  ["drops the keys of other nodes", "SET x 1", ""],
  ["finds a key after other arguments", "SET x 1; BITOP NOT a b", "SELECT 0; BITOP NOT a b"],
  ["deletes only its own keys", "DEL x a b", "SELECT 0; DEL a b"],
  ["unlinks only its own keys", "UNLINK a x", "SELECT 0; UNLINK a"],
  ["drops a deletion without own keys", "DEL x", ""],
  ["drops messages", "PUBLISH a 1", ""],
  ["passes on keyless commands at the first node", "FUNCTION FLUSH", "SELECT 0; FUNCTION FLUSH"],
  ["drops keyless commands at the other nodes", "SET a 1; FUNCTION FLUSH", "SELECT 0; SET a 1", false],
];
for (const [name, commands, result, isFirst = true] of cases) {
  Deno.test(`ChangeQueue ${name}`, () => {
    const queue = queueOf({ isFirst, owns: (key) => "ab".includes(decode(key)) });
    add(queue, commands);
    assertEquals([take(queue), queue.take(), queue.problem], [result, undefined, undefined]);
  });
}

Deno.test("ChangeQueue selects the database when it changes, and in each part", () => {
  const queue = queueOf();
  for (const database of [1, 1, 2]) {
    add(queue, "INCR a", database);
    queue.commit();
  }
  assertEquals(take(queue), "SELECT 1; INCR a; INCR a; SELECT 2; INCR a");
  add(queue, "INCR a", 2);
  assertEquals(take(queue), "SELECT 2; INCR a");
});

Deno.test("ChangeQueue holds its last part back while a transaction is open", () => {
  const queue = queueOf();
  add(queue, "INCR a");
  queue.commit();
  add(queue, "INCR b");
  assertEquals([queue.take(), take(queue)], [undefined, "SELECT 0; INCR a; INCR b"]);
});

Deno.test("ChangeQueue ends a part after 256 KB", () => {
  const queue = queueOf();
  for (const command of ["INCR a", `SET b ${"v".repeat(256 * 1024)}`, "INCR c"]) {
    add(queue, command);
    queue.commit();
  }
  assertEquals([arraysOf(queue.take()!).length, take(queue)], [3, "SELECT 0; INCR c"]);
});

for (const command of ["FLUSHALL", "FLUSHDB", "SWAPDB 0 1"]) {
  Deno.test(`ChangeQueue fails for good after ${command}`, () => {
    const queue = queueOf();
    add(queue, `SET a 1; ${command}; SET b 1`);
    queue.fail("a later problem");
    add(queue, "SET c 1");
    assertEquals([queue.problem, take(queue)], ["a database was emptied or swapped", ""]);
  });
}

Deno.test("ChangeQueue fails when its unread changes exceed the limit", () => {
  const [queue, request] = [queueOf(), redisRequest("SET", "a", new Uint8Array(8 * MB))];
  const write = () => (queue.add(0, request), queue.commit());
  write();
  queue.take();
  for (let bytes = 0; bytes < QUEUED_BYTES_MAX; bytes += 8 * MB) write();
  assertEquals(queue.problem, undefined);
  write();
  assertEquals([queue.problem, queue.take()], ["keys change faster than they are read", undefined]);
});

Deno.test("ChangeQueue converts the payload of RESTORE, and fails if the reader lacks its type", () => {
  const queue = queueOf({ isForValkey: true });
  queue.add(0, redisRequest("RESTORE", "a", "0", payloadOf(LATEST_VERSION)));
  assertEquals(take(queue), `SELECT 0; RESTORE a 0 ${decodeLatin1(payloadOf(VERSION))}`);
  queue.add(0, redisRequest("RESTORE", "a", "0", payloadOf(LATEST_VERSION, Type.Array)));
  assertEquals([queue.problem, take(queue)], [UNSUPPORTED_TYPE, ""]);
});
