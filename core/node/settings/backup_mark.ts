/**
 * The newest moment that a continuous backup can restore, its latest faults, and the latest request for a snapshot. The
 * backup agent talks to one node, and the nodes' reports spread the news. Settings without a value, of which only the
 * times matter, keep it across restarts.
 */
import { type BackupFault, backupFaults, type BackupStatus } from "../../contracts/backup.ts";
import type { Setting } from "../../contracts/setting.ts";
import type { Clock } from "../../system/clock.ts";

const STORED = "backup stored";
const FORGOTTEN = "backup forgotten";
const REQUESTED = "backup requested";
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
  get faultAgesMs(): Partial<Record<BackupFault, number>> {
    return Object.fromEntries(backupFaults.flatMap((kind) => {
      const time = this.#timeOf(`backup ${kind}`);
      return time > this.#timeOf(FORGOTTEN) ? [[kind, Math.max(0, this.#clock.wall() - time)]] : [];
    }));
  }
  get requestedAt(): number {
    return this.#timeOf(REQUESTED);
  }

  hear(time = 0): void {
    this.#heard = Math.max(this.#heard, time);
  }
  report(time: number): void {
    // A time in the future would hide a dead agent.
    this.hear(Math.min(time, Math.floor(this.#clock.wall())));
    const stored = this.#timeOf(STORED);
    if (this.time === undefined) return;
    if (stored <= this.#timeOf(FORGOTTEN) || this.time - stored >= STORE_INTERVAL_MS) this.#set(STORED, this.time);
  }
  reportFault(kind: BackupFault, time: number): boolean {
    // A time in the future would hide later faults.
    const at = Math.min(time, Math.floor(this.#clock.wall()));
    if (at <= this.#timeOf(`backup ${kind}`)) return false;
    this.#set(`backup ${kind}`, at);
    return true;
  }
  requestSnapshot(): void {
    this.#set(REQUESTED, Math.max(this.requestedAt + 1, Math.floor(this.#clock.wall())));
  }
  forget(): void {
    const faults = backupFaults.map((kind) => this.#timeOf(`backup ${kind}`));
    this.#set(FORGOTTEN, Math.max(this.time ?? 0, ...faults, Math.floor(this.#clock.wall())));
  }

  #timeOf(name: string): number {
    return this.#settings.changeOf(name)?.at ?? 0;
  }
  #set(name: string, at: number): void {
    this.#settings.merge({ settings: [{ name, value: null, at, overrides: [] }] });
  }
}
