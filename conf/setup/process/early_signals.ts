/**
 * Signals that arrive before the program has loaded the code that handles them. By default, SIGHUP would end a node that
 * is only meant to reload, and the kernel would drop the SIGTERM that is meant to end PID 1 of a container.
 *
 * The guards here act only while no handler of `onSignal` is installed. This file imports nothing, so that they are in
 * place as soon as the runtime has started. Its state is that of the process.
 */

export const STOP_CODES = { SIGINT: 130, SIGTERM: 143 } as const;
const OTHER_SIGNALS = ["SIGHUP", "SIGUSR1", "SIGUSR2", "SIGTTIN", "SIGTTOU"] as const;

const handlerCounts = new Map<Deno.Signal, number>();
const held = new Set<Deno.Signal>();

/** Makes SIGINT and SIGTERM end PID 1 as they end other processes. */
export function guardFirstProcess(): void {
  if (Deno.pid !== 1) return;
  for (const signal of ["SIGINT", "SIGTERM"] as const) guard(signal, () => Deno.exit(STOP_CODES[signal]));
}

/** Holds the other signals of a node until it handles them. */
export function holdSignals(): void {
  if (Deno.build.os !== "windows") { for (const signal of OTHER_SIGNALS) guard(signal, () => held.add(signal)); }
}

function guard(signal: Deno.Signal, act: () => void): void {
  Deno.addSignalListener(signal, () => void (handlerCounts.get(signal) || act()));
}

/** Handles a signal until the result is disposed, also one that was held. Does nothing if Windows lacks the signal. */
export function onSignal(signal: Deno.Signal, handler: () => void): Disposable {
  const count = (change: number) => handlerCounts.set(signal, (handlerCounts.get(signal) ?? 0) + change);
  try {
    Deno.addSignalListener(signal, handler);
  } catch (error) {
    if (Deno.build.os !== "windows") throw error;
    return { [Symbol.dispose]() {} };
  }
  count(1);
  if (held.delete(signal)) queueMicrotask(handler);
  return {
    [Symbol.dispose]() {
      Deno.removeSignalListener(signal, handler);
      count(-1);
    },
  };
}
