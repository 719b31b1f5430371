/**
 * The commands of a function can't be recorded, so it is normally replicated as the full values of its keys. But a
 * function whose library keeps no state between calls is equivalent to a script that has the library's code. Such a
 * script takes its place, if the server has confirmed that it has this code.
 */
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { functionScript } from "../effects/lua/function_script.ts";
import { Script } from "../effects/scripts.ts";
import { commandOf } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";

export const librariesQuery = commandOf("FUNCTION", "LIST", "WITHCODE");

/** A script that stands for a function has no hash of its own. */
const NO_HASH = "0".repeat(40);

/**
 * A library with loops stays as it is, because FUNCTION KILL and FUNCTION STATS wouldn't find its script. But the whole
 * values of merged keys would erase the changes of other datacenters, and only a script can be kept within `databases`.
 */
export function canRunAsScript({ facts }: Script, usesMergedKey: boolean, databases: number): boolean {
  const mustRecord = usesMergedKey || facts.lastDatabase >= databases;
  return facts.isStateless && facts.keys !== "hidden" && (mustRecord || !facts.hasLoops);
}

/** Returns a script for each function of the library, by name; none unless the reply to `librariesQuery` lists it. */
export function scriptsOf(library: Script, reply: Reply): ReadonlyMap<string, Script> {
  const code = decodeLatin1(library.text);
  const listed = elementsOf(valueOf(new ReplyCursor().begin(reply))).find((one) =>
    fieldOf(one, "library_code") === code
  );
  if (listed === undefined) return new Map();
  return new Map(
    elementsOf(fieldOf(listed, "functions")).map((one) => {
      const name = String(fieldOf(one, "name"));
      const flags = elementsOf(fieldOf(one, "flags")).map(String);
      return [name, new Script(functionScript(library.text, name.toLowerCase(), flags), NO_HASH, library.facts)];
    }),
  );
}

type Value = string | readonly Value[];

function valueOf(cursor: ReplyCursor): Value {
  return cursor.count < 0 ? cursor.latin1 : Array.from({ length: cursor.count }, () => valueOf(cursor.next()));
}
function elementsOf(value: Value | undefined): readonly Value[] {
  return typeof value === "object" ? value : [];
}
function fieldOf(map: Value, name: string): Value | undefined {
  return elementsOf(map).find((_, i) => i % 2 === 1 && map[i - 1] === name);
}
