/** Starts the watchdog's thread (watchdog_thread.js), and tells it what it needs to know before a stall begins. */
import { SLOT, type StallReport, type Watchdog, type WatchdogSettings } from "../../../core/contracts/request_guard.ts";
import { encode } from "../../../core/lib/bytes.ts";
import type { TlsFiles } from "../../../core/net/tls.ts";
import { type Logger, silentLogger } from "../../../core/system/logger.ts";
import source from "./watchdog_thread.js" with { type: "text" };

/** How long a crashing process waits for its report to reach the peers. */
const CRASH_WAIT_MS = 1_500;
/** Enough for the addresses of thousands of peers. Only the pages in use take memory. */
const MAILBOX_BYTES = 1024 * 1024;
/** As PID 1, the process ignores its own SIGKILL. Deno aborts on a signal whose last listener has been removed. */
const ABORT_SIGNAL = "SIGALRM";

/** Where the thread writes its last line. `worker` is the channel to a supervisor. Without a path, it is stderr. */
export interface WatchdogLog {
  readonly format: "text" | "json" | "worker";
  readonly path?: string | undefined;
}

/** The only message to the thread. Later ones wouldn't arrive reliably while the event loop is stuck. */
export interface ThreadStart {
  readonly memory: SharedArrayBuffer;
  /** The latest `ThreadUpdate` as a line of JSON. The counter `SLOT.updates` is odd while it is being written. */
  readonly mailbox: SharedArrayBuffer;
  readonly slot: typeof SLOT;
  readonly abortSignal: Deno.Signal;
}
export interface ThreadUpdate {
  readonly settings: WatchdogSettings | undefined;
  readonly identity: TlsFiles | undefined;
  /** Added to the ports of the peers. */
  readonly proxyOffset: number;
  /** Undefined if the process isn't the node's to end. */
  readonly log: WatchdogLog | undefined;
  /** Ends the thread's loop, which `Worker.terminate` can't interrupt. */
  readonly isClosed?: true;
  /** To be sent once. */
  readonly report?: Omit<StallReport, "address">;
}

export interface WatchdogOptions {
  /** Describes the program's log. Without it, the node is part of another program, and never ends the process. */
  readonly log?: () => WatchdogLog;
  readonly logger?: Logger;
  readonly proxyOffset?: number | undefined;
}

/** To be created while the process may still run programs: on Deno 2.6, signalling itself needs that permission. */
export class WatchdogThread implements Watchdog {
  readonly memory: SharedArrayBuffer = new SharedArrayBuffer(SLOT.bytes);
  readonly #integers = new Int32Array(this.memory);
  readonly #mailbox = new SharedArrayBuffer(MAILBOX_BYTES);
  readonly #options: WatchdogOptions;
  readonly #thread: Worker;
  #known: ThreadUpdate;

  constructor(options: WatchdogOptions = {}) {
    const { logger = silentLogger, proxyOffset = 0 } = this.#options = options;
    this.#known = { settings: undefined, identity: undefined, proxyOffset, log: undefined };
    // A data URL needs no file, so it also works in the executable and in a bundle.
    const url = `data:text/javascript,${encodeURIComponent(source)}`;
    this.#thread = new Worker(url, { type: "module", name: "watchdog" });
    this.#thread.onerror = (event) => {
      event.preventDefault();
      logger.error("the watchdog has failed, so stalls go unreported: {reason}", { reason: event.message });
    };
    this.#thread.postMessage(
      { memory: this.memory, mailbox: this.#mailbox, slot: SLOT, abortSignal: ABORT_SIGNAL } satisfies ThreadStart,
    );
    addEventListener("unload", this.#reportCrash);
    if (Deno.pid !== 1 || options.log === undefined) return;
    Deno.addSignalListener(ABORT_SIGNAL, this.#reportCrash);
    Deno.removeSignalListener(ABORT_SIGNAL, this.#reportCrash);
  }

  beat(settings: WatchdogSettings | undefined): void {
    Atomics.add(this.#integers, SLOT.beats, 1);
    const log = this.#options.log?.();
    if (settings !== this.#known.settings || log?.format !== this.#known.log?.format) this.#update({ settings, log });
  }
  report(report: Omit<StallReport, "address">): void {
    this.#send({ ...this.#known, report });
  }
  /** Sets the certificates with which the thread calls the peers. */
  readonly useIdentity = (identity: TlsFiles): void => this.#update({ identity });
  readonly close = (): void => {
    removeEventListener("unload", this.#reportCrash);
    this.#update({ isClosed: true });
    this.#thread.terminate();
  };

  #update(changes: Partial<ThreadUpdate>): void {
    this.#send(this.#known = { ...this.#known, ...changes });
  }
  #send(update: ThreadUpdate): void {
    const line = encode(`${JSON.stringify(update)}\n`);
    Atomics.add(this.#integers, SLOT.updates, 1);
    new Uint8Array(this.#mailbox).set(line);
    Atomics.add(this.#integers, SLOT.updates, 1);
    Atomics.notify(this.#integers, SLOT.updates);
  }

  /** A request that is still running when the process exits has thrown the error that ends it. */
  readonly #reportCrash = (): void => {
    const integers = this.#integers;
    if (this.#known.settings === undefined || (integers[SLOT.sequence]! & 1) === 0) return;
    Atomics.store(integers, SLOT.isCrashing, 1);
    Atomics.notify(integers, SLOT.updates);
    Atomics.wait(integers, SLOT.isCrashing, 1, CRASH_WAIT_MS);
  };
}
