/** Commands that need no data. Clients get their answers from the node; scripts call them here. */
import { fail } from "../../../core/storage/embedded/command_error.ts";
import type { Call, Handler } from "./call.ts";
import { writeData } from "./reply_data.ts";
import { parseWait, parseWaitAof } from "./wait_arguments.ts";

export const ping: Handler = (call) => {
  if (call.argCount > 2) fail("ERR wrong number of arguments for 'ping' command");
  return call.argCount > 1 ? call.out.bulk(call.arg(1)) : call.out.status("PONG");
};
export const echo: Handler = (call) => call.out.bulk(call.arg(1));

export function time({ dataset, out }: Call): void {
  const microseconds = Math.floor(dataset.clock.wall() * 1000);
  out.array(2);
  out.bulkText(String(Math.floor(microseconds / 1e6)));
  out.bulkText(String(microseconds % 1e6));
}

/** A script can't wait, and no replica has its writes yet. */
export function wait({ request, out }: Call): void {
  const parsed = parseWait(request);
  if (typeof parsed === "string") fail(parsed);
  out.integer(0);
}

export function waitaof({ request, engine, out }: Call): void {
  const parsed = parseWaitAof(request, engine.file !== undefined);
  if (typeof parsed === "string") fail(parsed);
  writeData(out, [0, 0]);
}
