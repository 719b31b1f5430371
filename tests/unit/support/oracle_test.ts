import { assertEquals } from "@std/assert";
import { Oracle } from "../../support/oracle/oracle.ts";
import { fromLatin1, parseReply } from "../../support/resp_value.ts";

/** Each line has the commands of a unit, and their replies in RESP, with `/` for a line break. */
function isPossible(...lines: string[]): boolean {
  const exchanges = lines.map((line) => {
    const [commands, replies = []] = line.split(" -> ").map((side) => side.split("; "));
    const frames = replies.map((reply) => fromLatin1(`${reply}/`.replaceAll("/", "\r\n")));
    const unit = commands!.map((command) => command.split(" "));
    return { unit, replies: frames.map((bytes) => parseReply(bytes, 0, bytes.length)!), sentAt: 90, answeredAt: 110 };
  });
  using oracle = new Oracle();
  return oracle.findViolation({ exchanges, expiresAt: 100 }) === undefined;
}

Deno.test("Oracle rejects requests that ran out of order or twice", () => {
  assertEquals(isPossible("DEL k -> :0", "INCR k -> :1", "EXISTS k -> :1"), true);
  assertEquals(isPossible("DEL k -> :1", "INCR k -> :1", "EXISTS k -> :0"), false);
  assertEquals(isPossible("INCR k -> :1", "INCR k -> :3"), false);
});

Deno.test("Oracle accepts all or nothing of a request without a reply, and nothing of a refused one", () => {
  const results = (first: string) => [0, 1, 2].map((count) => isPossible(first, `EXISTS a b -> :${count}`));
  assertEquals(results("MULTI; SET a 1; SET b 1; EXEC"), [true, false, true]);
  assertEquals(results("MSET a 1 b 1 -> -ERR Dynomite: write timed out"), [true, false, true]);
  assertEquals(results("MSET a 1 b 1 -> -LOADING Dynomite: no primary"), [true, false, false]);
});

Deno.test("Oracle lets a key expire between two requests, but not inside a transaction", () => {
  const set = "SET k 5 PXAT 100 -> +OK";
  assertEquals(isPossible(set, "INCR k -> :6", "INCR k -> :1"), true);
  assertEquals(isPossible(set, "MULTI; INCR k; INCR k; EXEC -> +OK; +QUEUED; +QUEUED; *2/:6/:1"), false);
});
