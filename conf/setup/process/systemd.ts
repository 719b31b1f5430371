/** Tells systemd that the node has started: see sd_notify(3). */
import { encode } from "../../../core/lib/bytes.ts";
import { type Logger, messageOf } from "../../../core/system/logger.ts";
import { readVariable } from "../../options/settings.ts";

/** A unit with `Type=notify` sets it to the path of a socket, or to `@` and an abstract name. */
export const NOTIFY_VARIABLE = "NOTIFY_SOCKET";

/** A node that waits longer for its cluster counts as started, so that `systemctl start` returns. */
export const WAITING_MS = 5_000;

/** `status` is a line for `systemctl status`. Can be called repeatedly, and does nothing outside of such a unit. */
export async function notifySystemd(status: string, isStarted: boolean, logger: Logger): Promise<void> {
  const path = readVariable(NOTIFY_VARIABLE)?.replace(/^@/, "\0");
  if (path === undefined) return;
  let folder: string | undefined;
  try {
    // Without a path of its own, Deno 2.6 would bind the socket to a file in the working directory.
    folder = await Deno.makeTempDir({ prefix: "dynomite-" });
    const socket = Deno.listenDatagram({ transport: "unixpacket", path: `${folder}/notify` });
    const message = encode(`${isStarted ? "READY=1\n" : ""}STATUS=${status.replaceAll("\n", " ")}\n`);
    await socket.send(message, { transport: "unixpacket", path }).finally(() => socket.close());
  } catch (error) {
    logger.error("can't tell systemd that the node has started: {reason}", { reason: messageOf(error) });
  } finally {
    if (folder !== undefined) await Deno.remove(folder, { recursive: true }).catch(() => {});
  }
}
