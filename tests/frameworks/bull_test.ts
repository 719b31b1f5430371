/** bull, with workers at both nodes. */
import { assert, assertEquals } from "@std/assert";
import Bull from "bull";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { startEndlessJob } from "./endless_job.ts";

interface Task {
  readonly n: number;
}

/** Opens the queue at each node, as the processes of an application do. */
async function open(name: string, ports: Ports, settings: Bull.AdvancedSettings = {}) {
  const at = (port: number) =>
    new Bull<Task>(name, { redis: { host: "127.0.0.1", port }, prefix: "{bull}", settings }).isReady();
  const queues = [await at(ports[0]), await at(ports[1])] as const;
  // Each result that is awaited is a listener.
  for (const queue of queues) queue.setMaxListeners(0);
  return { queues, close: () => Promise.all(queues.map(closeQueue)) };
}

/** bull starts its timer for delayed jobs again if a reply arrives while it closes (`updateDelayTimer`). */
async function closeQueue(queue: Bull.Queue & { readonly delayTimer?: number }): Promise<void> {
  await queue.close();
  clearTimeout(queue.delayTimer);
}

/**
 * Returns the results of jobs, or the messages of their errors. Calls `start` when it waits for them: bull would notice
 * an earlier result only after 5 seconds.
 */
async function resultsOf(jobs: readonly Bull.Job[], start: () => unknown): Promise<unknown[]> {
  const results = Promise.all(jobs.map((job) => job.finished().catch((error: Error) => error.message)));
  const awaited = () =>
    jobs.reduce((count, { queue }) => Math.min(count, queue.listenerCount("global:failed")), Infinity);
  await until("it waits for all results", () => awaited() >= jobs.length);
  start();
  return await results;
}

testFramework("bull", {
  "runs jobs at both nodes, and both see their events": async (ports) => {
    const { queues, close } = await open("sums", ports);
    const [queue] = queues;
    const ranBy = [0, 0];
    const progress: string[][] = [[], []];
    queues.forEach((queue, i) => queue.on("global:progress", (id: string) => progress[i]!.push(id)));
    const jobs = await queue.addBulk(Array.from({ length: 100 }, (_, n) => ({ data: { n } })));
    const results = await resultsOf(jobs, () => {
      queues.forEach((queue, i) =>
        queue.process(5, async (job) => {
          ranBy[i]!++;
          await job.progress(50);
          return job.data.n + 1;
        })
      );
    });
    assertEquals(results, jobs.map((_, n) => n + 1));
    await until("both nodes got all events", () => progress.every((ids) => ids.length === jobs.length));
    assert(ranBy.every((count) => count > 0), `jobs by worker: ${ranBy}`);
    assertEquals((await queue.getJobCounts()).completed, jobs.length);
    await close();
  },

  "retries failed jobs, and keeps those that fail again": async (ports) => {
    const { queues: [queue, worker], close } = await open("failing", ports);
    const tries: number[] = [];
    const opts = { attempts: 3, backoff: { type: "fixed", delay: 20 } };
    const jobs = await queue.addBulk([{ data: { n: 1 }, opts }, { data: { n: 2 }, opts }]);
    const results = await resultsOf(jobs, () => {
      worker.process((job) => {
        tries.push(job.data.n);
        return job.data.n === 1 && job.attemptsMade === 2 ? Promise.resolve("done") : Promise.reject(new Error("no"));
      });
    });
    assertEquals(results, ["done", "no"]);
    assertEquals(tries.toSorted(), [1, 1, 1, 2, 2, 2]);
    assertEquals((await queue.getFailed()).map(({ data }) => data.n), [2]);
    await close();
  },

  "runs jobs by priority, and delayed ones when they are due": async (ports) => {
    const { queues: [queue, worker], close } = await open("ordered", ports);
    const order: number[] = [];
    const delayed = await queue.add({ n: 4 }, { delay: 200 });
    const urgent = await queue.addBulk([3, 1, 2].map((n) => ({ data: { n }, opts: { priority: n } })));
    await resultsOf([delayed, ...urgent], () => {
      worker.process((job) => void order.push(job.data.n));
    });
    // On a slow machine the delayed job may be due before all others have run.
    assertEquals(order.filter((n) => n !== 4), [1, 2, 3]);
    const { processedOn, timestamp } = (await queue.getJob(delayed.id))!;
    assert(processedOn! - timestamp >= 200, `it ran after ${processedOn! - timestamp} ms`);
    await close();
  },

  "repeats jobs": async (ports) => {
    const { queues: [queue, worker], close } = await open("repeated", ports);
    let runs = 0;
    worker.process(() => void runs++);
    await queue.add({ n: 1 }, { repeat: { every: 50 } });
    await until("the job ran three times", () => runs >= 3);
    // It would add the next run of a job that it has begun.
    await worker.close();
    const [repeatable] = await queue.getRepeatableJobs();
    await queue.removeRepeatableByKey(repeatable!.key);
    assertEquals(await queue.getRepeatableJobs(), []);
    await close();
  },

  "finishes its jobs before it closes": async (ports) => {
    const { queues: [queue, worker], close } = await open("closing", ports);
    const { promise, resolve } = Promise.withResolvers<void>();
    let isRunning = false;
    worker.process(() => {
      isRunning = true;
      return promise;
    });
    const job = await queue.add({ n: 1 });
    await until("the job is running", () => isRunning);
    const closed = worker.close();
    resolve();
    await closed;
    assertEquals(await job.getState(), "completed");
    await close();
  },

  "runs the job of a killed worker again": async (ports) => {
    const { queues: [queue, other], close } = await open("killed", ports, { stalledInterval: 100, guardInterval: 100 });
    const job = await queue.add({ n: 1 });
    const killed = await startEndlessJob({ framework: "bull", port: ports[0], queue: "killed" });
    assertEquals(await job.getState(), "active");
    killed.terminate();
    const results = await resultsOf([job], () => {
      other.process(() => Promise.resolve("done"));
    });
    assertEquals(results, ["done"]);
    await close();
  },
});
