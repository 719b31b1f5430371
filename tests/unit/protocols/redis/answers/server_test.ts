import { assertEquals } from "@std/assert";
import { bulk, bulks, RedisAnswers } from "../../../../support/redis_answers.ts";

Deno.test("TIME and ROLE describe the node", () => {
  const client = new RedisAnswers();
  client.clock.advance(1234);
  assertEquals(client.line("TIME"), bulks("1700000001", "234000"));
  assertEquals(client.line("ROLE"), "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n");
});

Deno.test("WAIT checks its arguments and returns 0", () => {
  const client = new RedisAnswers();
  assertEquals(client.line("WAIT 2 100"), ":0\r\n");
  assertEquals(client.line("WAIT x 0"), "-ERR value is not an integer or out of range\r\n");
  assertEquals(client.line("WAIT 0 x"), "-ERR timeout is not an integer or out of range\r\n");
  assertEquals(client.line("WAIT 0 -1"), "-ERR timeout is negative\r\n");
});

Deno.test("MEMORY STATS and DOCTOR show the node's memory", () => {
  const client = new RedisAnswers();
  assertEquals(
    client.line("MEMORY STATS").slice(0, "*28\r\n$11\r\nused_memory\r\n:300\r\n".length),
    "*28\r\n$11\r\nused_memory\r\n:300\r\n",
  );
  assertEquals(client.line("MEMORY DOCTOR"), bulk("Buffers use 7 of 100 bytes.\n"));
});

Deno.test("refused commands return their name and the reason", () => {
  for (
    const [line, start] of [
      ["SHUTDOWN", "-ERR SHUTDOWN: stop the node with a signal"],
      ["CONFIG REWRITE", "-ERR CONFIG REWRITE: Dynomite doesn't rewrite its configuration file"],
    ] as const
  ) assertEquals(new RedisAnswers().line(line).slice(0, start.length), start);
});

Deno.test("commands that tools expect have an empty or constant reply", () => {
  const client = new RedisAnswers();
  for (
    const [line, reply] of [
      ["SLOWLOG GET", "*0\r\n"],
      ["SLOWLOG GET -2", "-ERR count should be greater than or equal to -1\r\n"],
      ["SLOWLOG LEN", ":0\r\n"],
      ["LATENCY LATEST", "*0\r\n"],
      ["LATENCY GRAPH x", "-ERR No samples available for event 'x'\r\n"],
      ["ACL WHOAMI", bulk("default")],
      ["ACL LIST", bulks("user default on nopass ~* &* +@all")],
      ["ACL CAT nope", "-ERR Unknown category 'nope'\r\n"],
      ["MODULE LIST", "*0\r\n"],
      ["CLUSTER INFO", "-ERR This instance has cluster support disabled\r\n"],
    ] as const
  ) assertEquals(client.line(line), reply, line);
});
