/** Redis' parts, and how `PartHistory` merges them. */
import { assertEquals } from "@std/assert";
import { type Effect, EffectKind } from "../../../../../core/effects/effect.ts";
import { decodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { timeOf } from "../../../../../core/replication/log/key_changes.ts";
import { effectsOn, PartHistory } from "../../../../../core/replication/log/part_history.ts";
import { laterMetadata } from "../../../../../protocols/redis/commands/command_metadata.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";
import { entryAt } from "../../../../support/log_entries.ts";

const { table, lateEffects: { parts } } = new RedisProtocol();
table.learn(laterMetadata);

function effectOf(text: string): Effect {
  const words = text.split(" ");
  const kind = /^(PEXPIREAT|PERSIST) /.test(text) ? EffectKind.Expiry : EffectKind.Other;
  const elements = kind === EffectKind.Expiry ? [words[2] ?? "Infinity"] : [];
  return { kind, bytes: commandOf(...words), database: 0, keys: ["k"], elements, readsOtherKeys: false };
}
function textOf({ bytes }: Effect): string {
  return decodeLatin1(bytes).split("\r\n").filter((_, i) => i > 0 && i % 2 === 0).join(" ");
}

const LATER = "PEXPIREAT k 4000000000000";
/** A late entry, the newer entries, what is applied, and what is reported. */
const cases: [late: string, newer: string[], applied: string, report?: "conflict" | "emptied"][] = [
  ["HSET k f 1 g 1", ["HSET k f 2"], "HSET k g 1"],
  ["HSET k f 1", ["HSET k f 2"], ""],
  ["HSET k f 1", ["HDEL k f"], "", "emptied"],
  ["HDEL k f g", ["HMSET k g 1"], "HDEL k f", "emptied"],
  ["HDEL k f", ["HDEL k g"], "HDEL k f"],
  ["HSET k f 1", ["HINCRBY k f 5", "HINCRBY k g 6", "HINCRBY k f 7"], "HSET k f 1; HINCRBY k f 5; HINCRBY k f 7"],
  ["HINCRBY k f 1", ["HINCRBY k f 5"], "HINCRBY k f 1"],
  ["HINCRBY k f 1", ["HSET k f 5"], ""],
  ["HINCRBYFLOAT k f 0.1", ["HINCRBYFLOAT k g 0.2"], "HINCRBYFLOAT k f 0.1"],
  ["HINCRBYFLOAT k f 0.1", ["HINCRBYFLOAT k f 0.2"], "HINCRBYFLOAT k f 0.1", "conflict"],
  ["HSET k f 1 g 1; HPEXPIREAT k 9 FIELDS 2 f g", ["HSET k f 2"], "HSET k g 1; HPEXPIREAT k 9 FIELDS 1 g"],
  ["SADD k a b", ["SREM k a"], "SADD k b", "emptied"],
  ["ZADD k CH 1 a 2 b", ["ZADD k 3 b"], "ZADD k CH 1 a"],
  ["ZADD k 1 a", ["ZADD k GT 3 b 4 a"], "ZADD k 1 a; ZADD k GT 4 a"],
  ["ZADD k GT 1 a", ["ZADD k gt CH 3 a"], "ZADD k GT 1 a"],
  ["ZADD k NX 1 a", ["ZADD k NX 3 a"], "ZADD k NX 1 a", "conflict"],
  ["GEOADD k 1 2 a 3 4 b", ["ZADD k 5 a"], "GEOADD k 3 4 b"],
  ["ZINCRBY k 0.1 a; TOUCH k", ["ZINCRBY k 1 b"], "ZINCRBY k 0.1 a"],
  ["ZINCRBY k 1 a", ["ZINCRBY k 0.1 a; TOUCH k"], "ZINCRBY k 1 a", "conflict"],
  ["ZADD k 1 a", ["ZREMRANGEBYRANK k 0 0"], "ZADD k 1 a", "conflict"],
  ["SETBIT k 7 1", ["SETBIT k 7 0"], ""],
  ["SETBIT k 7 1", ["SETBIT k 8 0"], "SETBIT k 7 1"],
  ["INCR k", ["DECRBY k 5"], "INCR k"],
  ["INCR k", ["SADD k a"], "INCR k", "conflict"],
  ["HSET k f 1", ["TOUCH k"], "HSET k f 1", "conflict"],
  ["HSET k f 1", [LATER], `HSET k f 1; ${LATER}`],
  ["HSET k f 1", [LATER, "HDEL k g"], "HSET k f 1", "emptied"],
  [LATER, ["PERSIST k"], ""],
];
for (const [late, newer, applied, report] of cases) {
  Deno.test(`PartHistory.merge() applies "${applied}" for "${late}" before "${newer.join(", ")}"`, () => {
    const [first, ...entries] = [late, ...newer].map((text, i) =>
      entryAt(i, text.split("; ").map(effectOf), { timestamp: 1 + i })
    );
    const history = new PartHistory("0:k", parts);
    for (const [i, entry] of entries.entries()) history.add(entry, 1 + i);
    const results = effectsOn("0:k", first!, parts).map((effect) =>
      history.merge(effect, timeOf(first!), (positions) => positions.map((position) => entries[position - 1]!))
    );
    const found = results.some(({ isConflict }) => isConflict)
      ? "conflict"
      : results.some(({ mayBeEmptied }) => mayBeEmptied)
      ? "emptied"
      : undefined;
    assertEquals([results.flatMap(({ operations }) => operations.map(textOf)).join("; "), found], [applied, report]);
  });
}
