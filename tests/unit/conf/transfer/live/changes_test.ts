import { assertEquals, assertThrows } from "@std/assert";
import { changesOf } from "../../../../../conf/transfer/live/changes.ts";
import { Unfollowable } from "../../../../../core/backup/errors.ts";
import { decode, encode } from "../../../../../core/lib/bytes.ts";

function describe(line: string): string[] | undefined {
  const words = line.split(" ");
  return changesOf(words[0]!, words.map(encode), 0)?.map(({ database, key, command }) =>
    command?.map((word) => typeof word === "string" ? word : decode(word)).join(" ") ??
      `copy ${database} ${decode(key)}`
  );
}

Deno.test("changesOf() repeats commands for one key, and copies the keys of others", () => {
  const cases: Record<string, string[] | undefined> = {
    "incr k": ["incr k"],
    "set k ex PXAT 5": ["set k ex PXAT 5"],
    "set k v EX 5": ["copy 0 k"],
    "expire k 5": ["copy 0 k"],
    "pexpireat k 5 NX": ["pexpireat k 5 XX"],
    "del a b": ["del a", "del b"],
    "rename a b": ["copy 0 a", "copy 0 b"],
    "sunionstore to a b": ["copy 0 to"],
    "move k 4": ["copy 0 k", "copy 4 k"],
    "eval script 1 k arg": ["copy 0 k"],
    "publish channel text": [],
    "module.write k": undefined,
  };
  for (const [line, expected] of Object.entries(cases)) assertEquals(describe(line), expected, line);
});

Deno.test("changesOf() refuses commands for all keys, and moved slots", () => {
  for (const line of ["flushall", "flushdb", "swapdb 0 1", "restore-asking k 0 value"]) {
    assertThrows(() => describe(line), Unfollowable);
  }
});
