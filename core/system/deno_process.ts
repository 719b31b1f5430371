/** Reads `ProcessInfo` through Deno. Values without permission have a default: statistics must not stop a node. */
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import type { ProcessInfo } from "./process_info.ts";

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
