/** Measures what the health checks can't read from a counter: the stalls of this process, and its server's load. */
import { CPU_STRETCH, WAIT_MS_MAX } from "../health/symptom.ts";
import type { Speed } from "../messages/messages.ts";
import type { RunningLogsOptions } from "./options.ts";

/** A CPU limit stops a process for a part of every 100 ms, which the heartbeat's timer can miss every time. */
const STALL_PROBE_MS = 10;
/** Such probes cost 1 % of a core, so they end this long after a stall. Then one per heartbeat runs, at varying times. */
const WATCHED_MS = 2000;
/** A process that uses less of a core reaches no such limit, and is spared the probes. */
const PROBED_CPU_PERCENT = 5;
/** The server's load is measured over at least this time, which makes it known within the first period. */
const SERVER_PROBE_MS = 500;

type Clock = Pick<RunningLogsOptions["clock"], "now" | "cpuMs">;

/** A stall is time in which a timer is due, and which the process doesn't spend working. */
export class StallMeter {
  /** The totals so far. */
  stalledMs = 0;
  cpuMs = 0;
  #readAt = -Infinity;
  #stalledAt = -Infinity;
  #searchedMs = 0;

  /** `isExcused` is true after a pause that the node has announced. */
  constructor(
    readonly clock: Clock,
    readonly after: (ms: number, task: () => void) => void,
    readonly isExcused: () => boolean,
  ) {}

  /** Called every `intervalMs`, `lateMs` after it was due. */
  tick(intervalMs: number, lateMs: number, { cpuPercent, lagMs }: Pick<Speed, "cpuPercent" | "lagMs">): void {
    const now = this.clock.now();
    this.#read(now - lateMs);
    // A timer that is a little late every time has fallen into step with the stalls.
    if (cpuPercent <= PROBED_CPU_PERCENT && lagMs <= STALL_PROBE_MS / 2) return;
    const probe = (ms: number) => this.after(ms, () => this.#read(now + ms));
    if (now - this.#stalledAt < WATCHED_MS) {
      for (let ms = STALL_PROBE_MS; ms < intervalMs; ms += STALL_PROBE_MS) probe(ms);
    } else probe(this.#searchedMs = (this.#searchedMs + 3 * STALL_PROBE_MS) % intervalMs);
  }
  #read(dueAt: number): void {
    const [now, cpuMs] = [this.clock.now(), this.clock.cpuMs?.() ?? 0];
    // Two timers can be late for the same stall.
    const ms = now - Math.max(dueAt, this.#readAt) - CPU_STRETCH * (cpuMs - this.cpuMs);
    if (ms > WAIT_MS_MAX && !this.isExcused()) [this.stalledMs, this.#stalledAt] = [this.stalledMs + ms, now];
    [this.#readAt, this.cpuMs] = [now, cpuMs];
  }
}

/** Asks a server for its CPU time, but only while it answers slowly. One outdated result makes no symptom. */
export class ServerMeter {
  /** The share of a core that the server has used between the last two queries; 1 if it is unknown. */
  share = 1;
  #last = { at: -Infinity, cpuMs: NaN };
  #isAsking = false;

  constructor(readonly clock: Clock, readonly server: Pick<RunningLogsOptions["datastore"], "askCpuMs">) {}

  /** Called every heartbeat interval, with the time of the server's fastest answer in it, or Infinity. */
  tick(fastestMs: number): void {
    const isSlow = fastestMs > WAIT_MS_MAX && fastestMs < Infinity;
    if (isSlow && !this.#isAsking && this.clock.now() - this.#last.at >= SERVER_PROBE_MS) void this.#ask();
  }
  async #ask(): Promise<void> {
    this.#isAsking = true;
    const [last, cpuMs, at] = [this.#last, await this.server.askCpuMs?.() ?? NaN, this.clock.now()];
    // The counter of a restarted server begins at 0.
    this.share = cpuMs >= last.cpuMs ? (cpuMs - last.cpuMs) / (at - last.at) : 1;
    this.#last = { at, cpuMs };
    this.#isAsking = false;
  }
}
