/** BullMQ with its defaults in two regions, while the home of its keys moves. `JOBS=10000` sets the number of jobs. */
import { assert, assertEquals } from "@std/assert";
import { Queue, Worker } from "bullmq";
import { Regions, TWO_DATACENTERS } from "../support/cluster/regions.ts";
import { until } from "../support/until.ts";

const JOBS = Number(Deno.env.get("JOBS") ?? 2_000);
const CONCURRENCY = 20;
/** Producers pause at this many waiting jobs, so that they still add jobs during the move. */
const WAITING_MAX = 200;

Deno.test("BullMQ runs each job once in two regions, through a planned move", async () => {
  await using regions = await Regions.start("datacenter", TWO_DATACENTERS);
  await using parts = new AsyncDisposableStack();
  const runs = Array.from({ length: JOBS }, () => 0);
  const errors: string[] = [];
  const phases = new Set<string>();
  let [phase, added, completed] = ["before", 0, 0];

  const queues = ["eu", "us"].map((region) => {
    const [first, second] = regions.nodesIn(region).map(({ ports }) => ({ host: "127.0.0.1", port: ports.clients }));
    const worker = new Worker<{ n: number }>("mail", async ({ data }) => {
      const [began, other] = [phase, region === "eu" ? "us" : "eu"];
      phases.add(`${region} ran jobs ${began}`);
      // Otherwise the worker at the home could take all jobs.
      await until(`${other} runs a job`, () => phase !== began || phases.has(`${other} ran jobs ${began}`));
      return ++runs[data.n]!;
    }, { connection: second!, concurrency: CONCURRENCY });
    worker.on("completed", () => completed++).on("error", ({ message }) => errors.push(message));
    worker.on("stalled", (id) => errors.push(`job ${id} has stalled`));
    parts.defer(() => worker.close());
    return { region, queue: parts.adopt(new Queue("mail", { connection: first! }), (queue) => queue.close()) };
  });
  const produce = async ({ region, queue }: typeof queues[number]) => {
    // The last quarter is for the time after the move, however long that takes.
    const mayAdd = () => added - completed < WAITING_MAX && (phase === "after" || added < JOBS * 3 / 4);
    while (added < JOBS) {
      if (!mayAdd()) await until("more jobs can be added", () => mayAdd() || added === JOBS);
      else {
        await queue.add("send", { n: added++ });
        phases.add(`${region} added jobs ${phase}`);
      }
    }
  };
  const move = async () => {
    await until("a quarter of the jobs is completed", () => completed >= JOBS / 4, 30 * JOBS + 60_000);
    phase = "during";
    await regions.setHome("bull:", "us");
    phase = "after";
  };
  await Promise.all([move(), ...queues.flatMap((queue) => Array.from({ length: CONCURRENCY }, () => produce(queue)))]);
  await until("all jobs are completed", () => completed >= JOBS || errors.length > 0);

  assertEquals(errors, []);
  assertEquals(runs.flatMap((count, n) => count === 1 ? [] : [`job ${n} ran ${count} times`]), []);
  assert(phases.size === 12, `expected both regions to add and run jobs in each phase, got: ${[...phases].join(", ")}`);
  for (const { queue } of queues) {
    const counts = await queue.getJobCounts("completed", "failed", "active", "waiting");
    assertEquals([counts.completed, counts.failed, counts.active, counts.waiting], [JOBS, 0, 0, 0]);
  }
});
