/**
 * Runs a script: a few requests and faults in a fixed order. Afterwards all faults end, and the same checks judge every
 * script. Messages have fixed delays, so the seed only shifts the timers of the nodes.
 */
import type { Consistency } from "../../../core/pipeline/consistency.ts";
import { checkLog, findDifference } from "./checks.ts";
import type { Command } from "./data.ts";
import { type Call, checkHistory, isAnswered } from "./history.ts";
import { TIMINGS } from "./node.ts";
import { REPLICA_SET, ScriptedCluster } from "./scripted_cluster.ts";
import type { Settings } from "./settings.ts";
import type { Report, Violation } from "./violations.ts";

/** Long enough for a silent primary to be replaced. */
export const FAILOVER_MS = 3 * TIMINGS.primaryTimeout;
/** Long enough for a write to reach all datacenters, and longer than their clocks differ. */
export const SPREAD_MS = 40;
/** Long enough for retries, for a snapshot, and for entries that a datacenter gets back from others. */
export const SETTLE_MS = 4000;

export interface Script {
  /** What differs from `BASIC_SETTINGS`. */
  readonly settings?: Partial<Settings>;
  play(run: ScriptRun): void;
}

export class ScriptRun extends ScriptedCluster {
  readonly #calls: Call[] = [];
  readonly #report: Report;

  constructor(seed: number, settings: Script["settings"], report: Report) {
    super(seed, { ...settings, hasFixedDelays: true });
    this.#report = report;
  }

  /** Sends a request that needn't get a reply, and then waits for `ms`. */
  send(node: string, level: Consistency, command: Command, ms = 5): Call {
    const datacenter = this.cluster.datacenterOf(this.idOf(node));
    const call: Call = { command, level, datacenter, sentAt: this.now, reply: undefined, repliedAt: Infinity };
    this.#calls.push(call);
    this.submit(node, level, command, (reply) => {
      call.reply = reply;
      if (reply !== undefined) call.repliedAt = this.now;
    });
    this.wait(ms);
    return call;
  }
  /** Sends a request that must get a reply within `ms`, and stops at the moment of that reply. */
  call(node: string, level: Consistency, command: Command, ms = FAILOVER_MS): void {
    const call = this.send(node, level, command, 0);
    if (!isAnswered(call)) this.cluster.network.clock.advanceTo(this.now + ms, () => isAnswered(call));
    if (isAnswered(call)) return;
    this.#report("unavailable", `${command.name} ${command.key} at ${node} got no reply in ${ms} ms`);
  }
  /** Calls each command, and waits until all reachable replicas have it. */
  write(node: string, level: Consistency, ...commands: Command[]): void {
    for (const command of commands) {
      this.call(node, level, command);
      this.wait(SPREAD_MS);
    }
  }

  /** Ends all faults, lets the replicas catch up, and runs the checks. */
  finish(): void {
    if (this.cluster.settings.syncsInBackground) this.stallDisks(this.replicas, false);
    this.repair();
    this.wait(SETTLE_MS);
    const difference = findDifference(this.cluster, REPLICA_SET);
    if (difference !== undefined) this.#report("replicas-differ", difference);
    checkHistory(this.#calls, this.dataOf("A"), this.#report);
    for (const logs of this.cluster.replicaSets) checkLog(this.cluster, logs[REPLICA_SET]!, this.#report);
  }
}

/** `print` gets the messages. */
export function runScript({ settings, play }: Script, seed: number, print?: (line: string) => void): Violation[] {
  const violations: Violation[] = [];
  const report: Report = (kind, text) => violations.push({ kind, text });
  try {
    const run = new ScriptRun(seed, settings, report);
    if (print !== undefined) run.traceMessages((line) => print(`${run.now.toFixed(1).padStart(8)}  ${line}`));
    play(run);
    run.finish();
  } catch (error) {
    report("crash", (error as Error).stack ?? String(error));
  }
  return violations;
}
