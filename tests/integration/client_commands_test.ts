/** CLIENT PAUSE, KILL and LIST, MONITOR and WAIT, with one node, a rack of two nodes, and three racks. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { testOnAllLayouts } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { REDIS_7_0, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { latin1 } from "../support/resp_value.ts";
import { startEmbeddedCluster, startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

async function lineOf(client: RespClient, ...filter: string[]): Promise<string> {
  return (await client.call("CLIENT", "LIST", ...filter)).text!.trimEnd();
}

testOnAllLayouts("the commands about clients", {
  "CLIENT PAUSE WRITE holds back writes until CLIENT UNPAUSE": async ([port]) => {
    using admin = await RespClient.connect(port);
    using client = await RespClient.connect(port);
    await client.call("SET", "paused", "before");
    assertEquals((await admin.call("CLIENT", "PAUSE", 60_000, "WRITE")).text, "OK");
    assertEquals((await client.call("GET", "paused")).text, "before");
    assertMatch((await client.call("SET", "paused")).text!, /^ERR wrong number/);
    const replies = client.pipeline([["SET", "paused", "after"], ["GET", "paused"]]);
    await until(
      "the client waits",
      async () => (await admin.call("INFO", "clients")).text!.includes("blocked_clients:1"),
    );
    assertEquals((await admin.call("GET", "paused")).text, "before");
    await admin.call("CLIENT", "UNPAUSE");
    assertEquals((await replies).map(({ text }) => text), ["OK", "after"]);
  },

  "CLIENT PAUSE ends by itself, and holds back everything": async ([port]) => {
    using admin = await RespClient.connect(port);
    using client = await RespClient.connect(port);
    const since = performance.now();
    await admin.call("CLIENT", "PAUSE", 100);
    assertEquals((await client.call("PING")).text, "PONG");
    assert(performance.now() - since >= 95, "the reply came before the end of the pause");
  },

  "a client that disconnects during a pause doesn't write": async ([port]) => {
    using admin = await RespClient.connect(port);
    await admin.call("SET", "paused", "before");
    await admin.call("CLIENT", "PAUSE", 60_000, "WRITE");
    {
      using client = await RespClient.connect(port);
      await client.sendAll([["CLIENT", "REPLY", "SKIP"], ["SET", "paused", "lost"]]);
      await until("it waits", async () => (await admin.call("INFO", "clients")).text!.includes("blocked_clients:1"));
    }
    await until("it is gone", async () => (await admin.call("INFO", "clients")).text!.includes("blocked_clients:0"));
    await admin.call("CLIENT", "UNPAUSE");
    assertEquals((await admin.call("GET", "paused")).text, "before");
  },

  "CLIENT LIST and KILL take filters": async ([port]) => {
    using admin = await RespClient.connect(port);
    using first = await RespClient.connect(port);
    using second = await RespClient.connect(port);
    for (const client of [first, second]) await client.call("CLIENT", "SETNAME", "worker");
    const id = (await first.call("CLIENT", "ID")).text!;
    assertEquals((await lineOf(admin, "NAME", "worker")).split("\n").length, 2);
    assertMatch(await lineOf(admin, "NAME", "worker", "ID", id), new RegExp(`^id=${id} .*name=worker`));
    assertEquals((await admin.call("CLIENT", "KILL", "NAME", "worker", "MAXAGE", "1000")).text, "0");
    assertEquals((await admin.call("CLIENT", "KILL", "ID", id, "NAME", "worker")).text, "1");
    assertEquals((await second.call("PING")).text, "PONG");
    assertEquals((await admin.call("CLIENT", "KILL", "NAME", "worker")).text, "1");
  },

  "a killed client is gone for the next request": async ([port]) => {
    using admin = await RespClient.connect(port);
    using victim = await RespClient.connect(port);
    const id = (await victim.call("CLIENT", "ID")).text!;
    const commands = [`KILL ID ${id}`, `KILL ID ${id}`, `LIST ID ${id}`, `TRACKING ON REDIRECT ${id}`];
    const replies = await admin.pipeline(commands.map((command) => ["CLIENT", ...command.split(" ")]));
    assertEquals(replies.map(({ text }) => text), [
      "1",
      "0",
      "",
      "ERR The client ID you want redirect to does not exist",
    ]);
  },

  "MONITOR shows the requests of the node's clients": async ([port]) => {
    using monitor = await RespClient.connect(port);
    using client = await RespClient.connect(port);
    assertEquals((await monitor.call("MONITOR")).text, "OK");
    await client.pipeline([["SET", "k", 'a "\n\x01é'], ["MULTI"], ["GET", "k"], ["EXEC"], ["CONFIG", "GET", "port"]]);
    await client.call("AUTH", "user", "secret");
    const lines = (await monitor.replies(5)).map(({ text }) =>
      text!.replace(/^\d+\.\d{6} \[0 127\.0\.0\.1:\d+\] /, "")
    );
    assertEquals(lines, [
      '"SET" "k" "a \\"\\n\\x01\\xc3\\xa9"',
      '"MULTI"',
      '"GET" "k"',
      '"EXEC"',
      '"AUTH" "(redacted)" "(redacted)"',
    ]);
    assertEquals((await monitor.call("RESET")).text, "RESET");
  },
});

Deno.test("during CLIENT PAUSE the embedded engine hides expired keys and fields, and keeps them", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await client.call("HSET", "hash", "field", 1);
  await client.pipeline([
    ["SET", "key", 1, "PX", 500],
    ["HPEXPIRE", "hash", 500, "FIELDS", 1, "field"],
    ["CLIENT", "PAUSE", 60_000, "WRITE"],
  ]);
  await until("they have expired", async () => (await client.call("EXISTS", "key", "hash")).text === "0");
  assertEquals((await client.call("DBSIZE")).text, "2");
  await client.call("CLIENT", "UNPAUSE");
  await until("they are removed", async () => (await client.call("DBSIZE")).text === "0");
});

Deno.test("WAIT tells how many other copies have the last write", async () => {
  const [first, second, third] = await startEmbeddedCluster(3);
  await using _first = first!;
  await using _second = second!;
  using client = await RespClient.connect(second!.port);
  {
    await using _third = third!;
    await client.call("SET", "waited", "1");
    assertEquals((await client.call("WAIT", 2, 10_000)).text, "2");
  }
  await client.call("SET", "waited", "2");
  assertEquals((await client.call("WAIT", 2, 200)).text, "1");
  assertEquals((await client.call("WAIT", 1, 0)).text, "1");
});

testWith(["redis-server"], "invalid commands about clients get Redis' errors", async () => {
  await using server = await startRedis(REDIS_7_0);
  await using node = await startEngineNode(server);
  using expected = await RespClient.connect(server.port);
  using actual = await RespClient.connect(node.port);
  const commands = `
    PAUSE | PAUSE x | PAUSE -1 | PAUSE 1 some | PAUSE 1 WRITE more | UNPAUSE x | KILL | KILL ID | KILL ID x | KILL ID 0
    KILL ID 10 more | KILL TYPE some | KILL USER some | KILL SKIPME some | KILL 1.1.1.1:1 | LIST TYPE some | LIST ID x
    LIST some | REPLY some | NO-EVICT some | TRACKING | TRACKING some | TRACKING ON some | TRACKING ON PREFIX a
    TRACKING ON OPTIN OPTOUT | TRACKING ON BCAST OPTIN | TRACKING ON REDIRECT 9999 | TRACKING ON REDIRECT x
    TRACKING ON BCAST PREFIX ab PREFIX a | TRACKINGINFO | GETREDIR | CACHING YES | CACHING some
    TRACKING ON OPTIN | TRACKINGINFO | CACHING NO | CACHING YES | TRACKINGINFO | TRACKING ON OPTOUT | TRACKING ON BCAST
    TRACKING OFF | TRACKING ON BCAST PREFIX a PREFIX b | TRACKINGINFO | TRACKING ON BCAST PREFIX ab | GETREDIR | TRACKING OFF
  `.trim().split(/\||\n/).map((command) => ["CLIENT", ...command.trim().split(" ")]);
  const answers = async (client: RespClient) => {
    const texts: string[] = [];
    for (const command of commands) texts.push(`${command.join(" ")}: ${latin1((await client.call(...command)).raw)}`);
    return texts;
  };
  assertEquals(await answers(actual), await answers(expected));
});

Deno.test("MONITOR shows the commands of a script that the embedded engine runs", async () => {
  await using node = await startEmbeddedNode({ databases: 2 });
  using monitor = await RespClient.connect(node.port);
  using client = await RespClient.connect(node.port);
  await monitor.call("MONITOR");
  await client.call("EVAL", "redis.call('select', 1) return redis.call('set', 'k', 'v')", 0);
  const lines = (await monitor.replies(3)).map(({ text }) => text.replace(/^\S+ /, ""));
  assertEquals(lines.slice(1), ['[0 lua] "select" "1"', '[1 lua] "set" "k" "v"']);
});
