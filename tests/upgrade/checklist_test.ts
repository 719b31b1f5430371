/** BullMQ on the production checklist's cluster, as a restricted user over TLS, while the operator changes releases. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Queue, Worker } from "bullmq";
import { HOST_NAME } from "../../conf/tools/torture/checklist.ts";
import { sleep } from "../../core/system/clock.ts";
import { checklistLine, startChecklistCluster } from "../support/cluster/checklist.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import { until } from "../support/until.ts";

const JOBS_PER_STEP = 3;

/** A producer and a worker at each node. Each reconnects to its own node. */
class Jobs implements AsyncDisposable {
  /** For each producer, the ids of the jobs that the cluster has acknowledged. */
  readonly #added: string[][];
  readonly #ran = new Set<string>();
  readonly #errors = new Set<string>();
  readonly #queues: Queue[];
  readonly #workers: Worker[];
  readonly #producing: Promise<unknown>;
  #isStopped = false;

  constructor(nodes: readonly Machine[]) {
    const connections = nodes.map(({ port, login }) => {
      const { ca, user: username, password } = login!;
      return { host: HOST_NAME, family: 4, port, username, password, tls: { ca }, retryStrategy: () => 200 };
    });
    this.#added = nodes.map(() => []);
    this.#queues = connections.map((connection) => new Queue("jobs", { connection }).on("error", this.#onError));
    // A job whose node has died with it runs again once its lock has expired.
    const recovery = { lockDuration: 5_000, stalledInterval: 1_000, maxStalledCount: 100, runRetryDelay: 200 };
    this.#workers = connections.map((connection) =>
      new Worker("jobs", ({ id }) => Promise.resolve(void this.#ran.add(id!)), { connection, ...recovery })
        .on("error", this.#onError)
    );
    this.#producing = Promise.all(this.#queues.map((queue, i) => this.#produce(queue, i)));
  }
  readonly #onError = ({ message }: Error) => void this.#errors.add(message);
  async #produce(queue: Queue, index: number): Promise<void> {
    for (let number = 0; !this.#isStopped; await sleep(400)) {
      const jobId = `job-${index}-${number++}`;
      await queue.add("task", {}, { jobId }).then(() => this.#added[index]!.push(jobId), this.#onError);
    }
  }

  /** Waits until every producer has added more jobs, and workers have run some of them. */
  async progress(): Promise<void> {
    const counts = this.#added.map(({ length }) => length + JOBS_PER_STEP);
    await until(
      "new jobs run",
      () => this.#added.every((ids, i) => ids.slice(counts[i]).some((id) => this.#ran.has(id))),
    );
  }
  /** Stops the producers, and asserts that every acknowledged job has run and is recorded as completed. */
  async assertComplete(): Promise<void> {
    this.#isStopped = true;
    await this.#producing;
    const queue = this.#queues[0]!;
    await until("the queue is empty", async () => await queue.getJobCountByTypes("waiting", "active") === 0);
    const completed = new Set(await queue.getRanges(["completed"], 0, -1));
    assertEquals(this.#added.flat().filter((id) => !this.#ran.has(id) || !completed.has(id)), []);
    assertEquals([...this.#errors].filter((message) => /NOPERM|NOAUTH|WRONGPASS|ACL/.test(message)), []);
  }
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#workers.map((one) => one.close(true)), ...this.#queues.map((one) => one.close())]);
  }
}

testWithRelease(
  PREVIOUS_RELEASE,
  [],
  "BullMQ loses no job in crashes, an upgrade and a return",
  async ({ program }) => {
    await using machines = await startChecklistCluster(program);
    const [a, b, c] = machines.nodes as [Machine, Machine, Machine];
    await using jobs = new Jobs(machines.nodes);
    const restart = async (node: Machine, release: "previous" | "new", signal: Deno.Signal = "SIGTERM") => {
      await node.succeed("healthcheck --safe-to-stop --wait=60");
      await node.stop(signal);
      if (release === "previous") node.start(checklistLine(node), program);
      else node.start(`${checklistLine(node)} --hold-upgrade`);
      await node.ready();
      await jobs.progress();
    };
    await machines.explain(async () => {
      await jobs.progress();
      await a.says("the cluster version is 0.7");
      for (const node of [a, b, c]) await restart(node, "new");
      assertStringIncludes((await c.run("status")).stdout, "from cluster version 0.7 to 0.8 is unfinished");
      // Each node is killed, so the primary is too.
      for (const node of [a, b, c]) await restart(node, "previous", "SIGKILL");
      for (const node of [c, b, a]) await restart(node, "new");
      assertEquals(await b.succeed("finish-upgrade"), "the cluster version is 0.8\n");
      await jobs.progress();
      await restart(a, "new", "SIGKILL");
      await jobs.assertComplete();
      await a.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
      await a.succeed("verify --timeout=30000");
      using client = await a.connect();
      assertMatch((await client.call("FLUSHALL")).text, /^NOPERM /);
    });
  },
);
