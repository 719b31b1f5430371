/** What the merge of the logs has to know about Redis commands. */
import type { FeedCodec } from "../../../core/contracts/change_feed.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import { decode, decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { isMessage } from "../commands/message_codec.ts";
import { LateEffects } from "../effects/late.ts";
import { buildQuery } from "../effects/queries.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";

/** The words of the current effect. */
export function wordsOfEffect({ bytes, start }: EffectList): Uint8Array[] {
  const cursor = new ReplyCursor().beginAt(bytes, start);
  return Array.from({ length: cursor.count }, () => cursor.next().value);
}

export function describeFlush(effects: EffectList): string | undefined {
  if (effects.start === effects.end) return undefined;
  const [word, ...args] = wordsOfEffect(effects);
  const name = decode(word!).toUpperCase();
  if (name === "SWAPDB") return [name, ...args.map((arg) => decode(arg))].join(" ");
  return name === "FLUSHALL" ? name : name === "FLUSHDB" ? `${name} ${effects.database}` : undefined;
}

export function answerOf(reply: Reply): Uint8Array {
  const answer = new ReplyCursor().begin(reply);
  if (answer.isError || answer.isNull) throw new Error("it has no log to read");
  return answer.value;
}

export function feedCodec(table: CommandTable): FeedCodec {
  const late = new LateEffects(table);
  return {
    describeFlush,
    // See `withRecord` in spanning/locks.ts.
    readRecord(effects) {
      const [command, , name, value] = effects.start === effects.end ? [] : wordsOfEffect(effects);
      if (value === undefined || !["HSET", "HDEL"].includes(decodeLatin1(command!))) return undefined;
      return { name: decodeLatin1(name!), value: decodeLatin1(command!) === "HSET" ? value : "finished" };
    },
    keysOf(effect) {
      const { bytes, keys, database, readsOtherKeys } = effect;
      if (isMessage(bytes, 0)) return [];
      return readsOtherKeys ? late.keysOf(effect) : keys.map((key) => ({ database, key }));
    },
    queryOf: (bytes) => buildQuery(table, "log", bytes),
    answerOf,
  };
}
