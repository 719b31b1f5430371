/** Measures what the health checks can't read from a counter: the stalls of this process, and its server's load. */
import { assert } from "../../lib/assert.ts";
import { WAIT_MS_MAX } from "../health/self_check.ts";
import { CPU_STRETCH } from "../health/symptom.ts";
import type { RunningLogsOptions } from "./options.ts";

/** A CPU limit stops a process for a part of every 100 ms, which the heartbeat's timer can miss every time. */
const STALL_PROBE_MS = 10;
/** A process that uses less of a core reaches no such limit, and is spared the probes. */
const PROBED_CPU_SHARE = 0.05;
/** The server's load is measured over at least this time, which makes it known within the first period. */
const SERVER_PROBE_MS = 500;
/** Over a longer time, the mean load says little about the present one. */
const SERVER_SPAN_MS_MAX = 5_000;

interface Reading {
  readonly at: number;
  readonly cpuMs: number;
}

/** A stall is time in which a timer is due, and which the process doesn't spend working. */
export class StallMeter {
  /** The total so far. */
  stalledMs = 0;
  readonly #clock: Pick<RunningLogsOptions["clock"], "now" | "cpuMs">;
  readonly #after: (ms: number, task: () => void) => void;
  readonly #isExcused: () => boolean;
  #last: Reading;
  #lastTick: Reading;
  /** `ending`: the probe that is due is the last one. */
  #probes: "off" | "on" | "ending" = "off";

  /** `isExcused` is true after a pause that the node has announced. */
  constructor(
    clock: Pick<RunningLogsOptions["clock"], "now" | "cpuMs">,
    after: (ms: number, task: () => void) => void,
    isExcused: () => boolean,
  ) {
    this.#clock = clock;
    this.#after = after;
    this.#isExcused = isExcused;
    this.#last = this.#lastTick = { at: clock.now(), cpuMs: clock.cpuMs?.() ?? 0 };
  }

  /** Called every heartbeat interval, `lateMs` after it was due. Returns the CPU time that the process has used. */
  tick(lateMs: number): number {
    const before = this.#lastTick;
    const { at, cpuMs } = this.#lastTick = this.#read(this.#clock.now() - lateMs);
    // A timer that is a little late every time has fallen into step with the stalls.
    const needsProbes = cpuMs - before.cpuMs > PROBED_CPU_SHARE * (at - before.at) || lateMs > STALL_PROBE_MS / 2;
    if (this.#probes !== "off") this.#probes = needsProbes ? "on" : "ending";
    else if (needsProbes) this.#probe();
    return cpuMs;
  }
  #probe(): void {
    this.#probes = "on";
    const dueAt = this.#clock.now() + STALL_PROBE_MS;
    this.#after(STALL_PROBE_MS, () => {
      assert(this.#probes !== "off", "only one probe is due at a time");
      this.#read(dueAt);
      if (this.#probes === "on") this.#probe();
      else this.#probes = "off";
    });
  }
  #read(dueAt: number): Reading {
    const last = this.#last;
    const { at, cpuMs } = this.#last = { at: this.#clock.now(), cpuMs: this.#clock.cpuMs?.() ?? 0 };
    // Two timers can be late for the same stall.
    const ms = at - Math.max(dueAt, last.at) - CPU_STRETCH * (cpuMs - last.cpuMs);
    if (ms > WAIT_MS_MAX && !this.#isExcused()) this.stalledMs += ms;
    return this.#last;
  }
}

/** Asks a server for its CPU time, but only while it answers slowly. */
export class ServerMeter {
  readonly #clock: Pick<RunningLogsOptions["clock"], "now">;
  readonly #server: Pick<RunningLogsOptions["datastore"], "askCpuMs">;
  #last: Reading = { at: -Infinity, cpuMs: NaN };
  #share: number | undefined;
  #isAsking = false;

  constructor(
    clock: Pick<RunningLogsOptions["clock"], "now">,
    server: Pick<RunningLogsOptions["datastore"], "askCpuMs">,
  ) {
    this.#clock = clock;
    this.#server = server;
  }

  /**
   * Called every heartbeat interval, with the time of the server's fastest answer in it, or Infinity. Returns the share
   * of a core that the server has used lately; undefined if it is unknown.
   */
  tick(fastestMs: number): number | undefined {
    const ageMs = this.#clock.now() - this.#last.at;
    if (fastestMs > WAIT_MS_MAX && fastestMs < Infinity && ageMs >= SERVER_PROBE_MS && !this.#isAsking) {
      void this.#ask();
    }
    return ageMs <= SERVER_SPAN_MS_MAX ? this.#share : undefined;
  }
  async #ask(): Promise<void> {
    this.#isAsking = true;
    const cpuMs = await this.#server.askCpuMs?.() ?? NaN;
    const [last, at] = [this.#last, this.#clock.now()];
    // The counter of a restarted server begins at 0.
    const isValid = cpuMs >= last.cpuMs && at - last.at <= SERVER_SPAN_MS_MAX;
    this.#share = isValid ? (cpuMs - last.cpuMs) / (at - last.at) : undefined;
    this.#last = { at, cpuMs };
    this.#isAsking = false;
  }
}
