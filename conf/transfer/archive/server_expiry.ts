/**
 * Replays a command that a Redis server has run. The embedded engine logs each expiry before the write that finds it. A
 * server's is logged afterwards, or never: there is no event for a field, and events are lost in a ring change or a
 * crash. So the replay has to tell what had expired, but it knows only a span in which the command ran:
 *
 *     ------------------|-------------------------------------|------------------>
 *       had expired     the frame before       either         logged     hadn't expired
 *
 * A key that ends within the span counts as present, because a stalled node logs long after its server has run the
 * command. If that is wrong, the log's next entries have the key's value (see server/reported_keys.ts,
 * expiring_keys.ts and ending_hashes.ts).
 *
 * The replay runs in the embedded engine, so distances that STOREDIST has stored can differ from the server's in their
 * last digits.
 */
import { decode } from "../../../core/lib/bytes.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import { resolvedRequest } from "../../../protocols/redis/wire/build_request.ts";
import { otherDatabaseOf } from "../../../protocols/redis/wire/databases.ts";
import type { Replay } from "../files/replay.ts";
import { endOf } from "../values.ts";

/** The tolerated skew between the clocks of the nodes and their servers. */
const SKEW_MS = 100;
/** An agent that catches up gets no frames for quiet times, so the frame before can be much older than any stall. */
const SPAN_MS_MAX = 10_000;

/** These are logged only if they found their key. A cross-shard transaction also keeps a key alive until them. */
const renewals: ReadonlySet<string> = new Set(["pexpireat", "persist"]);
/** These keep the expiry time of a hash, unless it has ended with its last field. The log rarely says so. */
const keepingTime: ReadonlySet<string> = new Set(["hset", "hmset", "hincrby", "hincrbyfloat", "set"]);
/** These reply 0 if their destination exists, and aren't logged then. */
const ifAbsent: ReadonlySet<string> = new Set(["renamenx", "copy", "move"]);

/** Returns the error, if any. `since` is the time of the frame before. Times are Unix ms. */
export function executeAsServer(replay: Replay, request: Request, since: number, loggedAt: number): string | undefined {
  const { command: { name }, database } = request;
  if (renewals.has(name)) return replay.execute(request);
  if (name === "lset" && replay.dialect.cutsListIndex) request = withCutIndex(replay, request);
  const keys = new KeyList();
  replay.protocol.findKeys(request, keys);
  const names = Array.from({ length: keys.count }, (_, i) => [database, request.arg(keys.args[i]!)] as const);
  const other = otherDatabaseOf(request);
  if (other !== undefined) names.push([other, request.arg(name === "move" ? 1 : 2)]);
  const earliest = Math.min(loggedAt, Math.max(since, loggedAt - SPAN_MS_MAX)) - SKEW_MS;
  for (const one of names) replay.expire(...one, earliest, keepingTime.has(name) ? loggedAt : earliest);
  while (true) {
    const error = replay.execute(request);
    if (error === undefined && !(ifAbsent.has(name) && replay.repliedZero)) return undefined;
    // The command has worked at the server, so the key that is in its way here had expired there.
    const [first] = names.flatMap((one) => replay.find(...one) ?? []).map((entry) => ({ entry, end: endOf(entry) }))
      .filter(({ end }) => end <= loggedAt + SKEW_MS).sort((a, b) => a.end - b.end);
    if (first === undefined) return error;
    replay.delete(first.entry.database, first.entry.key);
  }
}

function withCutIndex({ protocol: { table } }: Replay, lset: Request): Request {
  const index = decode(lset.arg(2));
  if (!/^-?[1-9]\d{9,18}$/.test(index) || BigInt.asIntN(64, BigInt(index)) !== BigInt(index)) return lset;
  const words = ["LSET", lset.arg(1), String(BigInt.asIntN(32, BigInt(index))), lset.arg(3)];
  return Object.assign(resolvedRequest(table, words), { database: lset.database });
}
