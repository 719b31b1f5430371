/**
 * The merged log of the demo cluster, with node names instead of addresses. All nodes observe the same events, so each
 * is printed only once. Warnings about a process that has exited are dropped, because the demo reports that.
 */
import { type Clock, SystemClock } from "../../../core/system/clock.ts";
import type { WrittenNode } from "../../cluster/write.ts";
import { portsOf } from "./ports.ts";

/** Lines are delayed, because nodes notice that a peer has exited before the demo does, and not all at once. */
const DELAY_MS = 1_000;
const REPEATED_MS = 30_000;

const LINE = /^\[[^\]]*\] (\w+): (.*)$/;

export interface LoggedNode {
  readonly plan: WrittenNode;
  readonly name: string;
  hasEnded: boolean;
}

export class EventLog {
  readonly #print: (line: string) => void;
  readonly #clock: Clock;
  readonly #byAddress: ReadonlyMap<string, LoggedNode>;
  /** When each event was printed last, monotonic ms. */
  readonly #printedAt = new Map<string, number>();

  constructor(nodes: readonly LoggedNode[], print: (line: string) => void, clock: Clock = new SystemClock()) {
    this.#print = print;
    this.#clock = clock;
    this.#byAddress = new Map(nodes.map((node) => [`127.0.0.1:${portsOf(node.plan).peers}`, node]));
  }

  /** Takes a line of the log of `from`. */
  add(from: LoggedNode, line: string): void {
    const [, level, text] = LINE.exec(line) ?? [];
    if (text === undefined) return this.#print(`${from.name}: ${line}`);
    const about = /127\.0\.0\.1:\d+/.exec(text)?.[0] ?? "";
    const subject = this.#byAddress.get(about);
    const event = text.replaceAll(/127\.0\.0\.1:\d+/g, (address) => this.#byAddress.get(address)?.name ?? address);
    // The first node to notice is as good as any other.
    const key = subject === undefined ? `${from.name} ${event}` : `${subject.name} ${event}`;
    this.#clock.after(DELAY_MS, () => {
      const now = this.#clock.now();
      if (subject?.hasEnded && level === "warn") return;
      if (now - (this.#printedAt.get(key) ?? -Infinity) < REPEATED_MS) return;
      this.#printedAt.set(key, now);
      this.#print(`${from.name}: ${event}`);
    });
  }
}
