import { assertEquals } from "@std/assert";
import { Commands, EXCLUDED, namesKeys } from "../../../../../protocols/redis/oracle/commands.ts";
import { Choose } from "../../../../../protocols/redis/oracle/generators/choose.ts";
import { findViolation } from "../../../../../protocols/redis/oracle/oracle.ts";
import { EngineReference } from "../../../../../protocols/redis/oracle/reference.ts";
import { Requests } from "../../../../../protocols/redis/oracle/requests.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { fromLatin1, parseReply } from "../../../../support/resp_value.ts";

/** Each line has the commands of a unit, and their replies in RESP, with `/` for a line break. */
async function isPossible(...lines: string[]): Promise<boolean> {
  const exchanges = lines.map((line) => {
    const [commands, replies = []] = line.split(" -> ").map((side) => side.split("; "));
    const frames = replies.map((reply) => fromLatin1(`${reply}/`.replaceAll("/", "\r\n")));
    const unit = commands!.map((command) => command.split(" "));
    return { unit, replies: frames.map((bytes) => parseReply(bytes, 0, bytes.length)!), sentAt: 90, answeredAt: 110 };
  });
  using reference = new EngineReference(new Commands());
  const refused = new Set(exchanges.map(({ unit }) => unit).filter((unit) => unit.flat().includes("UNKNOWN")));
  return await findViolation({ exchanges, expiresAt: 100, refused }, reference) === undefined;
}

Deno.test("findViolation() rejects requests that ran out of order or twice", async () => {
  assertEquals(await isPossible("DEL k -> :0", "INCR k -> :1", "EXISTS k -> :1"), true);
  assertEquals(await isPossible("DEL k -> :1", "INCR k -> :1", "EXISTS k -> :0"), false);
  assertEquals(await isPossible("INCR k -> :1", "INCR k -> :3"), false);
});

Deno.test("findViolation() accepts all or nothing of a request without a reply, and nothing of a refused one", async () => {
  const results = (first: string) =>
    Promise.all([0, 1, 2].map((count) => isPossible(first, `EXISTS a b -> :${count}`)));
  assertEquals(await results("MULTI; SET a 1; SET b 1; EXEC"), [true, false, true]);
  assertEquals(await results("MSET a 1 b 1 -> -ERR Dynomite: write timed out"), [true, false, true]);
  assertEquals(await results("MSET a 1 b 1 -> -LOADING Dynomite: no primary"), [true, false, false]);
  assertEquals(await results("MSET a 1 b 1 -> -OOM no memory"), [true, false, false]);
  const queued = "MULTI; SET a 1; SET b 1; EXEC -> +OK; +QUEUED; +QUEUED";
  assertEquals(await results(`${queued}; -EXECABORT Transaction discarded because of: OOM no memory`), [
    true,
    false,
    false,
  ]);
  assertEquals(await results(`${queued}; *2/+OK/-OOM no memory`), [false, false, false]);
});

Deno.test("findViolation() lets a key expire between two requests, but not inside a transaction", async () => {
  const set = "SET k 5 PXAT 100 -> +OK";
  assertEquals(await isPossible(set, "INCR k -> :6", "INCR k -> :1"), true);
  assertEquals(await isPossible(set, "MULTI; INCR k; INCR k; EXEC -> +OK; +QUEUED; +QUEUED; *2/:6/:1"), false);
});

Deno.test("Requests draws each command of the table that names keys, unless it is excluded with a reason", () => {
  const [commands, choose] = [new Commands(), new Choose(new SeededRandom(1))];
  const mix = { commands, hasScripts: true, isAtomic: false, bytesMax: 1000, hasExpiry: false };
  const missing = new Set(
    commands.protocol.table.byName.values().filter(namesKeys).map(({ name }) => name.replace(/\..*/, ".*")),
  );
  for (let i = 0; i < 5_000; i++) {
    for (const args of new Requests("a", choose, mix, false).pipeline().flat()) {
      missing.delete(commands.parse(args).command.name);
    }
  }
  assertEquals([...missing].sort(), Object.keys(EXCLUDED).sort());
});

Deno.test("findViolation() follows SELECT, unless it fails", async () => {
  const write = ["SELECT 1 -> +OK", "SELECT 99 -> -ERR DB index is out of range", "INCR k -> :1"];
  assertEquals(await isPossible(...write, "SELECT 1 -> +OK", "EXISTS k -> :1"), true);
  assertEquals(await isPossible(...write, "SELECT 0 -> +OK", "EXISTS k -> :1"), false);
});

Deno.test("findViolation() expects an error for a refused unit, and no effect", async () => {
  const queued = "MULTI; INCR k; UNKNOWN; EXEC -> +OK; +QUEUED; -ERR unknown";
  assertEquals(await isPossible(`${queued}; -EXECABORT discarded`, "EXISTS k -> :0"), true);
  assertEquals(await isPossible(`${queued}; -EXECABORT discarded`, "EXISTS k -> :1"), false);
  assertEquals(await isPossible(`${queued}; *0`, "EXISTS k -> :0"), false);
});
