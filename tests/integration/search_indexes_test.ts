/**
 * Search indexes in the README's cluster, in front of Redis 8.8. Debian's search module is too old, so
 * REDIS_SEARCH_MODULE names the file of version 2 or later.
 */
import { assertEquals, assertMatch } from "@std/assert";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { type RealServer, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { show } from "../support/sim_cluster.ts";
import { until } from "../support/until.ts";

const module = Deno.env.get("REDIS_SEARCH_MODULE") ?? "/REDIS_SEARCH_MODULE";
const COUNT = 30;

testWith([REFERENCE, module], "every server gets the search indexes, and keeps them", async (test) => {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(new RealCluster());
  const secret = crypto.randomUUID();
  const startServer = async (port?: number) =>
    stack.use(await startRedis({ ...REDIS_8_8, port, args: ["--loadmodule", module] }));
  const servers: RealServer[] = [];
  const add = async (letter: string) => {
    const [node, server] = [cluster.get(letter), await startServer()];
    servers.push(server);
    const line = `--data node.db --join a.example,b.example,c.example --secret ${secret}`;
    await node.start(`--host ${node.name} ${line} --servers 127.0.0.1:${server.port}`).ready();
    return node;
  };
  const [a, b, c] = await Promise.all([..."abc"].map(add)) as [Machine, Machine, Machine];
  await a.reports(/^healthy: /);

  const send = async (client: RespClient, lines: readonly string[]) => {
    const replies = [];
    for (const line of lines) replies.push(await client.call(...line.split(" ")));
    client.close();
    return show(replies.at(-1)!);
  };
  const call = async (node: Machine, ...lines: string[]) => send(await node.connect(), lines);
  // A server indexes existing documents in the background.
  const assertServers = async (line: string, expected: RegExp) => {
    for (const { port } of servers) {
      await until(
        `${expected} for ${line}`,
        async () => expected.test(await send(await RespClient.connect(port), [line])),
      );
    }
  };
  const store = () => call(a, ...Array.from({ length: COUNT }, (_, i) => `HSET doc:${i} title news tag t${i % 2}`));
  const all = new RegExp(`^\\[${COUNT}\\]`);

  await test.step("definitions reach all servers", async () => {
    await store();
    assertEquals(await call(b, "FT.CREATE docs PREFIX 1 doc: SCHEMA title TEXT", "FT.ALIASADD live docs"), "OK");
    assertEquals(await call(c, "FT.ALTER live SCHEMA ADD tag TAG", "FT.DICTADD words one two"), "2");
    assertMatch(await call(a, "FT.CREATE docs SCHEMA title TEXT"), /already exists/);
    await assertServers("FT.SEARCH live @tag:{t0|t1} LIMIT 0 0", all);
    await assertServers("FT.DICTDUMP words", /one.*two/);
  });
  await test.step("an empty server gets them again", async () => {
    await servers[1]!.stop();
    servers[1] = await startServer(servers[1]!.port);
    await assertServers("FT.SEARCH live @tag:{t0|t1} LIMIT 0 0", all);
    await assertServers("FT.DICTDUMP words", /one.*two/);
    await a.reports(/^healthy: /);
  });
  await test.step("a node that was down gets an index that was defined again", async () => {
    await c.stop();
    await call(a, "FT.DROPINDEX docs", "MULTI", "FT.CREATE docs PREFIX 1 doc:1 SCHEMA title TEXT", "EXEC");
    await c.start(`--host ${c.name} --data node.db`).ready();
    await assertServers("FT.SEARCH docs news LIMIT 0 0", /^\[11\]/);
    await assertServers("FT.SEARCH live news LIMIT 0 0", /no such index/i);
    assertMatch(await a.succeed(`verify ${a.statsAddress}`), /^all replicas of 30 keys are equal\n$/);
  });
  await test.step("DD deletes the documents everywhere, and a flush the indexes", async () => {
    assertEquals(await call(b, "FT.DROPINDEX docs DD"), "OK");
    assertEquals(await call(c, "DBSIZE"), String(COUNT - 11));
    await assertServers("FT._LIST", /^\[\]$/);
    await assertServers("EXISTS doc:1 doc:10 doc:2", /^1$/);
    assertEquals(await call(b, "FT.CREATE docs SCHEMA title TEXT", "FLUSHALL"), "OK");
    assertEquals(await call(c, "FT.CREATE docs PREFIX 1 doc: SCHEMA title TEXT"), "OK");
    await store();
    await assertServers("FT.SEARCH docs news LIMIT 0 0", all);
  });
  await test.step("with several shards, only an index of one hash tag answers", async () => {
    for (const letter of "def") await add(letter);
    await a.reports(/^healthy: dc1 has 6 nodes/);
    await assertServers("FT._LIST", /docs/);
    assertMatch(await call(a, "FT.SEARCH docs news"), /covers only the keys of one shard/);
    assertMatch(await call(a, "MULTI", "FT.SEARCH docs news", "EXEC"), /covers only the keys of one shard/);
    assertMatch(await call(a, "FT.CREATE {s}i PREFIX 1 doc: SCHEMA title TEXT"), /covers only the keys of one shard/);
    assertEquals(await call(a, "FT.CREATE {s}i PREFIX 1 {s}: SCHEMA title TEXT", "HSET {s}:1 title news"), "1");
    assertEquals(await call(b, "FT.SEARCH {s}i news LIMIT 0 0"), "[1]");
  });
});
