/**
 * Handles SIGINT and SIGTERM until the result is disposed. `handle` gets the usual exit code. By default the process
 * exits, which, unlike the signal itself, deletes its temporary files.
 */
export function onStopSignal(handle: (code: number) => void = Deno.exit): Disposable {
  const listeners: [Deno.Signal, () => void][] = [["SIGINT", () => handle(130)]];
  if (Deno.build.os !== "windows") listeners.push(["SIGTERM", () => handle(143)]);
  for (const pair of listeners) Deno.addSignalListener(...pair);
  return { [Symbol.dispose]: () => listeners.forEach((pair) => Deno.removeSignalListener(...pair)) };
}
