/** SCRIPT, and scripts that run for long: until they end, a Redis server accepts little but KILL. */
import { assertEquals, assertMatch } from "@std/assert";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode, startRacks } from "../support/test_node.ts";

const library = "#!lua name=l\nredis.register_function('endless', function() while true do end end)";
const endless = { SCRIPT: ["EVAL", "while true do end", "0"], FUNCTION: ["FCALL", "endless", "0"] };

for (const [container, script] of Object.entries(endless)) {
  testWith(
    ["redis-server"],
    `${container} KILL ends a script, also after the node has ejected the engine`,
    async () => {
      await using server = await startRedis({ args: ["--lua-time-limit", "10"] });
      await using node = await startEngineNode(server, { timeoutMs: 300, autoEjectHosts: true, serverFailureLimit: 1 });
      using running = await RespClient.connect(node.port);
      using other = await RespClient.connect(node.port);
      const text = async (...args: string[]) => new TextDecoder().decode((await other.call(...args)).raw);
      await text("FUNCTION", "LOAD", library);
      const { raw } = await running.call(...script);
      assertMatch(new TextDecoder().decode(raw), /did not answer/);
      assertMatch(await text(container, "KILL"), /^\+OK/);
      await until("the engine serves again", async () => await text("SET", "k", "v") === "+OK\r\n");
    },
  );
}

for (const layout of ["a rack of two nodes", "two racks"]) {
  testWith(["redis-server"], `FUNCTION STATS and FUNCTION KILL reach the busy servers of ${layout}`, async () => {
    await using stack = new AsyncDisposableStack();
    const start = () => startRedis({ args: ["--lua-time-limit", "10"] });
    const servers = [stack.use(await start()), stack.use(await start())];
    const racks = layout === "two racks" ? servers.map((server) => [server]) : [servers];
    const nodes = await startRacks(racks, { timeoutMs: 500, autoEjectHosts: true, serverFailureLimit: 1 });
    for (const node of nodes) stack.use(node);
    using loading = await RespClient.connect(nodes[0]!.port);
    await loading.call("FUNCTION", "LOAD", library);
    for (const key of ["a", "b", "c", "d"]) {
      for (const { port } of nodes) {
        using running = await RespClient.connect(port);
        using other = await RespClient.connect(port);
        const text = async (...args: string[]) => new TextDecoder().decode((await other.call(...args)).raw);
        await running.call("FCALL", "endless", "1", key);
        assertMatch(await text("FUNCTION", "STATS"), /running_script[^]*FCALL/);
        assertMatch(await text("FUNCTION", "KILL"), /^\+OK/);
        for (const node of nodes) {
          // Each node waits for the server in its own rack.
          using client = await RespClient.connect(node.port);
          await until("all servers respond again", async () => (await client.call("SET", key, "v")).text === "OK");
        }
      }
    }
  });
}

testWith(
  ["valkey-server"],
  "SCRIPT SHOW returns a script's text, with Valkey and with the embedded engine",
  async () => {
    await using valkey = await startRedis({ program: "valkey-server" });
    await using proxy = await startEngineNode(valkey);
    await using embedded = await startEmbeddedNode();
    for (const { port } of [proxy, embedded]) {
      using client = await RespClient.connect(port);
      const { text: hash } = await client.call("SCRIPT", "LOAD", "#!lua\nreturn 1");
      assertEquals((await client.call("SCRIPT", "SHOW", hash.toUpperCase())).text, "#!lua\nreturn 1");
      assertEquals((await client.call("SCRIPT", "SHOW", "0".repeat(40))).text, "NOSCRIPT No matching script.");
    }
  },
);
