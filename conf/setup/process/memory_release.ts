/**
 * Returns the memory of a burst to the system. An idle process rarely collects its garbage, and the C library keeps
 * freed buffers for itself. So when the process has grown and serves no clients, two steps follow:
 *
 *     collect    starts a garbage collection, which frees unused buffers
 *     trim       shrinks the heap, and returns what the C library has kept; the process pauses meanwhile
 *
 * Close to the limit of its container, a busy process trims too, because a pause is better than being killed.
 */
import { denoProcess, memoryLimit } from "../../../core/system/deno_process.ts";
import type { ProcessInfo } from "../../../core/system/process_info.ts";
import { readVariable } from "../../options/settings.ts";
import type { AddSignalListener } from "./signals.ts";

const MB = 2 ** 20;
const CHECK_MS = 1_000;
/** The process is idle while it does no work for clients, and uses less than this part of a core. */
const IDLE_CPU = 0.1;
/** By then the buffer pool has shrunk. Up to half as much is added, so that replicas don't pause together. */
const IDLE_MS = 10_000;
const INTERVAL_MS_MIN = 300_000;
/** The process has grown by this much, and by this part of its size. */
const GROWTH_BYTES_MIN = 64 * MB;
const GROWTH_PART_MIN = 1 / 8;
/** The pause grows with the heap. V8 collects the garbage in a larger one by itself. */
const HEAP_BYTES_MAX = 96 * MB;
/** Above this part of its limit, the process trims whenever it has used up another part of its room. */
const [PRESSURE_PART, PRESSURE_GROWTH_PART] = [3 / 4, 1 / 4];
/** The young generation of the heap takes back about this much after each trim. */
const PRESSURE_GROWTH_BYTES_MIN = 48 * MB;
/** Earlier versions may ask for the permission to run programs when a process signals itself. */
const SELF_SIGNAL_DENO = "2.9.6";
/** Any value lets the runtime trim. An executable has a default for it, so 0 stands for unset. */
export const TRIM_VARIABLE = "DENO_USR2_MEMORY_TRIM";

export interface ReleasingProcess extends Pick<ProcessInfo, "memory" | "cpu"> {
  /** A number that changes whenever the node works for a client, its own or a peer's. */
  clientWork(): number;
  /** This process's share of the container's memory. */
  limitBytes(): number;
  collect(): void;
  /** Frees what `collect` has allocated. */
  endCollection(): void;
  trim(): void;
}

export class MemoryRelease {
  readonly #process: ReleasingProcess;
  readonly #idleMs: number;
  #hasCollected = false;
  #last = { time: 0, cpuMs: 0, work: 0 };
  #busyAt = 0;
  #trimmedAt = -Infinity;
  /** After the start or the last trim: the resident memory, and the part of it that holds no objects or buffers. */
  #base: { readonly rssBytes: number; readonly unused: number } | undefined;

  /** `jitter`: from 0 to 1. */
  constructor(process: ReleasingProcess, jitter: number) {
    this.#process = process;
    this.#idleMs = IDLE_MS * (1 + jitter / 2);
  }

  /** To be called every second, with the monotonic time in ms. */
  check(now: number): void {
    const { userSeconds, systemSeconds } = this.#process.cpu();
    const cpuMs = 1000 * (userSeconds + systemSeconds);
    const work = this.#process.clientWork();
    const hasServed = work !== this.#last.work;
    if (cpuMs - this.#last.cpuMs > (now - this.#last.time) * IDLE_CPU || hasServed) this.#busyAt = now;
    this.#last = { time: now, cpuMs, work };
    if (this.#hasCollected) {
      this.#hasCollected = false;
      this.#process.endCollection();
      if (hasServed) return;
      this.#base = undefined;
      this.#trimmedAt = now;
      return this.#process.trim();
    }
    const memory = this.#process.memory();
    const hasGrown = this.#hasGrown(memory);
    if (this.#isUnderPressure(memory.rssBytes)) {
      this.#base = undefined;
      return this.#process.trim();
    }
    if (!hasGrown || now - this.#busyAt < this.#idleMs || now - this.#trimmedAt < INTERVAL_MS_MIN) return;
    this.#hasCollected = true;
    this.#process.collect();
  }
  #isUnderPressure(rssBytes: number): boolean {
    const limitBytes = this.#process.limitBytes();
    const before = this.#base!.rssBytes;
    const growthMin = Math.max(PRESSURE_GROWTH_BYTES_MIN, (limitBytes - before) * PRESSURE_GROWTH_PART);
    return rssBytes > Math.max(limitBytes * PRESSURE_PART, before + growthMin);
  }
  #hasGrown({ rssBytes, heapBytes, externalBytes }: ReturnType<ProcessInfo["memory"]>): boolean {
    const unused = Math.max(0, rssBytes - heapBytes - externalBytes);
    const base = this.#base ??= { rssBytes, unused };
    const growth = Math.max(rssBytes - base.rssBytes, unused - base.unused);
    return growth > Math.max(GROWTH_BYTES_MIN, rssBytes * GROWTH_PART_MIN) && heapBytes < HEAP_BYTES_MAX;
  }
}

/**
 * Watches this process for the rest of its life. The runtime trims on SIGUSR2, if DENO_USR2_MEMORY_TRIM is set.
 * Returns `addListener` for handlers that must not see the signals that the process sends itself. To be called
 * after `readKernelSettings`.
 */
export function releaseMemoryWhenIdle(
  addListener: AddSignalListener,
  clientWork: () => number,
  processCount = () => 1,
): AddSignalListener {
  const { memory, cpu } = denoProcess();
  const sortable = (version: string) => version.replace(/\d+/g, (digits) => digits.padStart(4, "0"));
  const canTrim = Deno.build.os === "linux" && readVariable(TRIM_VARIABLE) !== "0" &&
    sortable(Deno.version.deno) >= sortable(SELF_SIGNAL_DENO);
  let ballast: ArrayBuffer | undefined;
  const limitBytes = memoryLimit();
  let isOwnSignal = false;
  let onSignal = () => {};
  addListener("SIGUSR2", () => isOwnSignal ? void (isOwnSignal = false) : onSignal());
  const release = new MemoryRelease({
    memory,
    cpu,
    clientWork,
    limitBytes: () => limitBytes / processCount(),
    collect() {
      try {
        // V8 collects when buffers are allocated. The pages of this one are never touched.
        ballast = new ArrayBuffer(2 * memory().rssBytes);
      } catch {
        // Without room for it, V8 has collected its garbage, too.
      }
    },
    endCollection: () => void (ballast = ballast?.transfer(0)),
    trim() {
      isOwnSignal = canTrim;
      if (canTrim) Deno.kill(Deno.pid, "SIGUSR2");
    },
  }, Math.random());
  release.check(performance.now());
  Deno.unrefTimer(setInterval(() => release.check(performance.now()), CHECK_MS));
  return (signal, handler) => signal === "SIGUSR2" ? void (onSignal = handler) : addListener(signal, handler);
}
