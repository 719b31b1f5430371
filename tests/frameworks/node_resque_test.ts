/** node-resque, with workers at both nodes. */
import { assert, assertEquals } from "@std/assert";
import resque, { type Jobs, Queue, Scheduler, Worker } from "node-resque";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { startEndlessJob } from "./endless_job.ts";

const connectionTo = (port: number) => ({ host: "127.0.0.1", port, namespace: "{resque}" });

/** Starts a worker at each node, with a name of its own, and a scheduler at the second one. */
async function start(ports: Ports, queues: string[], jobs: Jobs, stuckWorkerTimeout = 3_600_000) {
  const queue = new Queue({ connection: connectionTo(ports[0]) }, jobs);
  await queue.connect();
  const workers = ports.map((port, i) =>
    new Worker({ connection: connectionTo(port), queues, name: `worker${i}`, timeout: 20 }, jobs)
  );
  const scheduler = new Scheduler({
    connection: connectionTo(ports[1]),
    timeout: 50,
    stuckWorkerTimeout,
    retryStuckJobs: true,
  }, jobs);
  const errors: unknown[] = [];
  for (const part of [queue, ...workers, scheduler]) part.on("error", (error: unknown) => errors.push(error));
  const run = async () => {
    for (const worker of workers) {
      await worker.connect();
      await worker.start();
    }
    await scheduler.connect();
    await scheduler.start();
  };
  const stop = async () => {
    for (const worker of workers) await worker.end();
    await scheduler.end();
    await queue.end();
    assertEquals(errors, []);
  };
  return { queue, workers, run, stop };
}

testFramework("node-resque", {
  "runs jobs at both nodes, urgent queues first": async (ports) => {
    const done: string[] = [];
    const add = {
      async perform(text: string) {
        if (done.push(text) === 1) await until("the other worker has a job", () => done.length > 1);
      },
    };
    const { queue, workers, run, stop } = await start(ports, ["urgent", "other"], { add });
    const ranBy = [0, 0];
    workers.forEach((worker, i) => worker.on("success", () => ranBy[i]!++));
    for (let i = 0; i < 50; i++) await queue.enqueue("other", "add", [`other ${i}`]);
    for (let i = 0; i < 10; i++) await queue.enqueue("urgent", "add", [`urgent ${i}`]);
    assertEquals([await queue.length("urgent"), await queue.length("other")], [10, 50]);
    await run();
    await until("all jobs are done", () => ranBy[0]! + ranBy[1]! === 60);
    assertEquals(new Set(done).size, 60);
    // One worker may not have begun its last urgent job when the other one finds that queue empty.
    assert(done.slice(0, 9).every((text) => text.startsWith("urgent")), done.join());
    assert(ranBy.every((count) => count > 0), `jobs by worker: ${ranBy}`);
    assertEquals(Object.keys(await queue.workers()).toSorted(), ["worker0", "worker1"]);
    assertEquals(Number((await queue.stats()).processed), 60);
    await stop();
  },

  "runs delayed jobs when they are due, and retries failed ones": async (ports) => {
    const ran: { name: string; at: number }[] = [];
    const task = {
      plugins: [resque.Plugins.Retry],
      // The delay is in ms, but the plugin forgets the number of attempts after as many seconds.
      pluginOptions: { Retry: { retryLimit: 2, retryDelay: 100 } },
      perform: (name: string) => {
        ran.push({ name, at: Date.now() });
        return name === "fails" ? Promise.reject(new Error("no")) : Promise.resolve();
      },
    };
    const { queue, run, stop } = await start(ports, ["tasks"], { task });
    const due = Date.now() + 1000;
    await queue.enqueueAt(due, "tasks", "task", ["delayed"]);
    assertEquals((await queue.timestamps()).length, 1);
    await run();
    await queue.enqueue("tasks", "task", ["fails"]);
    await until("the job has failed for good", async () => await queue.failedCount() === 1);
    await until("the delayed job has run", () => ran.some(({ name }) => name === "delayed"));
    assertEquals(ran.map(({ name }) => name).toSorted(), ["delayed", "fails", "fails"]);
    // Resque rounds to seconds.
    assert(ran.find(({ name }) => name === "delayed")!.at >= due - 1000);
    const [failed] = await queue.failed(0, -1);
    assertEquals([failed!.payload.args, failed!.error], [["fails"], "no"]);
    await queue.removeFailed(failed!);
    await stop();
  },

  "runs the job of a killed worker again": async (ports) => {
    let runs = 0;
    const task = { perform: () => Promise.resolve(void runs++) };
    const { queue, run, stop } = await start(ports, ["killed"], { task }, 2_000);
    await queue.enqueue("killed", "task");
    const killed = await startEndlessJob({ framework: "node-resque", port: ports[0], queue: "killed" });
    killed.terminate();
    assertEquals(Object.keys(await queue.allWorkingOn()), ["killed"]);
    await run();
    await until("the job has run", () => runs === 1);
    assertEquals([await queue.failedCount(), await queue.length("killed")], [0, 0]);
    await stop();
  },
}, { sanitize: false });
