/** The append-only file of a `SimRedis`, with the settings and commands that concern it. */
import { decode } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { sleep } from "../../core/system/clock.ts";
import type { RespWriter } from "../../protocols/redis/wire/encode.ts";
import type { SimClock } from "./sim_clock.ts";

/** Gets the names of the commands that aren't fsynced, and returns how many of them survive. */
export type Keep = (names: readonly string[]) => number;

export class SimAof {
  readonly settings = new Map([["appendonly", "no"], ["appendfsync", "everysec"], ["no-appendfsync-on-rewrite", "no"]]);
  /** The commands that the server refuses, such as `config|set` or `waitaof`. */
  readonly denied = new Set<string>();
  isRewriting = false;
  /** While this is true, no fsync ends. */
  isStalled = false;
  fsyncMs = 2;
  readonly #clock: SimClock;
  /** Each element is a command, or the commands of a transaction. */
  #writes: Request[][] = [];
  #open: Request[] = [];
  #synced = 0;

  constructor(clock: SimClock) {
    this.#clock = clock;
  }

  get #isOn(): boolean {
    return this.settings.get("appendonly") === "yes";
  }
  add(request: Request): void {
    if (this.#isOn) this.#open.push(request.copy());
  }
  /** Ends a command or a transaction. */
  commit(): void {
    if (this.#open.length > 0) this.#writes.push(this.#open.splice(0));
  }
  /** True if replies have to wait for `fsync`. */
  get holdsReplies(): boolean {
    return this.settings.get("appendfsync") === "always" && this.#synced < this.#writes.length;
  }
  async fsync(): Promise<void> {
    const [writes, { length }] = [this.#writes, this.#writes];
    do await sleep(this.fsyncMs, this.#clock); while (this.isStalled && writes === this.#writes);
    if (writes === this.#writes) this.#synced = Math.max(this.#synced, length);
  }
  /** Waits as WAITAOF does: until the next full second, or with `appendfsync no`, until that changes. */
  async waitForFsync(): Promise<void> {
    const writes = this.#writes;
    while (this.settings.get("appendfsync") !== "always" && writes === this.#writes) {
      await sleep(1000 - this.#clock.now() % 1000, this.#clock);
      if (this.settings.get("appendfsync") === "everysec") break;
    }
    if (writes === this.#writes) await this.fsync();
  }
  /** Cuts the file. Returns what is left. */
  losePower(keep: Keep): readonly Request[] {
    const unsynced = this.#writes.slice(this.#synced).map(([first]) => first!.command.name);
    this.#writes = this.#writes.slice(0, this.#synced + keep(unsynced));
    this.#synced = this.#writes.length;
    return this.#writes.flat();
  }

  /** Returns false for a command that doesn't concern the file. */
  answer(request: Request, writer: RespWriter): boolean {
    const { name } = request.command;
    if (name !== "info" && name !== "waitaof" && !name.startsWith("config|")) return false;
    const args = Array.from({ length: request.argCount }, (_, i) => decode(request.arg(i)));
    if (name === "info" ? args[1] !== "persistence" : name !== "waitaof" && !this.settings.has(args[2]!)) return false;
    if (this.denied.has(name)) {
      writer.out.ascii(`-NOPERM this user has no permissions to run the '${name}' command\r\n`);
    } else if (name === "info") {
      writer.bulkText(`aof_enabled:${Number(this.#isOn)}\r\naof_rewrite_in_progress:${Number(this.isRewriting)}\r\n`);
    } else if (name === "waitaof") {
      writer.out.ascii(this.#isOn ? "*2\r\n:1\r\n:0\r\n" : "-ERR appendonly is disabled\r\n");
    } else if (name === "config|set") {
      for (let i = 2; i < args.length; i += 2) this.settings.set(args[i]!, args[i + 1]!);
      writer.out.ascii("+OK\r\n");
    } else {
      writer.out.ascii(`*${2 * (args.length - 2)}\r\n`);
      for (const word of args.slice(2).flatMap((name) => [name, this.settings.get(name)!])) writer.bulkText(word);
    }
    return true;
  }
}
