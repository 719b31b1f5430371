/** Nodes in one process share no state. */
import { assertEquals, assertMatch } from "@std/assert";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

async function limitedClient(admin: RespClient, port: number): Promise<RespClient> {
  await admin.call("ACL", "SETUSER", "limited", "on", ">pw", "~k*", "+@all");
  const client = await RespClient.connect(port);
  await client.call("AUTH", "limited", "pw");
  return client;
}

Deno.test("startNode() gives each node its own functions and scripts", async () => {
  await using first = await startEmbeddedNode();
  await using second = await startEmbeddedNode();
  using firstAdmin = await RespClient.connect(first.port);
  using secondAdmin = await RespClient.connect(second.port);
  const library = (name: string) => `#!lua name=lib\nredis.register_function('which', function() return '${name}' end)`;
  assertEquals((await firstAdmin.call("FUNCTION", "LOAD", library("first"))).text, "lib");
  assertEquals((await secondAdmin.call("FUNCTION", "LOAD", library("second"))).text, "lib");
  using atFirst = await limitedClient(firstAdmin, first.port);
  using atSecond = await limitedClient(secondAdmin, second.port);
  assertEquals((await atFirst.call("FCALL", "which", "1", "k")).text, "first");
  assertEquals((await atSecond.call("FCALL", "which", "1", "k")).text, "second");

  const hash = (await firstAdmin.call("SCRIPT", "LOAD", "return 'loaded'")).text;
  assertMatch((await atSecond.call("EVALSHA", hash, "1", "k")).text, /^NOSCRIPT/);
  await secondAdmin.call("SCRIPT", "FLUSH");
  assertEquals((await atFirst.call("EVALSHA", hash, "1", "k")).text, "loaded");
});
