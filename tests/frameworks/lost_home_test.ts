/** BullMQ and Redlock with their defaults, while their home is lost. `JOBS=10000` sets the number of jobs. */
import { assertEquals, assertGreater } from "@std/assert";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis6";
import Redlock from "redlock";
import { sleep } from "../../core/system/clock.ts";
import { Regions } from "../support/cluster/regions.ts";
import { until } from "../support/until.ts";

const JOBS = Number(Deno.env.get("JOBS") ?? 1_000);
const CONCURRENCY = 50;
/** Producers pause at this many waiting jobs, so that they still add jobs after the loss. */
const WAITING_MAX = 200;

Deno.test("BullMQ runs each job once, and Redlock has one holder, through the loss of their home", async () => {
  await using regions = await Regions.start("datacenter", ["eu", "us", "ap"]);
  await regions.cluster.runCommand(regions.nodesIn("eu")[0]!, ["home", "--all", "eu", "--then", "us,ap"]);
  await using parts = new AsyncDisposableStack();
  const runs = Array.from({ length: JOBS }, () => 0);
  const errors: string[] = [];
  let [added, completed, holders, locksAfterLoss, isLost] = [0, 0, 0, 0, false];

  const sites = ["us", "ap"].map((region) => {
    const connection = { host: "127.0.0.1", port: regions.nodesIn(region)[0]!.ports.clients };
    const worker = new Worker<{ n: number }>("mail", ({ data }) => Promise.resolve(++runs[data.n]!), {
      connection,
      concurrency: CONCURRENCY,
    });
    worker.on("completed", () => completed++).on("error", ({ message }) => errors.push(message));
    worker.on("stalled", (id) => errors.push(`job ${id} has stalled`));
    parts.defer(() => worker.close());
    const client = parts.adopt(new Redis(connection), (client) => client.disconnect());
    const locks = new Redlock([client], { retryCount: -1, retryDelay: 20 });
    locks.on("clientError", ({ message }: Error) => errors.push(message));
    return { locks, queue: parts.adopt(new Queue("mail", { connection }), (queue) => queue.close()) };
  });
  const isOver = () => completed >= JOBS || errors.length > 0;
  const produce = async ({ queue }: typeof sites[number]) => {
    while (added < JOBS && !isOver()) {
      if (added - completed < WAITING_MAX) await queue.add("send", { n: added++ });
      else await sleep(10);
    }
  };
  const lock = async ({ locks }: typeof sites[number]) => {
    while (!isOver()) {
      const held = await locks.lock("order", 60_000);
      assertEquals(++holders, 1);
      await sleep(20);
      holders--;
      locksAfterLoss += Number(isLost);
      await held.unlock();
    }
  };
  const lose = async () => {
    await until("a third of the jobs is completed", () => completed >= JOBS / 3, 30 * JOBS + 60_000);
    regions.lose(regions.nodesIn("eu"));
    isLost = true;
  };
  const producers = sites.flatMap((site) => Array.from({ length: CONCURRENCY }, () => produce(site)));
  await Promise.all([lose(), ...producers, ...sites.map(lock)]);

  assertEquals(errors, []);
  assertEquals(runs.flatMap((count, n) => count === 1 ? [] : [`job ${n} ran ${count} times`]), []);
  assertGreater(locksAfterLoss, 2);
  for (const { queue } of sites) {
    const counts = await queue.getJobCounts("completed", "failed", "active", "waiting");
    assertEquals([counts.completed, counts.failed, counts.active, counts.waiting], [JOBS, 0, 0, 0]);
  }
});
