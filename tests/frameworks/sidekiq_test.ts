/** Sidekiq, with a process at each node. */
import { testFramework } from "../support/framework_nodes.ts";
import { type ScriptApp, startScriptApp } from "../support/script_app.ts";

/** Calls a function of sidekiq_app.rb. */
const call = (name: string) => (_ports: unknown, app: ScriptApp) => app.call(name);

testFramework("Sidekiq", {
  "runs jobs at both nodes": call("run_jobs"),
  "retries failed jobs, and keeps those that fail again": call("retry_jobs"),
  "runs delayed jobs when they are due": call("run_later"),
  "shows and changes queues": call("manage_queues"),
  "runs jobs of urgent queues first": call("run_urgent_first"),
  "runs the job of a process that shuts down in another one": call("shut_down"),
}, {
  needs: ["ruby-sidekiq", "ruby-redis-namespace"],
  inRegions: true,
  duringUpgrade: call("run_until_upgraded"),
  start(ports) {
    const urls = ports.map((port) => `redis://127.0.0.1:${port}/0`);
    const app = new URL("sidekiq_app.rb", import.meta.url).pathname;
    const processes = urls.map((url) => ({
      // When it shuts down it waits for 3 seconds. Its idle threads take jobs for up to 2.
      args: ["/usr/bin/sidekiq", "-r", app, "-c", "3", "-t", "3"],
      env: { REDIS_URL: url },
      readyText: "Running in",
    }));
    return startScriptApp("ruby", "sidekiq_app", urls, processes);
  },
});
