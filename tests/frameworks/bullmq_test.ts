/** BullMQ, with workers at both nodes. */
import { assert, assertEquals } from "@std/assert";
import { FlowProducer, type Job, Queue, QueueEvents, Worker, type WorkerOptions } from "bullmq";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEndlessJob } from "./endless_job.ts";

interface Task {
  readonly n: number;
}

const optionsFor = (port: number) => ({ connection: { host: "127.0.0.1", port }, prefix: "{bullmq}" });

/** Opens a queue at the first node, and a listener for its events at the second one. */
async function open(name: string, ports: Ports) {
  const queue = new Queue<Task>(name, optionsFor(ports[0]));
  const events = new QueueEvents(name, optionsFor(ports[1]));
  await events.waitUntilReady();
  // Each result that is awaited is a listener.
  for (const emitter of [queue, events]) emitter.setMaxListeners(0);
  const workers: Worker<Task>[] = [];
  return {
    queue,
    events,
    startWorker(port: number, process: (job: Job<Task>) => Promise<unknown>, options: Partial<WorkerOptions> = {}) {
      const worker = new Worker<Task>(name, process, { ...optionsFor(port), ...options });
      workers.push(worker);
      return worker;
    },
    /** Returns the results of jobs, or the messages of their errors. */
    resultsOf: (jobs: readonly Job<Task>[]) =>
      Promise.all(jobs.map((job) => job.waitUntilFinished(events, 60_000).catch((error: Error) => error.message))),
    async close() {
      for (const part of [...workers, events, queue]) await part.close();
    },
  };
}

testFramework("BullMQ", {
  "runs jobs at both nodes": async (ports) => {
    const { queue, startWorker, resultsOf, close } = await open("sums", ports);
    const jobs = await queue.addBulk(Array.from({ length: 100 }, (_, n) => ({ name: "add", data: { n } })));
    const ranBy = [0, 0];
    for (const [i, port] of ports.entries()) {
      const process = (job: Job<Task>) => {
        ranBy[i]!++;
        return Promise.resolve(job.data.n + 1);
      };
      startWorker(port, process, { concurrency: 5 });
    }
    assertEquals(await resultsOf(jobs), jobs.map((_, n) => n + 1));
    assertEquals(ranBy[0]! + ranBy[1]!, jobs.length);
    assert(ranBy.every((count) => count > 0), `jobs by worker: ${ranBy}`);
    await close();
  },

  "retries failed jobs, and keeps those that fail again": async (ports) => {
    const { queue, startWorker, resultsOf, close } = await open("failing", ports);
    const tries: number[] = [];
    startWorker(ports[1], (job) => {
      tries.push(job.data.n);
      return job.data.n === 1 && job.attemptsMade === 2 ? Promise.resolve("done") : Promise.reject(new Error("no"));
    });
    const opts = { attempts: 3, backoff: { type: "fixed", delay: 20 } };
    const jobs = await queue.addBulk([1, 2].map((n) => ({ name: "fail", data: { n }, opts })));
    assertEquals(await resultsOf(jobs), ["done", "no"]);
    assertEquals(tries.toSorted(), [1, 1, 1, 2, 2, 2]);
    assertEquals((await queue.getFailed()).map(({ data }) => data.n), [2]);
    await close();
  },

  "runs jobs by priority, and delayed ones when they are due": async (ports) => {
    const { queue, startWorker, resultsOf, close } = await open("ordered", ports);
    const order: number[] = [];
    const delayed = await queue.add("task", { n: 4 }, { delay: 300 });
    const urgent = await queue.addBulk([3, 1, 2].map((n) => ({ name: "task", data: { n }, opts: { priority: n } })));
    startWorker(ports[1], (job) => Promise.resolve(void order.push(job.data.n)));
    await resultsOf([delayed, ...urgent]);
    // On a slow machine the delayed job may be due before all others have run.
    assertEquals(order.filter((n) => n !== 4), [1, 2, 3]);
    const { processedOn, timestamp } = (await queue.getJob(delayed.id!))!;
    assert(processedOn! - timestamp >= 300, `it ran after ${processedOn! - timestamp} ms`);
    await close();
  },

  "repeats jobs": async (ports) => {
    const { queue, startWorker, close } = await open("repeated", ports);
    let runs = 0;
    startWorker(ports[1], () => Promise.resolve(void runs++));
    await queue.upsertJobScheduler("often", { every: 50 }, { name: "task", data: { n: 1 } });
    await until("the job ran three times", () => runs >= 3);
    assertEquals(await queue.removeJobScheduler("often"), true);
    assertEquals(await queue.getJobSchedulers(), []);
    await close();
  },

  "runs a job after its children, and sends events": async (ports) => {
    const { events, startWorker, close } = await open("flows", ports);
    const seen: string[] = [];
    events.on("progress", ({ data }) => seen.push(`progress ${data}`));
    events.on("completed", ({ returnvalue }) => seen.push(`completed ${returnvalue}`));
    for (const port of ports) {
      startWorker(port, async (job) => {
        const children = Object.values(await job.getChildrenValues<number>());
        if (children.length > 0) await job.updateProgress(50);
        return children.reduce((sum, n) => sum + n, job.data.n);
      });
    }
    const flow = new FlowProducer(optionsFor(ports[0]));
    const child = (n: number) => ({ name: "child", queueName: "flows", data: { n } });
    await flow.add({ name: "parent", queueName: "flows", data: { n: 100 }, children: [child(1), child(2)] });
    await until("the parent is completed", () => seen.includes("completed 103"));
    assertEquals(seen.toSorted(), ["completed 1", "completed 103", "completed 2", "progress 50"]);
    await flow.close();
    await close();
  },

  "finishes its jobs before it closes": async (ports) => {
    const { queue, startWorker, close } = await open("closing", ports);
    const { promise, resolve } = Promise.withResolvers<void>();
    let isRunning = false;
    const worker = startWorker(ports[1], () => {
      isRunning = true;
      return promise;
    });
    const job = await queue.add("task", { n: 1 });
    await until("the job is running", () => isRunning);
    const closed = worker.close();
    resolve();
    await closed;
    assertEquals(await job.getState(), "completed");
    await close();
  },

  "runs the job of a killed worker again": async (ports) => {
    const { queue, startWorker, resultsOf, close } = await open("killed", ports);
    const job = await queue.add("task", { n: 1 });
    const killed = await startEndlessJob({ framework: "BullMQ", port: ports[0], queue: "killed" });
    assertEquals(await job.getState(), "active");
    killed.terminate();
    startWorker(ports[1], () => Promise.resolve("done"), { stalledInterval: 100 });
    assertEquals(await resultsOf([job]), ["done"]);
    await close();
  },
}, {
  async duringUpgrade(ports) {
    const { queue, startWorker, close } = await open("upgrades", ports);
    using client = await RespClient.connect(ports[0]);
    const ran = new Set<number>();
    for (const port of ports) startWorker(port, ({ data: { n } }) => Promise.resolve(ran.add(n).size));
    let count = 0;
    while ((await client.call("EXISTS", "upgraded")).text === "0") await queue.add("task", { n: count++ });
    await until("all jobs have run", () => ran.size === count);
    await until("the queue says so", async () => await queue.getCompletedCount() === count);
    await close();
  },
});
