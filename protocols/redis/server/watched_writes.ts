/**
 * Finds out whether a write has changed a watched key. Its reply may not tell, as in ZADD of the same score, so the
 * server is asked for its count of changes before and after the write. Any doubt counts as a change.
 */
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import type { ExecuteTask, WatchFilter } from "../../../core/effects/replica_datastore.ts";
import { decode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { type Request, Routing } from "../../../core/pipeline/request.ts";
import { keysOf } from "../commands/parsed_commands.ts";
import { commandOf } from "../wire/build_request.ts";
import { HeldWrite } from "./datastore_calls.ts";

export const changesQuery = commandOf("INFO", "persistence");

/** True for a single command that writes a watched key. Transactions are usually those that watch, and do change it. */
export function writesWatched(write: Request, watched: WatchFilter): boolean {
  const { routing, byPrimary, scripts } = write.command;
  if (routing === Routing.AllNodes || byPrimary !== undefined || scripts !== undefined) return false;
  const { bytes, keyArg } = write;
  if (routing === Routing.Owner) return watched.mayHave(bytes, write.argStart(keyArg), write.argEnd(keyArg));
  return keysOf(write).some(({ key }) => watched.mayHave(encodeLatin1(key), 0, key.length));
}

export class WatchedWrite extends HeldWrite {
  readonly query = changesQuery;
  readonly #keys: readonly KeyName[];
  readonly #isMove: boolean;
  #before: Changes | undefined;

  constructor(write: Request, task: ExecuteTask) {
    super(task);
    this.#keys = keysOf(write);
    this.#isMove = write.command.name === "smove";
  }

  begin(answer: Reply): void {
    this.#before = readChanges(answer);
  }
  protected effectsOf(effects: readonly Effect[], answer: Reply | undefined): EffectList {
    const list = EffectList.of(effects);
    const [before, after] = [this.#before, answer && readChanges(answer)];
    // The server's own deletions of expired and evicted keys are logged with the write.
    const hasDeletion = effects.some(({ kind }) => kind === EffectKind.Overwrite);
    if (before === undefined || before.saves !== after?.saves || hasDeletion) return list;
    const count = after.count - before.count;
    if (count === 0) list.unchanged = this.#keys;
    // SMOVE counts one change for each of its two sets.
    else if (count === 1 && this.#isMove) list.unchanged = this.#keys.slice(1);
    return list;
  }
}

/** Each save resets the count. */
interface Changes {
  readonly count: number;
  readonly saves: string;
}

function readChanges(info: Reply): Changes | undefined {
  const text = decode(info.copyBytes());
  const count = /^rdb_changes_since_last_save:(\d+)/m.exec(text)?.[1];
  const saves = text.match(/^rdb_(saves|bgsave_in_progress|last_save_time):\d+/gm);
  return count === undefined || saves?.length !== 3 ? undefined : { count: Number(count), saves: saves.join() };
}
