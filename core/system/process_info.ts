/** The process, as statistics show it. deno_process.ts reads it; a simulated node has constants. */
export interface ProcessInfo {
  /** The id of the process. */
  readonly pid: number;
  /** 40 random hexadecimal digits. */
  readonly runId: string;
  /** The operating system and the architecture, such as `linux x86_64`. */
  readonly platform: string;
  /** The name of the machine. */
  readonly hostname: string;
  /** The runtime and its version, such as `deno 2.9.10`. */
  readonly runtime: string;
  /** Maximum size of the JavaScript heap. The runtime derives it from the machine's memory unless it is configured. */
  readonly heapLimitBytes: number;
  /** A memory limit of the container or service that the runtime has missed when it sized the heap. */
  readonly memoryLimitBytes?: number;
  /** The memory of the machine; undefined without the permission to read it. */
  readonly systemMemoryBytes?: number | undefined;
  /** The silence after which the kernel probes a TCP connection, and after which it drops one; if they are known. */
  readonly keepalive?: { readonly idleSeconds: number; readonly dropSeconds: number } | undefined;
  /** How many files and sockets the process may have open, if that is known. */
  readonly descriptorLimit?: number | undefined;
  /** The memory that the process uses now. */
  memory(): {
    readonly rssBytes: number;
    readonly peakRssBytes: number;
    readonly heapBytes: number;
    readonly externalBytes: number;
  };
  /** The CPU time that the process has used. */
  cpu(): CpuTime;
  /** The part of `cpu` that the thread of the event loop has used; undefined if the runtime doesn't tell. */
  threadCpu?(): CpuTime | undefined;
}

/** CPU time since the start of the process. */
export interface CpuTime {
  /** In the program's own code. */
  readonly userSeconds: number;
  /** In the kernel. */
  readonly systemSeconds: number;
}

const HEAP_BYTES_MIN = 262 * 2 ** 20;

/** The heap limit that suits the memory of the process. The limits of buffers and logs are derived from it. */
export function heapBudgetOf({ heapLimitBytes, memoryLimitBytes = Infinity }: ProcessInfo): number {
  return Math.min(heapLimitBytes, Math.max(HEAP_BYTES_MIN, Math.floor(memoryLimitBytes / 2)));
}
