/**
 * The cursors of SCAN, SSCAN, HSCAN and ZSCAN in front of a server. Each Redis process orders elements differently, and
 * would skip some if given another process's cursor. 31 bits can't hold both a cursor and a tag of the process, so
 * clients get an alias (cursor_aliases.ts). With an unknown alias, or after the connection to the server was lost, the
 * scan starts again.
 *
 *     for a client         from 2^30 to 2^31, which is above the server's own cursors
 *     for a coordinator    an odd multiple of CURSOR_STEP; the embedded engine uses the even ones
 *
 * A coordinator's aliases are few, so a forgotten one is mistaken for a remembered one with a chance of 1 in 131,072
 * for each. That scan then misses keys.
 */
import { CURSOR_LIMIT, CURSOR_STEP, withCursor, withReplacedCursor } from "../../../core/frontend/cursors.ts";
import type { ReplySink } from "../../../core/pipeline/reply.ts";
import { type Request, Scope } from "../../../core/pipeline/request.ts";
import { hashOf } from "../../../core/storage/embedded/memory/hash.ts";
import type { CursorTags } from "../../../core/storage/tcp_datastore.ts";
import type { Random } from "../../../core/system/random.ts";
import { isFromCoordinator, scanCodec } from "../protocol/scan.ts";
import { CursorAliases } from "./cursor_aliases.ts";

/** The numbers of unfinished scans that are remembered. An older one restarts. */
const CLIENT_SCANS_MAX = 32_768;
const COORDINATOR_SCANS_MAX = 4_096;
const COORDINATOR_ALIASES = CURSOR_LIMIT / CURSOR_STEP / 2;
/** The embedded engine of every release restarts a scan whose cursor has this bit. */
const FOREIGN = BigInt(CURSOR_LIMIT);

export class ServerCursors implements CursorTags {
  hasEmbeddedPeer: () => boolean = () => false;
  #generation = 0;
  readonly #ofClients: CursorAliases;
  readonly #ofCoordinators: CursorAliases;

  constructor(random: Random) {
    this.#ofClients = new CursorAliases(CLIENT_SCANS_MAX, (cursor, attempt) => aliasBefore(cursor, attempt, random));
    // These aliases are few, so they are issued in turn: a forgotten one is reused as late as possible.
    let count = random.below(COORDINATOR_ALIASES);
    const next = () => (2 * (count++ % COORDINATOR_ALIASES) + 1) * CURSOR_STEP;
    this.#ofCoordinators = new CursorAliases(COORDINATOR_SCANS_MAX, next);
  }

  renew(): void {
    this.#generation++;
  }

  adapt(request: Request, sink: ReplySink): readonly [Request, ReplySink] {
    const given = scanCodec.readCursor(request);
    const isOfKeys = request.keyArg === 0;
    const isCoordinated = isOfKeys && isFromCoordinator(request);
    // The server refuses a cursor that isn't a number.
    if (given === undefined || (isOfKeys && request.scope === Scope.Node && !isCoordinated)) return [request, sink];
    const aliases = isCoordinated ? this.#ofCoordinators : this.#ofClients;
    const subject = isOfKeys ? -1 : hashOf(request.arg(request.keyArg));
    const generation = this.#generation;
    const own = aliases.resolve(subject, generation, Number(given & ~FOREIGN));
    const mark = !isCoordinated && this.hasEmbeddedPeer() ? FOREIGN : 0n;
    const toClient = (cursor: bigint) =>
      cursor === 0n ? 0n : mark | BigInt(aliases.issue({ subject, generation, cursor }));
    return [withCursor(scanCodec, request, own), tagging(sink, toClient)];
  }
}

const POSITION_BITS = 30;
const POSITIONS = 2 ** POSITION_BITS;
/** How far an alias can be before its cursor: 1/256 of the table. */
const SPREAD = 2 ** 22;
const ATTEMPTS_MAX = 64;

/**
 * Returns a random alias with which a script or a transaction can continue the scan, although they pass it to the
 * server unchanged. Redis ignores the high bits of a cursor, and visits buckets in the order of their reversed bits. So
 * an alias that is slightly earlier in that order only repeats some elements.
 */
function aliasBefore(cursor: bigint, attempt: number, random: Random): number {
  // Only a server with another kind of cursor, such as one in cluster mode, leaves no such alias.
  if (cursor >= POSITIONS || attempt >= ATTEMPTS_MAX) return POSITIONS + random.below(POSITIONS);
  const position = reverse(Number(cursor));
  return POSITIONS + reverse(position - random.below(Math.min(position, SPREAD)));
}

function reverse(bits: number): number {
  let reversed = 0;
  for (let i = 0; i < POSITION_BITS; i++) reversed = reversed << 1 | bits >>> i & 1;
  return reversed;
}

function tagging(sink: ReplySink, toClient: (cursor: bigint) => bigint): ReplySink {
  return {
    onReply: (target, reply) => sink.onReply(target, withReplacedCursor(scanCodec, reply, toClient)),
    onFailure: (target, failure) => sink.onFailure(target, failure),
    onSlow(target) {
      const other = sink.onSlow?.(target);
      return other && tagging(other, toClient);
    },
  };
}
