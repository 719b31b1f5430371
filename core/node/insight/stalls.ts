/** Records an event when a command, or a pause of the process, has kept all other requests of this node waiting. */
import { amount, duration } from "../../lib/amounts.ts";

/** A command that takes this long is a stall. */
export const STALL_US = 100_000;
/** A timer that is this late shows a pause. A busy machine causes shorter delays all the time. */
const PAUSE_MS = 1_000;
const UPDATE_MS = 250;
/** An event waits this long for the command's client to become known. */
const CLIENT_WAIT_MS = 1_000;
/** The minimum time between two events. The stalls in between are summarized by the longest. */
const EVENT_GAP_MS = 5_000;

export interface Stall {
  /** When it ended, in wall-clock ms. */
  readonly time: number;
  readonly durationUs: number;
  /** Undefined for a pause. */
  readonly command?: string;
  readonly client?: string | undefined;
}

export interface StallRecorder {
  record(type: "stall", text: string, client: string | undefined, time: number): void;
}

export class Stalls {
  readonly #events: StallRecorder;
  #pending: { longest: Stall; count: number; readonly since: number } | undefined;
  #recordedAt = -Infinity;
  #updatedAt = Infinity;
  /** The time of the slow commands since the last update. */
  #explainedMs = 0;

  constructor(events: StallRecorder) {
    this.#events = events;
  }

  /** Takes a slow command. Its `client` is read later. */
  add(stall: Stall, now: number): void {
    this.#explainedMs += stall.durationUs / 1000;
    if (stall.durationUs < STALL_US) return;
    const pending = this.#pending ??= { longest: stall, count: 0, since: now };
    pending.count++;
    if (stall.durationUs > pending.longest.durationUs) pending.longest = stall;
  }

  /** To be called every `UPDATE_MS`. */
  update(now: number, clock: { wall(): number }): void {
    const pauseMs = now - this.#updatedAt - UPDATE_MS - this.#explainedMs;
    if (pauseMs >= PAUSE_MS) this.add({ time: clock.wall(), durationUs: 1000 * pauseMs }, now);
    this.#updatedAt = now;
    this.#explainedMs = 0;
    if (this.#pending === undefined || now - this.#recordedAt < EVENT_GAP_MS) return;
    const { longest: { time, durationUs, command, client }, count, since } = this.#pending;
    if (command !== undefined && client === undefined && now - since < CLIENT_WAIT_MS) return;
    this.#pending = undefined;
    this.#recordedAt = now;
    const cause = command === undefined ? "outside any command: check its CPU, memory and disk" : `on ${command}`;
    const others = count > 1 ? `, the longest of ${amount(count, "stall")}` : "";
    this.#events.record("stall", `stalled for ${duration(durationUs / 1000)} ${cause}${others}`, client, time);
  }
}
