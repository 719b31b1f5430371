/** Commands that need no data. Clients get their answers from the node; scripts call them here. */
import type { Handler } from "../call.ts";

export const connectionCommands: Record<string, Handler> = {
  ping: (call) => call.argCount > 1 ? call.out.bulk(call.arg(1)) : call.out.status("PONG"),
  echo: (call) => call.out.bulk(call.arg(1)),
  time({ dataset, out }) {
    const microseconds = Math.floor(dataset.clock.wall() * 1000);
    out.array(2);
    out.bulkText(String(Math.floor(microseconds / 1e6)));
    out.bulkText(String(microseconds % 1e6));
  },
};
