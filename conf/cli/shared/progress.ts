/** What a transfer prints on stderr while it runs, and its speed limit. */
import { encode } from "../../../core/lib/bytes.ts";
import { Pacer } from "../../../core/lib/pacer.ts";
import { sleep } from "../../../core/system/clock.ts";
import type { Progress as TransferProgress } from "../../transfer/progress.ts";
import { amount, bytes, count, duration } from "./format.ts";
import { printable } from "./text_table.ts";

const TERMINAL_INTERVAL_MS = 250;
/** Without a terminal, each report is a line of its own. */
export const LOG_INTERVAL_MS = 10_000;
/** How much unused time a transfer may make up for in a burst above its rate limit. */
const BURST_MS = 100;

/** Replaces the current line of stderr, if that is a terminal. An empty string clears it. */
export function showStatus(line: string): void {
  // Without wrapping, so that the line is replaced in a narrow terminal too.
  const text = line === "" ? "" : `\x1b[?7l${printable(line)}\x1b[?7h`;
  if (Deno.stderr.isTerminal()) Deno.stderr.writeSync(encode(`\r\x1b[K${text}`));
}

export function notice(text: string): void {
  showStatus("");
  console.error(printable(text));
}

/** A limit per second. */
export interface Rate {
  readonly unit: "keys" | "bytes";
  readonly perSecond: number;
}

export interface ProgressStep {
  readonly name: string;
  readonly keys: number;
  /** The expected number of keys; 0 if unknown. */
  readonly total: number;
  readonly bytes: number;
  readonly elapsedMs: number;
}

/** `importing: 12,300 of 50,000 keys, 40.0 MB, 4,100 keys/s, 13.3 MB/s, 9.2 s left` */
export function describeStep({ name, keys, total, bytes: size, elapsedMs }: ProgressStep, skipped = 0): string {
  const perSecond = (value: number) => value * 1000 / Math.max(1, elapsedMs);
  const done = keys + skipped;
  return `${name}: ` + [
    total > done ? `${count(done)} of ${amount(total, "key")}` : amount(done, "key"),
    bytes(size),
    `${count(perSecond(keys))} keys/s`,
    `${bytes(perSecond(size))}/s`,
    ...total > done && keys > 0 ? [`${duration((total - done) * elapsedMs / keys)} left`] : [],
  ].join(", ");
}

export class Progress implements TransferProgress, Disposable {
  total = 0;
  skipped = 0;
  detail: () => string | undefined = () => undefined;
  #step = { name: "", keys: 0, bytes: 0, since: 0 };
  readonly #isTerminal = Deno.stderr.isTerminal();
  readonly #timer = setInterval(() => this.#show(), this.#isTerminal ? TERMINAL_INTERVAL_MS : LOG_INTERVAL_MS);
  readonly #limit: Rate | undefined;
  readonly #pacer = new Pacer(BURST_MS);

  constructor(limit?: Rate) {
    this.#limit = limit;
  }

  begin(name: string, total = 0): void {
    this.#step = { name, keys: 0, bytes: 0, since: performance.now() };
    this.total = total;
    this.skipped = 0;
  }
  add(keys: number, bytes: number): void {
    this.#step.keys += keys;
    this.#step.bytes += bytes;
  }
  get batchLimit(): { readonly keys: number; readonly bytes: number } {
    const { unit = "keys", perSecond = Infinity } = this.#limit ?? {};
    return { keys: Infinity, bytes: Infinity, [unit]: Math.ceil(perSecond / 10) };
  }
  pace(keys: number, bytes: number): Promise<void> {
    this.add(keys, bytes);
    return this.throttle(keys, bytes);
  }
  async throttle(keys: number, bytes: number): Promise<void> {
    if (this.#limit === undefined) return;
    const { unit, perSecond } = this.#limit;
    const ms = this.#pacer.charge(unit === "keys" ? keys : bytes, perSecond, performance.now());
    if (ms > 0) await sleep(ms);
  }

  readonly notice = notice;
  print(text: string): void {
    showStatus("");
    console.log(printable(text));
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    showStatus("");
  }

  #show(): void {
    const { name, since, keys } = this.#step;
    if (name === "") return;
    const step = describeStep({ ...this.#step, total: this.total, elapsedMs: performance.now() - since }, this.skipped);
    const line = [keys === 0 ? name : step, this.detail()].filter(Boolean).join(", ");
    if (this.#isTerminal) showStatus(line);
    else console.error(line);
  }
}
