/**
 * The newest moment that a continuous backup can restore. The follower tells one node, and the nodes' reports spread
 * it. Two settings without a value, of which only the times matter, keep it across restarts.
 */
import type { BackupStatus, Setting } from "../../contracts/setting.ts";
import type { Clock } from "../../system/clock.ts";

const STORED = "backup stored";
const FORGOTTEN = "backup forgotten";
/** Each change of a setting is written to disk at every node, so the stored moment may be this much older. */
const STORE_INTERVAL_MS = 600_000;

interface Settings {
  changeOf(name: string): Setting | undefined;
  merge(reported: { readonly settings: readonly Setting[] }): void;
}

export class BackupMark implements BackupStatus {
  readonly #settings: Settings;
  readonly #clock: Clock;
  #heard = 0;

  constructor(settings: Settings, clock: Clock) {
    this.#settings = settings;
    this.#clock = clock;
  }

  /** Unix ms; undefined without a continuous backup. */
  get time(): number | undefined {
    const time = Math.max(this.#heard, this.#timeOf(STORED));
    return time > this.#timeOf(FORGOTTEN) ? time : undefined;
  }
  get ageMs(): number | undefined {
    return this.time && Math.max(0, this.#clock.wall() - this.time);
  }

  hear(time = 0): void {
    this.#heard = Math.max(this.#heard, time);
  }
  report(time: number): void {
    // A time in the future would hide a dead follower.
    this.hear(Math.min(time, Math.floor(this.#clock.wall())));
    const stored = this.#timeOf(STORED);
    if (this.time === undefined) return;
    if (stored <= this.#timeOf(FORGOTTEN) || this.time - stored >= STORE_INTERVAL_MS) this.#set(STORED, this.time);
  }
  forget(): void {
    this.#set(FORGOTTEN, Math.max(this.time ?? 0, Math.floor(this.#clock.wall())));
  }

  #timeOf(name: string): number {
    return this.#settings.changeOf(name)?.at ?? 0;
  }
  #set(name: string, at: number): void {
    this.#settings.merge({ settings: [{ name, value: null, at, overrides: [] }] });
  }
}
