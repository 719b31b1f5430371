/** Logs and merged changes as text, for the tests of the feed. */
import type { ChangeSink } from "../../../../../core/contracts/change_feed.ts";
import { type Effect, EffectKind, STAGED } from "../../../../../core/effects/effect.ts";
import type { EffectList } from "../../../../../core/effects/effect_list.ts";
import { entry } from "../../../../../core/effects/entry_codec.ts";
import { LOCKS_DATABASE } from "../../../../../core/effects/locks.ts";
import { ByteWriter, decode, encode, NO_BYTES } from "../../../../../core/lib/bytes.ts";
import { TIMESTAMPS_PER_MS, wallTimeOf } from "../../../../../core/replication/log/hybrid_clock.ts";
import { writeRecord } from "../../../../../core/replication/replica/transactions/part.ts";
import { CommandTable } from "../../../../../protocols/redis/commands/command_table.ts";
import { feedCodec, wordsOfEffect } from "../../../../../protocols/redis/feed/feed_codec.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";
import { entryAt } from "../../../../support/log_entries.ts";

export const codec = feedCodec(new CommandTable());
/** The Unix time from which the times of entries count. */
export const START = wallTimeOf(0);

const prepared = { decider: 0, names: [], commands: NO_BYTES, database: 0, replyFormat: 0, coordinator: "", times: [] };
const records: Readonly<Record<string, readonly [string, Uint8Array]>> = {
  prepare: ["HSET", writeRecord({ type: "prepared", ...prepared })],
  commit: ["HSET", writeRecord({ type: "committed", others: [1] })],
  commitOfThree: ["HSET", writeRecord({ type: "committed", others: [1, 2] })],
  finish: ["HDEL", encode("finished")],
  other: ["SET", NO_BYTES],
};

/**
 * `a1` writes the key a, `-a` makes it persistent, and `commit:T` is a step of the transaction T. A word in upper case
 * is a command without keys, `empty` is an effect without a command, and `staged` installs a value from its parts.
 */
function effectOf(word: string): Effect {
  const [step, name] = word.split(":") as [string, string?];
  const base = { kind: EffectKind.Other, database: 0, keys: [word[0]!], elements: [], readsOtherKeys: false };
  if (name !== undefined) {
    const [command, value] = records[step]!;
    return { ...base, database: LOCKS_DATABASE, keys: ["r"], bytes: commandOf(command, "r", name, value) };
  }
  if (word === "empty") return { ...base, bytes: NO_BYTES };
  if (word === "staged") return { ...base, kind: EffectKind.Exact, elements: [STAGED], bytes: commandOf(word) };
  if (word.startsWith("-")) return { ...base, kind: EffectKind.Expiry, bytes: commandOf(word) };
  return { ...base, bytes: commandOf(word), .../^[A-Z]/.test(word) && { keys: [] } };
}

/** Encodes entries such as `1 a1, 2 client a2 b1`: the time in ms, `client` if a client has written it, and effects. */
export function entriesOf(text: string): Uint8Array[] {
  return (text === "" ? [] : text.split(", ")).map((line, i) => {
    const [time, ...words] = line.split(" ");
    const out = new ByteWriter();
    const changes = { timestamp: Number(time) * TIMESTAMPS_PER_MS, ...words[0] !== "client" && { request: undefined } };
    entry.write(entryAt(i + 1, words.filter((word) => word !== "client").map(effectOf), changes), out);
    return out.take();
  });
}

/** Lists the effects that it gets. A comma stands for a commit. */
export class TextSink implements ChangeSink {
  byteCount = 0;
  #text = "";

  /** Each effect counts as `effectBytes`. */
  constructor(readonly effectBytes = 0) {}

  add(effects: EffectList, isOfClient: boolean): void {
    this.#text += ` ${isOfClient ? "client:" : ""}${decode(wordsOfEffect(effects)[0]!)}`;
    this.byteCount += this.effectBytes;
  }
  commit(): void {
    this.#text = this.#text.replace(/\w$/, "$&,");
  }
  take(): string {
    const text = this.#text.trim();
    [this.#text, this.byteCount] = ["", 0];
    return text;
  }
}
