import { assertEquals } from "@std/assert";
import { RedisAnswers } from "../../../../support/redis_answers.ts";

/** Sends all lines, and returns the first word of each reply. */
function words(client: RedisAnswers, ...lines: string[]): string[] {
  return lines.map((line) => client.line(line).split(/\s/)[0]!);
}

Deno.test("after a SELECT of a missing database requests for the datastore are refused until another SELECT", () => {
  const client = new RedisAnswers();
  assertEquals(client.line("SELECT 15"), "-ERR DB index is out of range\r\n");
  assertEquals(
    client.line("FLUSHDB"),
    "-ERR FLUSHDB: not executed, because SELECT was refused; select another database\r\n",
  );
  assertEquals(words(client, "PING", "SELECT x", "GET k", "SELECT 0"), ["+PONG", "-ERR", "-ERR", "+OK"]);
  assertEquals(client.session.localOnly, false);
  assertEquals(words(client, "MULTI", "SELECT 15", "FLUSHDB", "EXEC"), ["+OK", "-ERR", "+QUEUED", "-EXECABORT"]);
  assertEquals(client.session.localOnly, false);
});

Deno.test("after an unknown consistency level requests for the datastore are refused until a known one", () => {
  const client = new RedisAnswers();
  const lines = ["dc_all", "dc_quorum"].flatMap((level) => [`DYNO_CONFIG:CONN_CONSISTENCY ${level}`, "FLUSHDB"]);
  assertEquals(words(client, ...lines.slice(0, 3)), ["-ERR", "-ERR", "+OK"]);
  assertEquals(client.session.localOnly, false);
});

Deno.test("after a refused SCRIPT DEBUG requests for the datastore are refused until SCRIPT DEBUG NO", () => {
  const client = new RedisAnswers();
  assertEquals(words(client, "SCRIPT DEBUG YES", "EVAL x 0", "PING"), ["-ERR", "-ERR", "+PONG"]);
  assertEquals(client.line("SCRIPT DEBUG no"), "+OK\r\n");
  assertEquals(client.session.localOnly, false);
});
