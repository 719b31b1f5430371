/**
 * The program, with bugs that a key triggers while its write is logged: `bug:spin` never returns, and `bug:crash` ends
 * the process with an internal error. SIGWINCH makes the event loop spin outside any request.
 */
import { decodeLatin1 } from "../../core/lib/bytes.ts";
import { Primary } from "../../core/replication/replica/primary/primary.ts";
import { main } from "../../main.ts";

function spin(): never {
  for (;;);
}

const { executed } = Primary.prototype;
Primary.prototype.executed = function (from, request, reply, effects, isLate) {
  const { bytes, start, end } = request.command;
  const text = effects.isEmpty ? "" : decodeLatin1(bytes, start, end);
  if (text.includes("bug:spin")) spin();
  if (text.includes("bug:crash")) throw new Error("a planted bug");
  executed.call(this, from, request, reply, effects, isLate);
};

Deno.addSignalListener("SIGWINCH", spin);

Deno.exit(await main(Deno.args));
