/** Many blocked clients, writes that bypass the node, and npm clients. */
import { assert, assertEquals } from "@std/assert";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { npmClients } from "../support/redis_clients.ts";
import { RespClient } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

/** Each client needs two file descriptors in this process. */
const descriptorsMax = Number(/Max open files\s+(\d+)/.exec(Deno.readTextFileSync("/proc/self/limits"))![1]);
const CLIENTS = Math.min(10_000, Math.floor((descriptorsMax - 1_000) / 2));

async function numberOf(client: RespClient, section: string, name: string): Promise<number> {
  return Number(new RegExp(`${name}:(\\d+)`).exec((await client.call("INFO", section)).text)![1]);
}

testWith(["redis-server"], `${CLIENTS} blocked clients need no connection to the engine each`, async () => {
  await using engine = await startRedis();
  await using node = await startEngineNode(engine);
  using direct = await RespClient.connect(engine.port);
  using pusher = await RespClient.connect(node.port);
  const clients: RespClient[] = [];
  try {
    while (clients.length < CLIENTS) {
      clients.push(...await Promise.all(Array.from({ length: 100 }, () => RespClient.connect(node.port))));
    }
    // Half of them wait for the same key.
    const keyOf = (index: number) => index % 2 === 0 ? "shared" : `key${index}`;
    for (const [i, client] of clients.entries()) await client.sendAll([["BLPOP", keyOf(i), "0"]]);
    await until(
      "all clients are blocked",
      async () => await numberOf(pusher, "clients", "blocked_clients") === clients.length,
    );
    const links = await numberOf(direct, "clients", "connected_clients");
    assert(links < 10, `the engine has ${links} clients`);

    const elements = Array.from({ length: Math.ceil(clients.length / 2) }, (_, i) => i);
    await pusher.call("RPUSH", "shared", ...elements);
    await pusher.pipeline(clients.flatMap((_, i) => i % 2 === 0 ? [] : [["RPUSH", keyOf(i), i]]));
    const shared = new Set<string>();
    for (const [i, client] of clients.entries()) {
      const reply = showValue((await client.replies(1))[0]!);
      if (i % 2 === 0) shared.add(reply);
      else assertEquals(reply, `*[$"${keyOf(i)}" $"${i}"]`);
    }
    assertEquals(shared, new Set(elements.map((element) => `*[$"shared" $"${element}"]`)));
  } finally {
    for (const client of clients) client.close();
  }
});

testWith(["redis-server"], "a push to the engine itself wakes a blocked client, also after a restart", async () => {
  await using engine = await startRedis();
  await using node = await startEngineNode(engine, { serverRetryTimeoutMs: 100 });
  using client = await RespClient.connect(node.port);
  const push = async (port: number) => {
    using direct = await RespClient.connect(port);
    await direct.call("RPUSH", "k", "1");
    assertEquals(showValue((await client.replies(1))[0]!), '*[$"k" $"1"]');
  };
  using observer = await RespClient.connect(engine.port);
  const block = async () => {
    await observer.call("CONFIG", "RESETSTAT");
    await client.sendAll([["BLPOP", "k", "0"]]);
    // After these two attempts, only the periodic check can find the element.
    await until("the node has tried twice", async () => {
      const [, calls] = /cmdstat_blpop:calls=(\d+)/.exec((await observer.call("INFO", "commandstats")).text) ?? [];
      return Number(calls) >= 2;
    });
  };
  await block();
  await push(engine.port);

  await block();
  await engine.stop();
  await using restarted = await startRedis({ port: engine.port });
  await push(restarted.port);
});

testWith(["redis-server"], "npm clients: an element, and a timeout", async () => {
  await using engine = await startRedis();
  await using inFront = await startEngineNode(engine);
  await using embedded = await startEmbeddedNode();
  for (const { port } of [inFront, embedded]) {
    for (const { name, connect } of npmClients) {
      const client = await connect(port);
      const worker = await client.duplicate();
      const popped = worker.send("BLPOP", "jobs", "0");
      await client.send("RPUSH", "jobs", "1");
      assertEquals(await popped, ["jobs", "1"], name);
      assertEquals(await worker.send("BLPOP", "jobs", "0.01"), null, name);
      await Promise.all([client.close(), worker.close()]);
    }
  }
});
