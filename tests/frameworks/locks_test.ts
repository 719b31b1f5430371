/** redlock and redis-semaphore: a lock that was taken at one node is held at the other. */
import { assertEquals, assertRejects } from "@std/assert";
import { Redis } from "ioredis6";
import { Mutex, Semaphore } from "redis-semaphore";
import Redlock from "redlock";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/until.ts";

async function withClients(ports: Ports, body: (first: Redis, second: Redis) => Promise<void>): Promise<void> {
  const [first, second] = ports.map((port) => new Redis(port, "127.0.0.1"));
  await body(first!, second!);
  await first!.quit();
  await second!.quit();
}

testFramework("redlock", {
  "gives a lock to one holder": (ports) =>
    withClients(ports, async (...clients) => {
      const managers = clients.map((client) => new Redlock([client], { retryCount: 6_000, retryDelay: 10 }));
      let holders = 0;
      let count = 0;
      await Promise.all(Array.from({ length: 20 }, async (_, i) => {
        const lock = await managers[i % 2]!.lock("{redlock}order", 60_000);
        assertEquals(++holders, 1);
        count++;
        await new Promise((resolve) => setTimeout(resolve, 5));
        holders--;
        await lock.unlock();
      }));
      assertEquals(count, 20);
    }),

  "extends a lock, and refuses it to others": (ports) =>
    withClients(ports, async (...clients) => {
      const [first, second] = clients.map((client) => new Redlock([client], { retryCount: 0 }));
      const lock = await first!.lock(["{redlock}a", "{redlock}b"], 60_000);
      const extended = await lock.extend(600_000);
      await until("the lock is extended", async () => await clients[1].pttl("{redlock}b") > 60_000);
      await assertRejects(() => second!.lock("{redlock}b", 60_000));
      await extended.unlock();
      await (await second!.lock("{redlock}b", 60_000)).unlock();
    }),
}, { sanitize: false });

testFramework("redis-semaphore", {
  "gives a mutex to one holder": (ports) =>
    withClients(ports, async (first, second) => {
      const mutex = new Mutex(first, "order");
      const other = new Mutex(second, "order", { acquireAttemptsLimit: 1 });
      await mutex.acquire();
      assertEquals(await other.tryAcquire(), false);
      await mutex.release();
      assertEquals(await other.tryAcquire(), true);
      await other.release();
    }),

  "gives a semaphore to as many holders as it allows": (ports) =>
    withClients(ports, async (first, second) => {
      const semaphores = Array.from(
        { length: 5 },
        (_, i) => new Semaphore(i % 2 === 0 ? first : second, "workers", 3, { acquireAttemptsLimit: 1 }),
      );
      const acquired = [];
      for (const semaphore of semaphores) acquired.push(await semaphore.tryAcquire());
      assertEquals(acquired, [true, true, true, false, false]);
      await semaphores[0]!.release();
      assertEquals(await semaphores[4]!.tryAcquire(), true);
      for (const semaphore of semaphores.slice(1)) await semaphore.release();
    }),
}, { sanitize: false });
