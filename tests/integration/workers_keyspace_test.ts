/** The workers of a single machine have one keyspace, also when their number changes. */
import { assertEquals, assertMatch } from "@std/assert";
import { Machine } from "../support/cluster/machine.ts";
import { killWorker } from "../support/cluster/workers.ts";
import { freePorts, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";

const keys = Array.from({ length: 40 }, (_, i) => `key:${i}`);
const SUM = "local sum = 0 for _, key in ipairs(ARGV) do sum = sum + redis.call('INCR', key) end return sum";

/** Increments all keys in a script that doesn't declare them. */
async function assertCount(machine: Machine, count: number): Promise<void> {
  using client = await machine.connect();
  assertEquals((await client.call("EVAL", SUM, 0, ...keys)).text, String(count * keys.length), machine.log);
  assertEquals((await client.call("MGET", ...keys)).items?.map(({ text }) => +text), keys.map(() => count));
}
/** The logs of the workers end when they have had no transaction since their start. */
async function stopWithoutLogs(machine: Machine): Promise<void> {
  await until(
    "the logs have ended",
    () => machine.log.match(/replication factor 1, no replication log/g)?.length === 2,
  );
  await machine.stop();
}

if (Deno.build.os === "linux") {
  Deno.test("workers with files keep their keys through kills, other numbers of workers, and gossip", async () => {
    await using machine = new Machine();
    const servers = "embedded:node.db";
    await machine.startWith({ servers, workers: 3 });
    await assertCount(machine, 1);
    await killWorker(machine, 2);
    await assertCount(machine, 2);
    await machine.stop();
    await machine.startWith({ servers, workers: 2 });
    await assertCount(machine, 3);
    await machine.stop();
    const gossip = { servers, workers: 2, enable_gossip: true, tokens: 0, dyn_listen: `127.0.0.1:${freePorts(2)}` };
    assertMatch(
      (await machine.runWith(gossip)).stderr + machine.log,
      /may be unfinished. Start the machine with its former/,
    );
    await machine.startWith({ servers, workers: 2 });
    await stopWithoutLogs(machine);
    await machine.startWith(gossip);
    await assertCount(machine, 4);
  });

  Deno.test("workers in memory run transactions after one was killed", async () => {
    await using machine = new Machine();
    await machine.startWith({ workers: 2 });
    for (const worker of [1, 2]) {
      await assertCount(machine, 1);
      await killWorker(machine, worker);
      using client = await machine.connect();
      assertEquals((await client.call("FLUSHALL")).text, "OK");
    }
    await assertCount(machine, 1);
  });

  Deno.test("the number of workers doesn't change while keys are kept together", async () => {
    await using machine = new Machine();
    const servers = "embedded:node.db";
    await machine.startWith({ servers, workers: 2 });
    await assertCount(machine, 1);
    await machine.fetch("/keep_together/add?prefix=key:");
    await until("the keys have moved", () => machine.log.includes("are now kept together"));
    await machine.stop();
    assertMatch((await machine.runWith({ servers, workers: 3 })).stderr + machine.log, /keep-together --undo/);
    await machine.startWith({ servers, workers: 2 });
    await assertCount(machine, 2);
  });

  testWith(["redis-server"], "workers in front of Redis have one keyspace, also after a restart", async () => {
    await using first = await startRedis();
    await using second = await startRedis();
    await using machine = new Machine();
    for (const count of [1, 2]) {
      await machine.startWith({
        workers: 2,
        servers: JSON.stringify([first, second].map(({ port }) => `127.0.0.1:${port}:1`)),
      });
      await assertCount(machine, count);
      await machine.stop();
    }
  });
}
