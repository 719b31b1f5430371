import { assertEquals } from "@std/assert";
import { EffectKind } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../../../core/effects/locks.ts";
import { decode } from "../../../../../core/lib/bytes.ts";
import { EndingHashes } from "../../../../../protocols/redis/server/ending_hashes.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";

const END = 1_800_000_000_000;

/** Each write is its time, relative to the end of the field `f` of `h`, and a command. Returns the reported keys. */
function reportedAfter(...writes: (readonly [number, string])[]): string {
  const [hashes, reported] = [new EndingHashes(), [] as string[]];
  for (const [time, line] of [[-5000, `HPEXPIREAT h ${END} FIELDS 1 f`] as const, ...writes]) {
    const words = line.split(" ");
    const database = words[2] === "record" ? LOCKS_DATABASE : 0;
    const effect = { kind: EffectKind.Other, bytes: commandOf(...words), database, keys: [words[1]!], elements: [] };
    const effects = EffectList.of([{ ...effect, readsOtherKeys: words[0] === "RENAME" }]);
    hashes.check(effects, END + time, (_, bytes, start, end) => reported.push(decode(bytes, start, end)));
  }
  return reported.join(" ");
}

Deno.test("EndingHashes reports the writes around the end of a hash's last field, until one is surely after it", () => {
  assertEquals(reportedAfter([-300, "HSET h g 1"], [0, "HSET other g 1"], [0, "RPUSH h 1"], [0, "HDEL h g"]), "");
  assertEquals(reportedAfter([-200, "HSET h g 1"], [50, "hset h g 1"], [60, "HSET h g 1"]), "h h");
  assertEquals(reportedAfter([-300, "RENAME h new"], [5, "HSET new g 1"]), "new");
  assertEquals(reportedAfter([5000, "HSET h g 1"], [5001, "HSET h g 1"]), "h");
  assertEquals(reportedAfter([50, "RENAME h new"], [60, "HSET h g 1"]), "h h");
});

Deno.test("EndingHashes never reports the records of transactions, even if their key has a hash's slot", () => {
  assertEquals(reportedAfter([0, "HSET h record 1"]), "");
});

Deno.test("EndingHashes reports no hash that has a later field", () => {
  const other = (time: number) => [-4000, `HPEXPIREAT h ${END + time} FIELDS 1 g`] as const;
  assertEquals(reportedAfter(other(1000), [5, "HSET h i 1"]), "");
  assertEquals(reportedAfter(other(-1000), [5, "HSET h i 1"]), "h");
});
