/** rate-limit-redis: HTTP servers that use different nodes share the limits of express-rate-limit. */
import { assertEquals } from "@std/assert";
import type { Options } from "express-rate-limit";
import { RedisStore } from "rate-limit-redis";
import { createClient } from "redis6";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { assertTimeLeft } from "../support/time_left.ts";

async function openStores(ports: Ports, windowMs: number) {
  const clients = ports.map((port) => createClient({ socket: { host: "127.0.0.1", port } }));
  for (const client of clients) await client.connect();
  const [first, second] = clients.map((client) => {
    const store = new RedisStore({ sendCommand: (...args: string[]) => client.sendCommand(args) });
    store.init({ windowMs } as Options);
    return store;
  });
  const close = async () => {
    for (const client of clients) await client.close();
  };
  return { first: first!, second: second!, close };
}

testFramework("rate-limit-redis", {
  "counts the requests of both servers": async (ports) => {
    const { first, second, close } = await openStores(ports, 60_000);
    const since = Date.now();
    const hits = await Promise.all(
      Array.from({ length: 40 }, (_, i) => (i % 2 === 0 ? first : second).increment("ann")),
    );
    assertEquals(hits.map(({ totalHits }) => totalHits).toSorted((a, b) => a - b), hits.map((_, i) => i + 1));
    assertTimeLeft(hits[0]!.resetTime!.getTime() - Date.now(), 60_000, since);
    await second.decrement("ann");
    assertEquals((await first.get("ann"))!.totalHits, 39);
    await first.resetKey("ann");
    assertEquals((await second.increment("ann")).totalHits, 1);
    await close();
  },

  "counts from 1 again after the window": async (ports) => {
    const { first, second, close } = await openStores(ports, 500);
    assertEquals((await first.increment("bob")).totalHits, 1);
    await until("the window has ended", async () => (await first.get("bob"))?.totalHits !== 1);
    assertEquals((await second.increment("bob")).totalHits, 1);
    await close();
  },
}, { sanitize: false });
