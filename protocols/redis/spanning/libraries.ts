/**
 * FUNCTION LOAD and its siblings in a cross-shard transaction. They run on a copy of the libraries, and every shard
 * then gets the difference.
 */
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Command, Routing } from "../../../core/pipeline/request.ts";
import type { Word } from "../commands/parsed_commands.ts";
import { libraryNameOf } from "../effects/scripts.ts";
import { readLibraries } from "../rdb/libraries.ts";

/** True for the commands that list or change libraries. */
export function managesLibraries({ name, routing, interrupts }: Command): boolean {
  return routing === Routing.AllNodes && name.startsWith("function|") && interrupts !== true;
}

/**
 * The commands that turn one payload of FUNCTION DUMP into another. A datastore runs them once for each of its shards,
 * and only a command that succeeds is replicated. So a library is replaced by a placeholder before it is deleted.
 */
export function libraryChanges(before: Uint8Array, after: Uint8Array): Word[][] {
  const [old, current] = [readLibraries(before), readLibraries(after)];
  const deletions = without(old, current).map((code) => libraryNameOf(code)!).flatMap((name) => [
    load(`#!lua name=${name}\nredis.register_function('dynomite_deleted', function() end)`),
    ["FUNCTION", "DELETE", name],
  ]);
  return [...deletions, ...without(current, old).map(load)];
}

function load(code: Word): Word[] {
  return ["FUNCTION", "LOAD", "REPLACE", code];
}
function without(codes: readonly Uint8Array[], others: readonly Uint8Array[]): Uint8Array[] {
  const texts = new Set(others.map((code) => decodeLatin1(code)));
  return codes.filter((code) => !texts.has(decodeLatin1(code)));
}
