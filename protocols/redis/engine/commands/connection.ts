/** Commands that need no data. Clients get their answers from the node; scripts call them here. */
import type { Call, Handler } from "../call.ts";

export const ping: Handler = (call) => call.argCount > 1 ? call.out.bulk(call.arg(1)) : call.out.status("PONG");
export const echo: Handler = (call) => call.out.bulk(call.arg(1));

export function time({ dataset, out }: Call): void {
  const microseconds = Math.floor(dataset.clock.wall() * 1000);
  out.array(2);
  out.bulkText(String(Math.floor(microseconds / 1e6)));
  out.bulkText(String(microseconds % 1e6));
}
