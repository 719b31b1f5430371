/** rq, the Python job queue, with a worker at each node. */
import { testFramework } from "../support/framework_nodes.ts";
import { type ScriptApp, startScriptApp } from "../support/script_app.ts";

/** Calls a function of rq_app.py. */
const call = (name: string) => (_ports: unknown, app: ScriptApp) => app.call(name);

testFramework("rq", {
  "runs jobs at both nodes, also such that depend on others": call("run_jobs"),
  "retries failed jobs, and keeps those that fail again": call("retry_jobs"),
  "runs delayed jobs when they are due": call("run_later"),
  "runs jobs of urgent queues first": call("run_urgent_first"),
  "stops a running job": call("stop_job"),
  "finishes the job of a worker that shuts down": call("shut_down"),
  "runs the job of a killed worker again": call("kill_worker"),
}, {
  needs: ["python3-redis", "python3-rq"],
  inRegions: true,
  rack: { hashTagPrefixes: ["rq:"] },
  start(ports) {
    const urls = ports.map((port) => `redis://127.0.0.1:${port}/0`);
    const workers = urls.map((url, i) => ({
      args: ["-m", "rq.cli", "worker", "--url", url, "--name", `worker${i + 1}`, "--with-scheduler"],
      readyText: "Listening on",
    }));
    return startScriptApp("python", "rq_app", urls, workers);
  },
});
