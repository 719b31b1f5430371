/** CPU time and memory of a process, read from /proc (Linux only). */

/**
 * User and system CPU time since the process started, in microseconds; NaN if unknown. The kernel counts in steps of 10
 * ms.
 */
export function cpuTimeUs(pid: number): number {
  try {
    const stat = Deno.readTextFileSync(`/proc/${pid}/stat`);
    // Skip the program's name, which may contain spaces; utime and stime are the 14th and 15th field.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return (Number(fields[11]) + Number(fields[12])) * 10_000;
  } catch {
    return NaN;
  }
}

/** Like `cpuTimeUs`, without steps, but only of the threads that are still running. */
export function exactCpuTimeUs(pid: number): number {
  let ns = 0;
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) {
    try {
      ns += parseInt(Deno.readTextFileSync(`/proc/${pid}/task/${name}/schedstat`));
    } catch {
      // The thread has just ended.
    }
  }
  return ns / 1000;
}

/**
 * CPU time in ms that the hypervisor took away from this virtual machine since boot, over all processors; 0 if unknown.
 */
export function stolenTimeMs(): number {
  try {
    const [total] = Deno.readTextFileSync("/proc/stat").split("\n");
    // cpu, then user, nice, system, idle, iowait, irq, softirq, steal, in steps of 10 ms.
    return Number(total!.trim().split(/\s+/)[8]) * 10;
  } catch {
    return 0;
  }
}

/** How many processors were busy during the next `ms`; 0 if unknown. */
export async function busyProcessors(ms: number): Promise<number> {
  const busyMs = () => {
    if (Deno.build.os !== "linux") return 0;
    const [, user, nice, system] = Deno.readTextFileSync("/proc/stat").split(/\s+/, 4).map(Number);
    return 10 * (user! + nice! + system!);
  };
  const before = busyMs();
  await new Promise((resolve) => setTimeout(resolve, ms));
  return (busyMs() - before) / ms;
}

/** Resident memory in MB; NaN if unknown. */
export function residentMb(pid: number): number {
  return statusMb(pid, /VmRSS:\s+(\d+)/);
}
/** The highest `residentMb` since the start of the process, or `resetPeak`. */
export function peakResidentMb(pid: number): number {
  return statusMb(pid, /VmHWM:\s+(\d+)/);
}
export function resetPeak(pid: number): void {
  Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
}
function statusMb(pid: number, field: RegExp): number {
  try {
    return Number(Deno.readTextFileSync(`/proc/${pid}/status`).match(field)?.[1]) / 1024;
  } catch {
    return NaN;
  }
}
