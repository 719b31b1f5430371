/** Client-side caching: each way to change a key reaches the clients that cache it, whichever node it comes through. */
import { assertEquals } from "@std/assert";
import { createClient as createClient5 } from "redis5";
import { createClient as createClient6 } from "redis6";
import { testFramework, testOnAllLayouts } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEmbeddedCluster } from "../support/test_node.ts";

/** A node takes a change for a client's own, if it is reported within this time (core/pubsub/tracking.ts). */
const ECHO_MS = 100;

/** Reads messages until one says that `key` has changed, or that any may have. */
async function awaitInvalidation(client: RespClient, key: string): Promise<void> {
  while (true) {
    const [kind, keys] = (await client.replies(1))[0]!.items!;
    if (kind!.text === "invalidate" && (keys!.items ?? [{ text: key }]).some(({ text }) => text === key)) return;
  }
}

/** Returns the reply to a command. The messages before it are dropped. */
async function ask(client: RespClient, ...command: Args): Promise<string> {
  await client.sendAll([command]);
  while (true) {
    const [reply] = await client.replies(1);
    if (reply!.type !== ">") return reply!.text;
  }
}

const changes: readonly Args[] = [
  ["SET", "{c}k", "1"],
  ["APPEND", "{c}k", "2"],
  ["EVAL", "return redis.call('incr', KEYS[1])", 1, "{c}k"],
  ["PEXPIRE", "{c}k", 1],
  ["MSET", "{c}k", "1", "{c}l", "2"],
  ["RENAME", "{c}k", "{c}l"],
  ["SET", "{c}k", "1"],
  ["DEL", "{c}k"],
  ["SET", "{c}k", "1"],
  ["FLUSHALL"],
];

testOnAllLayouts("client-side caching", {
  "tells of each change through another node": async ([first, second]) => {
    using reader = await RespClient.connect(first, 3);
    using writer = await RespClient.connect(second);
    assertEquals(await ask(reader, "CLIENT", "TRACKING", "ON"), "OK");
    for (const change of changes) {
      await ask(reader, "GET", "{c}k");
      await writer.call(...change);
      await awaitInvalidation(reader, "{c}k");
    }
  },

  "tells of keys that a transaction has read": async ([first, second]) => {
    using reader = await RespClient.connect(first, 3);
    using writer = await RespClient.connect(second);
    await ask(reader, "CLIENT", "TRACKING", "ON");
    await reader.pipeline([["MULTI"], ["GET", "{c}k"], ["EXEC"]]);
    await writer.call("SET", "{c}k", "2");
    await awaitInvalidation(reader, "{c}k");
  },

  "tells of all changes with a prefix": async ([first, second]) => {
    using reader = await RespClient.connect(first, 3);
    using writer = await RespClient.connect(second);
    await ask(reader, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "user:");
    for (const key of ["user:1", "user:2"]) {
      await writer.call("SET", "other", "1");
      await writer.call("SET", key, "1");
      await awaitInvalidation(reader, key);
    }
  },

  "doesn't tell a client of its own writes with NOLOOP": async ([first, second]) => {
    using own = await RespClient.connect(first, 3);
    using other = await RespClient.connect(second);
    for (const mode of [["NOLOOP"], ["BCAST", "NOLOOP"]]) {
      assertEquals(await ask(own, "CLIENT", "TRACKING", "ON", ...mode), "OK");
      const told = new Set<string>();
      const wrong: string[] = [];
      const sentAt = new Map<string, number>();
      const isQuick = (key: string) => performance.now() - sentAt.get(key)! < ECHO_MS;
      // On a busy machine some rounds take longer, and may tell too much.
      for (let i = 0, quick = 0; quick < 20; i++) {
        const [key, otherKey] = [`own ${i}`, `other ${i}`];
        sentAt.set(key, performance.now());
        await own.sendAll([["SET", key, "1"], ["GET", key], ["GET", otherKey]]);
        let isSent = false;
        for (let replies = 0; replies < 3 || !told.has(otherKey);) {
          const [reply] = await own.replies(1);
          if (reply!.type === ">") {
            const keys = reply!.items![1]!.items?.map(({ text }) => text!) ?? ["all"];
            for (const name of keys) told.add(name);
            wrong.push(...keys.filter((name) => !name.startsWith("other") && (!sentAt.has(name) || isQuick(name))));
          } else if (++replies === 3 && !isSent) isSent = (await other.call("SET", otherKey, "1")).text === "OK";
        }
        if (isQuick(key)) quick++;
      }
      assertEquals(wrong, [], mode.join());
      assertEquals(await ask(own, "CLIENT", "TRACKING", "OFF"), "OK");
    }
  },

  "tells a client with NOLOOP when another one writes the same key": async ([first, second]) => {
    using own = await RespClient.connect(first, 3);
    using other = await RespClient.connect(second);
    await ask(own, "CLIENT", "TRACKING", "ON", "NOLOOP");
    for (let i = 0; i < 50; i++) {
      await Promise.all([own.sendAll([["SET", "{c}k", "own"], ["GET", "{c}k"]]), other.call("SET", "{c}k", "other")]);
      let cached: string | undefined;
      for (let replies = 0; replies < 2;) {
        const [reply] = await own.replies(1);
        if (reply!.type === ">") cached = undefined;
        else if (++replies === 2) cached = reply!.text;
      }
      const { text } = await other.call("GET", "{c}k");
      if (cached === "own" && text === "other") await awaitInvalidation(own, "{c}k");
    }
  },

  "lets a client choose the keys": async ([first, second]) => {
    using reader = await RespClient.connect(first, 3);
    using writer = await RespClient.connect(second);
    await ask(reader, "CLIENT", "TRACKING", "ON", "OPTIN");
    await ask(reader, "GET", "{c}k");
    await ask(reader, "CLIENT", "CACHING", "YES");
    await ask(reader, "GET", "{c}l");
    await writer.call("SET", "{c}k", "4");
    await writer.call("SET", "{c}l", "4");
    await awaitInvalidation(reader, "{c}l");
    assertEquals(await ask(reader, "PING"), "PONG");
  },
});

