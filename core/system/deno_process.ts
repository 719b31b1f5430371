/** Reads `ProcessInfo` through Deno. Values without permission have a default: statistics must not stop a node. */
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import { findMemoryLimit } from "./cgroups.ts";
import { readSystemFiles, runSystemTool } from "./deno_tools.ts";
import { IDLE_SECONDS_MAX } from "./keepalive.ts";
import type { ProcessInfo } from "./process_info.ts";

/** A limit of the whole process that the runtime misses. Infinity for none, and before `readKernelSettings`. */
let missedLimitBytes = Infinity;
let keepalive: ProcessInfo["keepalive"];
let descriptorLimit: number | undefined;

/** The kernel's default for the most that a process may ask for (`fs.nr_open`). */
const DESCRIPTORS_MAX = 2 ** 20;

/** To be called before the process gives up the permission to run programs. Finds nothing without it. */
export function readKernelSettings(): void {
  const bytes = findMemoryLimit(Deno.pid, readSystemFiles);
  if (bytes < memoryLimit()) missedLimitBytes = bytes;
  const paths = ["time", "intvl", "probes"].map((name) => `/proc/sys/net/ipv4/tcp_keepalive_${name}`);
  const [idle, interval, probes] = readSystemFiles(paths).split("\n").map(Number);
  const idleSeconds = Math.min(idle!, IDLE_SECONDS_MAX ?? Infinity);
  if (probes) keepalive = { idleSeconds, dropSeconds: idleSeconds + probes * interval! };
  descriptorLimit = readDescriptorLimits()?.soft;
}

/** The silence after which connections are to be probed; undefined if this runtime can't set it. */
export function keepaliveSeconds(): number | undefined {
  return IDLE_SECONDS_MAX && (keepalive?.idleSeconds ?? IDLE_SECONDS_MAX);
}

/**
 * Raises the soft limit of open files, often 1,024, to the hard limit. `deno run` does that itself, but the runtime of
 * an executable doesn't. To be called before `readKernelSettings`. Child processes inherit the limit.
 */
export function raiseDescriptorLimit(): void {
  const { soft = 0, hard = 0 } = Deno.build.standalone && readDescriptorLimits() || {};
  const wanted = Math.min(hard, DESCRIPTORS_MAX);
  if (soft < wanted) runSystemTool("prlimit", [`--pid=${Deno.pid}`, `--nofile=${wanted}:`]);
}
function readDescriptorLimits(): { readonly soft: number; readonly hard: number } | undefined {
  // The tool that reads the file has the limits of this process.
  const found = /^Max open files +(\d+) +(\d+)/m.exec(readSystemFiles(["/proc/self/limits"]));
  return found ? { soft: Number(found[1]), hard: Number(found[2]) } : undefined;
}

/** The memory limit of the container or service, in bytes. Infinity or a huge number for none. */
export function memoryLimit(): number {
  // The runtime reads only the process's own group, at the path that it has on the host. Deno 2.6 reads none.
  return Math.min(process.constrainedMemory?.() || Infinity, missedLimitBytes);
}

/** Like `memoryLimit`, but Infinity in a program that embeds a node without the permission to read it. */
export function visibleMemoryLimit(): number {
  return maySeeMemory() ? memoryLimit() : Infinity;
}
function maySeeMemory(): boolean {
  return Deno.permissions.querySync({ name: "sys", kind: "systemMemoryInfo" }).state === "granted";
}

export function denoProcess(): ProcessInfo {
  // Before Deno 2.9 the runtime doesn't report the peak: the maximum of the values read so far stands in.
  let peakRssBytes = 0;
  return {
    pid: Deno.pid,
    runId: crypto.getRandomValues(new Uint8Array(20)).toHex(),
    platform: `${Deno.build.os} ${Deno.build.arch}`,
    hostname: readOr("localhost", () => Deno.hostname()),
    runtime: `deno ${Deno.version.deno}`,
    heapLimitBytes: getHeapStatistics().heap_size_limit,
    memoryLimitBytes: missedLimitBytes,
    systemMemoryBytes: maySeeMemory() ? Deno.systemMemoryInfo().total : undefined,
    keepalive: keepalive ?? (IDLE_SECONDS_MAX === undefined ? undefined : usualKeepalive(IDLE_SECONDS_MAX)),
    descriptorLimit,
    memory() {
      const { rss, heapUsed, external } = Deno.memoryUsage();
      const peakKb = typeof process.resourceUsage === "function" ? readOr(0, () => process.resourceUsage().maxRSS) : 0;
      peakRssBytes = Math.max(peakRssBytes, rss, peakKb * 1024);
      return {
        rssBytes: rss,
        peakRssBytes,
        heapBytes: heapUsed,
        externalBytes: external,
      };
    },
    cpu() {
      const { user, system } = readOr({ user: 0, system: 0 }, () => process.cpuUsage());
      return { userSeconds: user / 1e6, systemSeconds: system / 1e6 };
    },
    threadCpu() {
      const used = readOr(undefined, () => process.threadCpuUsage?.());
      return used && { userSeconds: used.user / 1e6, systemSeconds: used.system / 1e6 };
    },
  };
}

function readOr<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof Deno.errors.NotCapable) return fallback;
    throw error;
  }
}

/** Where the kernel's settings can't be read. Linux sends 9 probes, 75 seconds apart, and other systems need less. */
function usualKeepalive(idleSeconds: number): ProcessInfo["keepalive"] {
  return { idleSeconds, dropSeconds: idleSeconds + 9 * 75 };
}
