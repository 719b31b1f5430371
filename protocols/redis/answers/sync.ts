/** SYNC, PSYNC and REPLCONF, with which a Redis replica or a continuous backup requests a feed (feed/mod.ts). */
import type { ReaderState } from "../feed/feed.ts";
import { Replies } from "../session/session.ts";
import type { Call } from "./call.ts";

export function sync(call: Call): void {
  const { session, out } = call;
  if (session.feeds === undefined) return out.error("ERR this datastore can't have replicas");
  if (session.isReplica) return;
  const refusal = session.feeds.begin(call, readerOf(call));
  if (refusal !== undefined) return out.error(refusal);
  session.isReplica = true;
  session.replies = Replies.None;
}

function readerOf({ session, client: { connectedAt: heardAt } }: Call): ReaderState {
  return session.reader ??= {
    port: 0,
    valkeyVersion: undefined,
    wantsOnlyKeys: false,
    acceptsMark: false,
    hasAcknowledged: false,
    offset: 0,
    heardAt,
  };
}

export function replconf(call: Call): void {
  const { args, node, out } = call;
  const reader = readerOf(call);
  if (args.length % 2 === 0) return out.error("ERR syntax error");
  for (let i = 1; i < args.length; i += 2) {
    const [name, value] = [args[i]!.toLowerCase(), Number.parseInt(args[i + 1]!) || 0];
    if (name === "ack") {
      return void Object.assign(reader, { hasAcknowledged: true, offset: value, heardAt: node.clock.now() });
    }
    if (name === "listening-port") reader.port = value;
    else if (name === "rdb-only") reader.wantsOnlyKeys = value === 1;
    else if (name === "has-keys") reader.hasKeys = value === 1;
    // Only Valkey sends its version.
    else if (name === "version") reader.valkeyVersion = value;
    else if (name === "capa") reader.acceptsMark ||= args[i + 1]!.toLowerCase() === "eof";
    else if (name === "frames") reader.frames ??= "wanted";
    else if (name === "snapshot" && typeof reader.frames === "object") reader.frames.requestSnapshot();
    else if (name !== "ip-address") return out.error(`ERR Unrecognized REPLCONF option: ${name}`);
  }
  out.status("OK");
}