testOnAllLayouts("client-side caching with REDIRECT", {
  "sends the messages to another connection": async ([first, second]) => {
    using reader = await RespClient.connect(first);
    using listener = await RespClient.connect(first);
    using writer = await RespClient.connect(second);
    const id = (await listener.call("CLIENT", "ID")).text!;
    await listener.call("SUBSCRIBE", "__redis__:invalidate");
    assertEquals(await ask(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", id), "OK");
    await ask(reader, "GET", "{c}k");
    await writer.call("SET", "{c}k", "3");
    const [, channel, keys] = (await listener.replies(1))[0]!.items!;
    assertEquals(channel!.text, "__redis__:invalidate");
    // Null stands for all keys.
    assertEquals(keys!.items?.[0]?.text ?? "{c}k", "{c}k");
  },
});

const cache = { ttl: 0, maxEntries: 0, evictPolicy: "LRU" } as const;
const npmClients = {
  "node-redis 5": (port: number) =>
    createClient5({ socket: { host: "127.0.0.1", port }, RESP: 3, clientSideCache: cache }),
  "node-redis 6": (port: number) =>
    createClient6({ socket: { host: "127.0.0.1", port }, RESP: 3, clientSideCache: cache }),
};

for (const [name, create] of Object.entries(npmClients)) {
  testFramework(`${name} with clientSideCache`, {
    "reads the latest value": async ([first, second]) => {
      const client = create(first);
      client.on("error", () => {});
      await client.connect();
      using writer = await RespClient.connect(second);
      for (let value = 0; value < 100; value++) {
        await writer.pipeline([["SET", "{c}a", value], ["HSET", "{c}b", "field", value]]);
        const expected = [String(value), String(value)];
        await until(`the client reads ${value}`, async () => {
          const found = await Promise.all([client.get("{c}a"), client.hGet("{c}b", "field")]);
          return found.join() === expected.join();
        });
      }
      client.destroy();
    },
  }, { sanitize: false });
}

Deno.test("a client forgets all cached keys when a node is lost", async () => {
  const [first, second, third] = await startEmbeddedCluster(3);
  await using _first = first!;
  await using _second = second!;
  using reader = await RespClient.connect(first!.port, 3);
  {
    await using _third = third!;
    await ask(reader, "CLIENT", "TRACKING", "ON", "BCAST");
    await ask(reader, "GET", "k");
  }
  while ((await reader.replies(1))[0]!.items![1]!.type !== "_");
});
