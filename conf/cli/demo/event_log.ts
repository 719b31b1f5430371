/**
 * The log of the demo cluster: what its nodes log, with the names of nodes in place of their addresses. All nodes
 * notice the same events, so each event is printed once, and none that follows from the end of a process, which the
 * demo itself reports.
 */
import { type Clock, SystemClock } from "../../../core/system/clock.ts";
import type { WrittenNode } from "../../cluster/write.ts";
import { portsOf } from "./ports.ts";

/** Nodes notice the end of another one before the demo does, and some notice an event later than others. */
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
