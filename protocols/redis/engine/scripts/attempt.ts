/**
 * Decides when a request with scripts has to be ended and undone as a whole:
 *
 *     a try (try_codec.ts)          meets a key of another owner, or a command for all keys
 *     any request                   meets a key of another home (docs/internals/homes.md)
 *     a request with a short limit  takes longer, so that peers have to be told before it runs again
 */
import type { AwayKeys } from "../../../../core/effects/replica_datastore.ts";
import { decodeLatin1 } from "../../../../core/lib/bytes.ts";
import { isFlush, swappedBy } from "../../../../core/pipeline/flushes.ts";
import type { Failure } from "../../../../core/pipeline/reply.ts";
import { KeyList, type Request, Routing } from "../../../../core/pipeline/request.ts";
import type { Engine } from "../../../../core/storage/embedded/engine.ts";
import { findKeys } from "../../commands/multi_key.ts";
import { otherDatabaseOf } from "../../wire/databases.ts";
import { FLAGS_ARG, isTry, TryFlag } from "../../wire/try_codec.ts";
import { WRITING_MS_MIN } from "./runner.ts";

/** The short limit: how long scripts may block a node whose peers don't expect that. */
export const UNANNOUNCED_MS = 200;
const PAUSE_MS_MAX = 600_000;

/** The pause to announce before a long script. Its changes can take as long again to log or to undo. */
export function pauseMsOf(engine: Engine | undefined): number {
  const limitMs = engine?.settings.values["lua-time-limit"] ?? WRITING_MS_MIN;
  return Math.min(PAUSE_MS_MAX, 2 * Math.max(WRITING_MS_MIN, limitMs || Infinity));
}

type Owns = (key: Uint8Array, database: number) => boolean;

export class ScriptAttempt {
  /** `foreign`: a try has met `cause`. `slow`: the short limit has passed. `away`: see `refusal`. */
  state: "idle" | "running" | "foreign" | "slow" | "away" = "idle";
  refusal: Failure | undefined;
  /** A key, or the name of a command. */
  cause: Uint8Array | string = "";
  /** The index of the running command, in a transaction. */
  index = 0;
  /** The flags of a try; undefined for another request. */
  flags: string | undefined;
  /** When the short limit ends, in monotonic ms. */
  deadline = Infinity;
  readonly #keys = new KeyList();

  begin(request: Request, deadline: number): void {
    this.state = "running";
    this.index = 0;
    this.flags = isTry(request) ? decodeLatin1(request.arg(FLAGS_ARG)) : undefined;
    this.deadline = deadline;
  }
  end(): void {
    this.state = "idle";
    this.flags = undefined;
    this.deadline = Infinity;
  }
  get isStopped(): boolean {
    return this.state === "foreign" || this.state === "slow" || this.state === "away";
  }

  /** Checks the homes of the keys of a script's command. */
  checkHomes(request: Request, away: AwayKeys): void {
    const refusal = findHomeRefusal(request, away, this.#keys);
    if (refusal === undefined) return;
    this.refuse(refusal, request.command.name);
    const key = this.#findForeign(request, (key, database) => !away.has(key, database));
    if (key instanceof Uint8Array) this.cause = key.slice();
  }
  /** Other requests may share a try, so it is only undone. Its coordinator decides where each runs next. */
  refuse(refusal: Failure, command: string): void {
    this.state = this.flags === undefined ? "away" : "foreign";
    this.cause = command.toUpperCase();
    this.refusal = refusal;
  }

  /** Checks a command of a script in a try. `isLast`: its changes couldn't be undone. */
  check(request: Request, owns: Owns, isLast: boolean): void {
    const cause = isLast ? request.command.name : this.#findForeign(request, owns);
    if (cause === undefined) return;
    this.state = "foreign";
    this.cause = typeof cause === "string" ? cause.toUpperCase() : cause.slice();
  }
  #findForeign(request: Request, owns: Owns): Uint8Array | string | undefined {
    const { database, command: { name, routing, publishesTo, namesDatabases } } = request;
    if (publishesTo !== undefined) return this.flags!.includes(TryFlag.CountsReceivers) ? name : undefined;
    const keys = this.#keys;
    keys.clear();
    if (routing === Routing.Owner) keys.add(request.keyArg);
    else findKeys(request, keys);
    if (routing === Routing.AllNodes || !keys.complete) return name;
    const other = namesDatabases ? otherDatabaseOf(request) : undefined;
    for (let i = 0; i < keys.count; i++) {
      const key = request.arg(keys.args[i]!);
      if (!owns(key, database) || (other !== undefined && !owns(key, other))) return key;
    }
    return undefined;
  }
}

/** The error for a script's command that names a key of another home, or empties its database. `keys` is scratch space. */
export function findHomeRefusal(request: Request, away: AwayKeys, keys: KeyList): Failure | undefined {
  const { database, command, command: { name, routing, namesDatabases, publishesTo } } = request;
  if (publishesTo !== undefined) return undefined;
  if (isFlush(command)) {
    const swapped = swappedBy(request);
    if (name === "swapdb" && swapped.length === 0) return undefined;
    return away.refusalWithin(name === "flushdb" ? [database] : name === "swapdb" ? swapped : "all");
  }
  keys.clear();
  if (routing === Routing.Owner) keys.add(request.keyArg);
  else findKeys(request, keys);
  const other = namesDatabases ? otherDatabaseOf(request) : undefined;
  for (let i = 0; i < keys.count; i++) {
    const key = request.arg(keys.args[i]!);
    const refusal = away.refusalOf(key, database) ?? (other === undefined ? undefined : away.refusalOf(key, other));
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}
