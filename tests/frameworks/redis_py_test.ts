/** redis-py: transactions, blocking commands, subscriptions, databases and locks, with clients at both nodes. */
import { testFramework } from "../support/framework_nodes.ts";
import { type ScriptApp, startScriptApp } from "../support/script_app.ts";

/** Calls a function of redis_py_app.py. */
const call = (name: string) => (_ports: unknown, app: ScriptApp) => app.call(name);

testFramework("redis-py", {
  "runs pipelines as transactions, and repeats them until no watched key has changed": call("run_transactions"),
  "refuses a transaction whose keys have changed": call("refuse_changed_keys"),
  "waits for elements": call("wait_for_elements"),
  "gets messages of channels and patterns": call("get_messages"),
  "uses another database": call("use_databases"),
  "holds locks": call("hold_locks"),
  "finds the nodes as it finds servers with sentinels": call("ask_sentinels"),
}, {
  needs: ["python3-redis"],
  start: (ports) =>
    startScriptApp("python", "redis_py_app", ports.directUrls ?? ports.map((port) => `redis://127.0.0.1:${port}`), []),
});
