import { assertEquals } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { CommandKind } from "../../../../../../core/effects/effect.ts";
import { BlockedRequests } from "../../../../../../core/replication/replica/primary/blocked_requests.ts";
import type { Message } from "../../../../../../core/replication/messages/messages.ts";
import { push, remove } from "../../../../../support/log_entries.ts";

/** A request that waits for elements of these lists. */
function request(number: number, ...keys: readonly string[]): Message & { type: "request" } {
  const bytes = encode(`BLPOP ${keys}`);
  const command = {
    kind: CommandKind.Block,
    bytes,
    start: 0,
    end: bytes.length,
    database: 0,
    replyFormat: 0,
    awaited: keys.map((key) => ({ database: 0, key })),
    watched: undefined,
  };
  return {
    type: "request",
    id: { origin: 1, number },
    attempt: 1,
    level: 0,
    isRetry: false,
    isRelayed: false,
    command,
  };
}
const numberOf = (blocked: ReturnType<BlockedRequests["next"]>) => blocked?.request.id.number;

Deno.test("BlockedRequests runs those that have waited longest first, one at a time", () => {
  const blocked = new BlockedRequests();
  for (const number of [7, 8, 9]) blocked.add(0, request(number, "q"));
  assertEquals(blocked.next(), undefined);
  blocked.noteChanges([push("q", "x")]);
  assertEquals(numberOf(blocked.next()), 7);
  assertEquals(blocked.next(), undefined);
  blocked.remove({ origin: 1, number: 7 });
  assertEquals([numberOf(blocked.next()), blocked.count], [8, 2]);
});

Deno.test("BlockedRequests doesn't run equal commands when one got nothing", () => {
  const blocked = new BlockedRequests();
  for (const number of [7, 8]) blocked.add(0, request(number, "q"));
  blocked.add(0, request(9, "q", "r"));
  blocked.noteChanges([push("q", "x")]);
  const first = blocked.next()!;
  assertEquals(blocked.add(first.from, first.request), false);
  const other = blocked.next()!;
  assertEquals(numberOf(other), 9);
  blocked.add(other.from, other.request);
  assertEquals(blocked.next(), undefined);
  blocked.noteChanges([push("q", "y")]);
  assertEquals(numberOf(blocked.next()), 7);
});

Deno.test("BlockedRequests ignores removals, and changes of other keys", () => {
  const blocked = new BlockedRequests();
  blocked.add(0, request(7, "q"));
  blocked.noteChanges([remove("q", "x"), push("other", "x")]);
  assertEquals(blocked.next(), undefined);
});

Deno.test("BlockedRequests marks what has waited, and keeps its place when it is sent again", () => {
  const blocked = new BlockedRequests();
  for (const number of [7, 8, 7]) blocked.add(number, request(number, "q"));
  blocked.noteChanges([push("q", "x")]);
  const first = blocked.next()!;
  assertEquals([numberOf(first), first.request.command.kind], [7, CommandKind.BlockAgain]);
});

Deno.test("BlockedRequests.remove() returns what was waiting", () => {
  const blocked = new BlockedRequests();
  blocked.add(3, request(7, "q"));
  const id = { origin: 1, number: 7 };
  assertEquals([blocked.remove(id)?.from, blocked.remove(id)], [3, undefined]);
});

Deno.test("BlockedRequests.takeAll() removes the requests of one node", () => {
  const blocked = new BlockedRequests();
  blocked.add(3, request(7, "q"));
  blocked.add(4, request(8, "q"));
  assertEquals([...blocked.nodes], [3, 4]);
  assertEquals(blocked.takeAll(3).map(numberOf), [7]);
  assertEquals([blocked.count, blocked.has({ origin: 1, number: 8 })], [1, true]);
});
