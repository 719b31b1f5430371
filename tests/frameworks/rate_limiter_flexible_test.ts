/** rate-limiter-flexible: servers that use different nodes share one limit. */
import { assertEquals } from "@std/assert";
import { Redis } from "ioredis6";
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { createClient } from "redis6";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { assertTimeLeft } from "../support/time_left.ts";

/** Opens a limiter per node, with the two Redis clients that it supports. */
async function open(ports: Ports, options: { points: number; duration: number; keyPrefix: string }) {
  const ioredis = new Redis(ports[0], "127.0.0.1");
  const nodeRedis = createClient({ socket: { host: "127.0.0.1", port: ports[1] } });
  await nodeRedis.connect();
  const limiters = [
    new RateLimiterRedis({ storeClient: ioredis, ...options }),
    new RateLimiterRedis({ storeClient: nodeRedis, useRedisPackage: true, ...options }),
  ] as const;
  const close = async () => {
    await ioredis.quit();
    await nodeRedis.close();
  };
  return { limiters, close };
}

/** Consumes a point. Returns false if the limit is reached. */
async function isAllowed(limiter: RateLimiterRedis, key: string, points = 1): Promise<boolean> {
  try {
    await limiter.consume(key, points);
    return true;
  } catch (reason) {
    if (reason instanceof RateLimiterRes) return false;
    throw reason;
  }
}

testFramework("rate-limiter-flexible", {
  "allows exactly the limit of each key": async (ports) => {
    const { limiters, close } = await open(ports, { points: 30, duration: 60, keyPrefix: "api" });
    const keys = Array.from({ length: 10 }, (_, i) => `10.0.0.${i}`);
    const allowed = await Promise.all(keys.map(async (key) => {
      const requests = Array.from({ length: 100 }, (_, i) => isAllowed(limiters[i % 2]!, key));
      return (await Promise.all(requests)).filter((isOk) => isOk).length;
    }));
    assertEquals(allowed, keys.map(() => 30));
    assertEquals((await limiters[1].get(keys[0]!))!.consumedPoints, 100);
    await close();
  },

  "changes, blocks and deletes a key": async (ports) => {
    const { limiters: [first, second], close } = await open(ports, { points: 5, duration: 60, keyPrefix: "login" });
    const since = Date.now();
    await first.consume("ann", 2);
    await second.penalty("ann", 2);
    await first.reward("ann", 1);
    const state = await second.get("ann");
    assertEquals([state!.consumedPoints, state!.remainingPoints], [3, 2]);
    assertTimeLeft(state!.msBeforeNext, 60_000, since);
    await first.block("ann", 30);
    assertEquals(await isAllowed(second, "ann"), false);
    assertEquals(await second.delete("ann"), true);
    assertEquals(await first.get("ann"), null);
    await first.set("ann", 4, 60);
    assertEquals([await isAllowed(second, "ann"), await isAllowed(first, "ann")], [true, false]);
    await close();
  },

  "allows more after the duration": async (ports) => {
    const { limiters: [first, second], close } = await open(ports, { points: 1, duration: 1, keyPrefix: "short" });
    assertEquals(await isAllowed(first, "k"), true);
    await until("the limit has expired", async () => await first.get("k") === null);
    assertEquals(await isAllowed(second, "k"), true);
    await close();
  },
}, { sanitize: false });
