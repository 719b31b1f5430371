import { assertEquals, assertThrows } from "@std/assert";
import { FeedGap } from "../../../../../core/contracts/change_feed.ts";
import { type Effect, EffectKind } from "../../../../../core/effects/effect.ts";
import { entry } from "../../../../../core/effects/entry_codec.ts";
import { LOCKS_DATABASE } from "../../../../../core/effects/locks.ts";
import { ByteWriter, decode, encode, NO_BYTES } from "../../../../../core/lib/bytes.ts";
import { LogMerge } from "../../../../../core/replication/feed/log_merge.ts";
import { TIMESTAMPS_PER_MS, wallTimeOf } from "../../../../../core/replication/log/hybrid_clock.ts";
import { writeRecord } from "../../../../../core/replication/replica/transactions/part.ts";
import { feedCodec, wordsOfEffect } from "../../../../../protocols/redis/feed/feed_codec.ts";
import { RedisProtocol } from "../../../../../protocols/redis/mod.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";

const codec = feedCodec(new RedisProtocol().table);
const prepared = { decider: 0, names: [], commands: NO_BYTES, database: 0, replyFormat: 0, coordinator: "", times: [] };
const records: Readonly<Record<string, readonly [string, Uint8Array]>> = {
  prepare: ["HSET", writeRecord({ type: "prepared", ...prepared })],
  commit: ["HSET", writeRecord({ type: "committed", others: [1] })],
  finish: ["HDEL", encode("finished")],
};

/** `a1` writes the key a, `-a` makes it persistent, and `commit:T` is a step of the transaction T. */
function effectOf(word: string): Effect {
  const [step, name] = word.split(":") as [string, string?];
  const base = { kind: EffectKind.Other, database: 0, keys: [word[0]!], elements: [], readsOtherKeys: false };
  if (name !== undefined) {
    return { ...base, database: LOCKS_DATABASE, bytes: commandOf(records[step]![0], "r", name, records[step]![1]) };
  }
  if (word.startsWith("-")) return { ...base, kind: EffectKind.Expiry, bytes: commandOf(word) };
  return { ...base, bytes: commandOf(word), ...word.startsWith("FLUSH") && { keys: [] } };
}

/** Each log has entries of a time and effects. In the result, a comma ends a transaction, and a bar is a point. */
function merged(...logs: string[]): string {
  const merge = new LogMerge(logs.map((_, log) => ({ log, epoch: 1, position: 0, taken: [] })), 0, codec);
  for (const [i, lane] of merge.lanes.entries()) {
    const out = new ByteWriter();
    for (const [time, ...words] of logs[i]!.split(", ").map((text) => text.split(" "))) {
      const [effects, timestamp] = [words.map(effectOf), Number(time) * TIMESTAMPS_PER_MS];
      const rest = { isRepliedEarly: false, request: undefined, isRetry: false, reply: NO_BYTES };
      entry.write({ id: lane.read, timestamp, effects, operations: effects, ...rest }, out);
    }
    lane.append(out.take(), 1, codec);
    lane.end = lane.read;
  }
  merge.horizon = merge.dueBy = wallTimeOf(0) + 5_000;
  for (let text = "";; text += " |") {
    const stop = merge.advance({
      byteCount: 0,
      add: (effects) => text += ` ${decode(wordsOfEffect(effects)[0]!)}`,
      commit: () => text = text.replace(/\w$/, "$&,"),
    });
    if (stop !== "point") return `${text} ${stop}`.trim();
  }
}

const cases: readonly (readonly [name: string, a: string, b: string, result: string])[] = [
  ["orders by time, up to the horizon", "1 a1, 3 a2, 6000 a3", "2 b1, 500 b2", "a1, b1, a2, | b2, | current"],
  ["moves a finish to its commit", "2 a1 commit:T", "1 -b prepare:T, 3 c1, 900 b1 finish:T", "a1 b1, c1, | current"],
  ["waits for a finish", "2 a1 commit:T", "1 prepare:T, 3 c1", "incomplete"],
  ["orders a late prepare first", "2 a1 commit:T", "50 b1, 51 prepare:T, 53 b2 finish:T", "b1, a1 b2, | current"],
  ["holds back an early finish", "50 a1, 52 a2 commit:T", "1 prepare:T, 3 b1 finish:T", "a1, a2 b1, | current"],
  [
    "keeps the order of a locked key",
    "2 a1 commit:T, 5 a2",
    "1 prepare:T, 300 b1, 900 b2 finish:T",
    "a1 b1 b2, a2, | current",
  ],
  ["joins the parts of a flush", "1 FLUSHALL, 2 a1", "3 b1, 4 FLUSHALL", "b1, | FLUSHALL, a1, | current"],
  ["has a point before a partial flush", "1 a1, 2 FLUSHALL", "3 b1", "a1, | incomplete"],
  [
    "keeps writes on their side of a flush",
    "2 a1 FLUSHDB a2 commit:T",
    "1 prepare:T, 3 b1 FLUSHDB b2 finish:T",
    "| a1 b1 FLUSHDB a2 b2, | current",
  ],
];
for (const [name, a, b, result] of cases) Deno.test(`LogMerge ${name}`, () => assertEquals(merged(a, b), result));

Deno.test("LogMerge reports a gap if flushes don't belong together", () => {
  for (const other of ["2 FLUSHDB", "3000 FLUSHALL"]) assertThrows(() => merged("1 FLUSHALL", other), FeedGap);
});
