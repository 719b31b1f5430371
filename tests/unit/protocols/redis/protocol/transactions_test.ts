import { assertEquals, assertMatch } from "@std/assert";
import { After } from "../../../../../core/frontend/protocol.ts";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { UNKNOWN_DATABASE } from "../../../../../core/pipeline/session.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { RedisAnswers } from "../../../../support/redis_answers.ts";
import { wordsOf } from "../../../../support/redis_requests.ts";

const { transactions } = new RedisProtocol();
const discarded = "-EXECABORT Transaction discarded because of previous errors.\r\n";

/** Sends all lines, and returns the first word of each reply. */
function words(client: RedisAnswers, ...lines: string[]): string[] {
  return lines.map((line) => client.line(line).split(/\s/)[0]!);
}

Deno.test("commands after MULTI are queued, and EXEC hands them over as one request", () => {
  const client = new RedisAnswers();
  assertEquals(words(client, "MULTI", "SET k v", "PING", "INCR n"), ["+OK", "+QUEUED", "+QUEUED", "+QUEUED"]);
  assertEquals(client.after, After.Queued);
  assertEquals([client.line("EXEC"), client.after], ["", After.Execute]);
  const { request, text, isLocal } = transactions.take(client.session);
  assertEquals(wordsOf(request).join(" "), "MULTI 2 3 SET k v 2 INCR n");
  assertEquals(wordsOf(text).join(" "), "EXEC SET k v INCR n");
  assertEquals([isLocal, client.session.localOnly], [false, false]);
});

Deno.test("a command that can't be queued makes EXEC discard the transaction", () => {
  for (
    const line of ["NOSUCH", "GET", "CONFIG NOPE", "SHUTDOWN", "DISCARD x", "SET k " + "x".repeat(2000)]
  ) {
    const client = new RedisAnswers();
    assertEquals(words(client, "MULTI", "SET k v", line, "SET k w"), ["+OK", "+QUEUED", "-ERR", "+QUEUED"], line);
    assertEquals(client.line("EXEC"), discarded);
    assertEquals(client.line("EXEC"), "-ERR EXEC without MULTI\r\n");
  }
});

Deno.test("SELECT in a transaction applies to the commands behind it, and to the client after EXEC", () => {
  const client = new RedisAnswers();
  const lines = ["SELECT 3", "MULTI", "SELECT 1", "SET k v", "SELECT 2", "MOVE k 15", "EXEC"];
  assertEquals(words(client, ...lines), ["+OK", "+OK", ...Array(4).fill("+QUEUED"), ""]);
  // The next request waits for the reply.
  assertEquals(client.session.database, UNKNOWN_DATABASE);
  const transaction = transactions.take(client.session);
  transaction.request.database = 3;
  assertEquals(
    wordsOf(transaction.request).join(" "),
    // The last database of a Redis server is reserved, so the last command has to fail.
    "MULTI 4 2 SELECT 1 3 SET k v 2 SELECT 2 2 SELECT -1",
  );
  const finish = (text: string) => {
    const kind = text.startsWith("-") ? ReplyKind.Error : ReplyKind.Value;
    const reply = new Reply().set(encode(text), 0, text.length, kind);
    transactions.finish(transaction, reply, 0, client.client, client.node, { receivers: [], onSubscriberCommand() {} });
    return client.session.database;
  };
  const error = "-ERR DB index is out of range\r\n";
  assertEquals(finish(`*4\r\n+OK\r\n+OK\r\n+OK\r\n${error}`), 2);
  assertEquals(finish(`*4\r\n+OK\r\n+OK\r\n${error.repeat(2)}`), 1);
  assertEquals([finish("*-1\r\n"), finish("-EXECABORT\r\n")], [3, 3]);
});

Deno.test("MULTI and WATCH in a transaction are errors that don't discard it", () => {
  const client = new RedisAnswers();
  client.line("MULTI");
  assertEquals(client.line("MULTI"), "-ERR MULTI calls can not be nested\r\n");
  assertEquals(client.line("WATCH k"), "-ERR WATCH inside MULTI is not allowed\r\n");
  client.line("EXEC");
  assertEquals(client.after, After.Execute);
});

Deno.test("EXEC with an argument ends the transaction", () => {
  const client = new RedisAnswers();
  client.line("MULTI");
  assertEquals(
    client.line("EXEC x"),
    "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command\r\n",
  );
  assertEquals(client.line("DISCARD"), "-ERR DISCARD without MULTI\r\n");
});

Deno.test("DISCARD and RESET end a transaction, and forget the watched keys", () => {
  let unwatched = 0;
  const client = new RedisAnswers();
  client.client.unwatch = () => unwatched++;
  assertEquals(words(client, "MULTI", "SET k v", "DISCARD", "PING"), ["+OK", "+QUEUED", "+OK", "+PONG"]);
  assertEquals(words(client, "MULTI", "SET k v", "RESET", "PING"), ["+OK", "+QUEUED", "+RESET", "+PONG"]);
  assertEquals(words(client, "UNWATCH"), ["+OK"]);
  assertEquals([unwatched, client.client.queuedBytes], [3, 0]);
});

Deno.test("without primaries MULTI and everything up to EXEC or DISCARD is refused", () => {
  const client = new RedisAnswers();
  client.node.ring.hasPrimaries = false;
  assertMatch(client.line("MULTI"), /^-ERR MULTI: transactions aren't supported with leaderless replication/);
  assertEquals(client.line("INCR n"), "-ERR INCR: not executed, because MULTI was refused\r\n");
  assertEquals(words(client, "PING", "SELECT 0", "MULTI"), ["-ERR", "-ERR", "-ERR"]);
  assertEquals(client.line("EXEC"), discarded);
  assertEquals(words(client, "PING", "MULTI", "PING", "DISCARD", "PING"), ["+PONG", "-ERR", "-ERR", "+OK", "+PONG"]);
});

Deno.test("CLIENT LIST shows an open transaction", () => {
  const client = new RedisAnswers();
  const second = client.open();
  assertMatch(client.line("CLIENT LIST"), /flags=N .* multi=-1 .* multi-mem=0 /);
  const other = new RedisAnswers();
  other.line("MULTI");
  other.line("SET k v");
  second.transaction = other.session.transaction;
  assertMatch(client.line("CLIENT LIST"), /id=2 .* flags=x .* multi=1 /);
});
