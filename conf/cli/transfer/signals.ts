import { onSignal, STOP_CODES } from "../../setup/process/early_signals.ts";

/**
 * Handles SIGINT and SIGTERM until the result is disposed. `handle` gets the usual exit code. By default the process
 * exits, which, unlike the signal itself, deletes its temporary files.
 */
export function onStopSignal(handle: (code: number) => void = Deno.exit): Disposable {
  const handlers = (["SIGINT", "SIGTERM"] as const).map((signal) => onSignal(signal, () => handle(STOP_CODES[signal])));
  return { [Symbol.dispose]: () => handlers.forEach((handler) => handler[Symbol.dispose]()) };
}
