/**
 * ioredis and node-redis: transactions, blocking commands, databases, subscriptions; with clients at both nodes. With
 * nodes in place of sentinels, ioredis finds another one.
 */
import { assertEquals } from "@std/assert";
import { Redis } from "ioredis6";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { type Ports, testOnAllLayouts } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";
import { pubsubClients } from "../support/pubsub_clients.ts";
import { type NpmClient, npmClients } from "../support/redis_clients.ts";

/** All clients share each cluster. */
const features: Record<string, (ports: Ports) => Promise<void>> = {};

for (const kind of npmClients) {
  const withClients = (test: (first: NpmClient, second: NpmClient) => Promise<void>, database = 0) => {
    return async ([first, second]: Ports) => {
      const clients = [await kind.connect(first, undefined, database), await kind.connect(second, undefined, database)];
      await test(clients[0]!, clients[1]!);
      for (const client of clients) await client.close();
    };
  };
  features[`${kind.name} executes transactions, unless a watched key has changed`] = withClients(
    async (first, second) => {
      assertEquals(await first.transaction([["SET", "{t}a", "1"], ["INCR", "{t}a"]]), ["OK", 2]);
      await second.send("WATCH", "{t}a");
      await first.send("INCR", "{t}a");
      await second.transaction([["SET", "{t}a", "lost"]]).catch(() => null);
      assertEquals(await second.send("GET", "{t}a"), "3");
    },
  );
  features[`${kind.name} waits for an element`] = withClients(async (first, second) => {
    const popped = first.send("BLPOP", "{l}a", "{l}b", "60");
    await second.send("RPUSH", "{l}b", "x");
    assertEquals(await popped, ["{l}b", "x"]);
  });
  features[`${kind.name} uses another database`] = withClients(async (first, second) => {
    await first.send("SET", kind.name, "three");
    // At `dc_one`, another node may have a write a moment later.
    await until("the other node has the key", async () => await second.send("GET", kind.name) === "three");
    assertEquals(await second.send("MOVE", kind.name, "0"), 1);
    await until("the key has left the database", async () => await first.send("GET", kind.name) === null);
  }, 3);
}

for (const [i, kind] of pubsubClients.entries()) {
  features[`${kind.name} gets the messages of channels and patterns`] = async ([first, second]) => {
    const subscriber = await kind.connect(first);
    const publisher = await kind.connect(second);
    const messages: string[] = [];
    await subscriber.subscribe("channel", `${i}news`, (text) => messages.push(text));
    await subscriber.subscribe("pattern", `${i}n*`, (text) => messages.push(text));
    assertEquals(await publisher.publish(`${i}news`, "hello"), 2);
    await until("both messages have arrived", () => messages.length === 2);
    assertEquals(messages.sort(), [`${i}n* ${i}news hello`, `${i}news hello`]);
    await subscriber.close();
    await publisher.close();
  };
}

testOnAllLayouts("client libraries", features, { sanitize: false });

testWith([LOOPBACK_ADDRESSES], "ioredis with sentinels goes on at another node when its own is killed", async () => {
  const racks = [0, 1, 2].map((rack) => ({ rack: `r${rack}`, tokens: [0] }));
  await using cluster = await startConfiguredCluster(racks, [
    "read_consistency: dc_quorum",
    "write_consistency: dc_quorum",
  ]);
  const sentinels = cluster.nodes.map(({ host, port }) => ({ host, port }));
  const client = new Redis({ sentinels, name: "any name", sentinelRetryStrategy: () => 50, retryStrategy: () => 50 });
  const written: number[] = [];
  let isWriting = true;
  const writing = (async () => {
    for (let i = 0; isWriting; i++) if (await client.sadd("numbers", i) === 1) written.push(i);
  })();
  const hasWritten = (count: number) => until(`${count} writes are acknowledged`, () => written.length >= count);
  await hasWritten(100);
  const used = cluster.nodes.findIndex(({ host }) => host === client.stream.remoteAddress);
  await cluster.node(used).crash();
  await hasWritten(written.length + 100);
  isWriting = false;
  await writing;
  const found = new Set(await client.smembers("numbers"));
  assertEquals(written.filter((number) => !found.has(String(number))), []);
  client.disconnect();
}, { sanitizeOps: false, sanitizeResources: false });
