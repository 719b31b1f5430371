/** Celery, with a worker at each node. */
import { FailureKind } from "../../core/pipeline/reply.ts";
import { testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Companion, type ScriptApp, startScriptApp } from "../support/script_app.ts";
import { startEngineNode } from "../support/test_node.ts";

const libraries = ["python3-redis", "python3-celery"];
const urlOf = (port: number) => `redis://127.0.0.1:${port}/0`;

function workerFor(url: string, index: number): Companion {
  const broker = ["--broker", url, "--result-backend", url];
  const options = ["--pool", "threads", "--concurrency", "2", "--loglevel", "INFO", "-n", `worker${index}`];
  return { args: ["-m", "celery", "-A", "celery_app", ...broker, "worker", ...options], readyText: " ready." };
}

/** Calls a function of celery_app.py. */
const call = (name: string) => (_ports: unknown, app: ScriptApp) => app.call(name);

testFramework("Celery", {
  "runs tasks at both nodes": call("run_tasks"),
  "runs groups, chords, chains and chunks": call("run_workflows"),
  "retries failed tasks": call("retry_tasks"),
  "runs delayed tasks when they are due": call("run_later"),
  "revokes a task": call("revoke_task"),
  "sends events": call("receive_events"),
  "runs urgent tasks first": call("run_urgent_first"),
  "runs the task of a killed worker again": call("kill_worker"),
}, {
  needs: libraries,
  inRegions: true,
  duringUpgrade: call("run_until_upgraded"),
  // Chords use several keys of the result backend, which has no prefix before Celery 5.3.
  rack: { hashTag: "{}", hashTagPrefixes: ["celery-taskset-meta-"] },
  async start(ports) {
    const urls = ports.map(urlOf);
    const app = await startScriptApp("python", "celery_app", urls, urls.map(workerFor));
    await app.call("set_up");
    return app;
  },
});

testWith(["redis-server", ...libraries], "a Celery worker goes on when Redis has restarted", async () => {
  const first = await startRedis();
  await using node = await startEngineNode(first, { serverRetryTimeoutMs: 100 });
  const url = urlOf(node.port);
  // A write that is in flight when Redis ends may have run. Celery doesn't go on after that error, so it sends none.
  const worker = workerFor(url, 0);
  const args = [...worker.args, "--without-heartbeat", "--without-gossip", "--without-mingle"];
  await using app = await startScriptApp("python", "celery_app", [url, url], [{ ...worker, args }]);
  await app.call("set_up");
  await until(
    "the worker waits for tasks",
    () => node.running.node.clients.list().some(({ replies }) => replies.isBlocked),
  );
  await first.stop();
  const { failures } = node.running.node.metrics.measures.clients;
  await until("the worker has got an error", () => failures[FailureKind.NotConnected]! > 0);
  await using _second = await startRedis({ port: first.port });
  await app.call("run_task_after_restart");
});
