import { assertEquals, assertMatch } from "@std/assert";
import { COUNTED_MAX, LISTED_MAX, OwnedKeys } from "../../../../core/coordinator/owned_keys.ts";
import type { Replica } from "../../../../core/contracts/replica.ts";
import { decodeLatin1, encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { Reply } from "../../../../core/pipeline/reply.ts";
import { createRedis } from "../../../../protocols/redis/datastore.ts";
import type { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { resolvedRequest } from "../../../../protocols/redis/wire/build_request.ts";

const protocol = createRedis().protocol as RedisProtocol;
const listOf = (...keys: string[]) => `*${keys.length}\r\n${keys.map((key) => `$1\r\n${key}\r\n`).join("")}`;

/** The reply to DBSIZE of a datastore that claims to have `stored` keys, of which the node owns a and c. */
function count(stored: number): Promise<string> {
  const replies: Record<string, string> = {
    "dbsize": `:${stored}\r\n`,
    "keys *": listOf("a", "b"),
    "scan 0": `*2\r\n$1\r\n7\r\n${listOf("a", "b")}`,
    "scan 7": `*2\r\n$1\r\n9\r\n${listOf()}`,
    "scan 9": `*2\r\n$1\r\n0\r\n${listOf("c", "d")}`,
  };
  const datastore: Replica = {
    name: "datastore",
    up: true,
    send(request, sink, target) {
      const line = request.command.name + (request.argCount > 1 ? ` ${decodeLatin1(request.arg(1))}` : "");
      sink.onReply(target, Reply.of(encodeLatin1(replies[line]!)));
    },
  };
  const owned = new OwnedKeys(datastore, protocol.spanning!.keyLists, {
    hasForeignKeys: () => true,
    owns: (key) => "ac".includes(decodeLatin1(key)),
    inNextTurn: (run) => queueMicrotask(run),
  });
  return new Promise((resolve) =>
    owned.send(resolvedRequest(protocol.table, ["DBSIZE"]), {
      onReply: (_, { bytes, start, end }) => (resolve(decodeLatin1(bytes, start, end).trim()), true),
      onFailure: (_, failure) => resolve(failure.text),
    }, 0)
  );
}

Deno.test("OwnedKeys counts only the node's own keys: at once, in pages, or not at all", async () => {
  assertEquals([await count(LISTED_MAX), await count(LISTED_MAX + 1), await count(COUNTED_MAX)], [":1", ":2", ":2"]);
  assertMatch(await count(COUNTED_MAX + 1), /can't count them exactly/);
});
