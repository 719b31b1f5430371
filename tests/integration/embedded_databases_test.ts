/** Several databases in the file of the embedded engine. */
import { assertEquals, assertRejects } from "@std/assert";
import { type Conf, parseConf, startNode } from "../../mod.ts";
import { freePort } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";

async function withFile(test: (path: string) => void | Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir();
  try {
    await test(`${folder}/node.db`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("SWAPDB and the keys of every database outlast the process", async () => {
  await withFile(async (path) => {
    {
      await using redis = new EmbeddedRedis(path);
      redis.check([["SADD set a", "1"], ["SWAPDB 0 7", "OK"], ["SET string b", "OK"]]);
    }
    await using redis = new EmbeddedRedis(path);
    redis.check([["KEYS *", "[string]"], ["SADD new c", "1"]]);
    redis.database = 7;
    redis.check([["SMEMBERS set", "[a]"], ["SADD other d", "1"], ["SMEMBERS set", "[a]"], ["DBSIZE", "2"]]);
  });
});

Deno.test("libraries of functions outlast the process", async () => {
  await withFile(async (path) => {
    {
      await using redis = new EmbeddedRedis(path);
      redis.args("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('f', function() return 1 end)");
    }
    await using redis = new EmbeddedRedis(path);
    redis.check([["FCALL f 0", "1"]]);
  });
});

Deno.test("a standalone node has database 15, whose keys aren't hidden when it gets peers", async () => {
  await withFile(async (path) => {
    const port = freePort();
    const ports = `listen: "127.0.0.1:${port}", dyn_listen: "127.0.0.1:${freePort()}"`;
    const { conf } = parseConf(`dyn_o_mite: { ${ports}, servers: "embedded:${path}" }`, "node.yml");
    const run = async (changes: Partial<Conf>, ...command: string[]) => {
      await using _node = await startNode({ ...conf, ...changes }, { servesStats: false });
      using client = await RespClient.connect(port);
      return (await client.call(...command)).text;
    };
    const swap = ["EVAL", "redis.call('select', 15) return redis.call('getset', 'k', 'v')", "0"];
    assertEquals(await run({ enableGossip: true }, "SELECT", "15"), "ERR DB index is out of range");
    assertEquals(await run({}, "SELECT", "15"), "OK");
    await run({}, ...swap);
    await assertRejects(() => run({ enableGossip: true }, "PING"), Error, "database 15 has keys");
    assertEquals(await run({ enableGossip: true, databases: 16 }, ...swap), "v");
  });
});
