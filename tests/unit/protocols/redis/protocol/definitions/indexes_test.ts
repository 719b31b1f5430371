import { assertEquals } from "@std/assert";
import type { DefinitionHost } from "../../../../../../core/contracts/cluster_state.ts";
import { decodeLatin1, encode } from "../../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../../core/pipeline/reply.ts";
import { CommandTable } from "../../../../../../protocols/redis/commands/command_table.ts";
import { Datastore } from "../../../../../../protocols/redis/protocol/definitions/datastore.ts";
import { deletesDocuments, prefixesOf, recorders } from "../../../../../../protocols/redis/commands/index_commands.ts";
import { Indexes } from "../../../../../../protocols/redis/protocol/definitions/indexes.ts";
import { RecordingLogger } from "../../../../../support/recording_logger.ts";

/** A node whose server knows only the names of its indexes. */
function create() {
  const [values, names, sent] = [new Map<string, Map<string, string | null>>(), new Set<string>(), [] as string[]];
  const valuesOf = (kind: string) => values.get(kind) ?? values.set(kind, new Map()).get(kind)!;
  const host: DefinitionHost = {
    logger: new RecordingLogger(),
    isEmbedded: false,
    applied: new Map(),
    valuesOf,
    put: (kind, name, value) => void valuesOf(kind).set(name, value),
    adopt() {},
    tagOf: () => undefined,
    run(request) {
      const words = Array.from({ length: request.argCount }, (_, i) => decodeLatin1(request.arg(i)));
      const listed = words[0] === "FT._LIST" ? [...names] : words[0] === "FT.DICTDUMP" ? ["old"] : undefined;
      if (listed === undefined) sent.push(words.join(" "));
      if (words[0] === "FT.CREATE") names.add(words[1]!);
      if (words[0] === "FT.DROPINDEX") names.delete(words[1]!);
      const text = listed ? `*${listed.length}\r\n${listed.map((name) => `+${name}\r\n`).join("")}` : "+OK\r\n";
      return Promise.resolve(Reply.of(encode(text)));
    },
  };
  const indexes = new Indexes(host, new Datastore(host, new CommandTable()));
  /** Records commands of another node's clients. Returns those that this node's server gets. */
  const apply = async (...lines: string[]) => {
    for (const words of lines.map((line) => line.split(" "))) recorders.get(words[0]!.toLowerCase())!(host, words);
    await indexes.apply();
    return sent.splice(0);
  };
  return { names, apply };
}

const CREATE = "FT.CREATE i SKIPINITIALSCAN SCHEMA a TEXT";
const ALTER = "FT.ALTER i SCHEMA ADD b TAG";

Deno.test("Indexes sends a server only the commands that it lacks", async () => {
  const { apply } = create();
  assertEquals(await apply(), []);
  assertEquals(await apply(CREATE, "FT.ALIASADD live i"), [CREATE, "FT.ALIASUPDATE live i"]);
  assertEquals(await apply("FT.ALTER live SCHEMA ADD b TAG"), [ALTER]);
  assertEquals(await apply("FT.DICTADD d x y", "FT.DICTDEL d x"), ["FT.DICTADD d y", "FT.DICTDEL d old"]);
  assertEquals(await apply(), []);
  assertEquals(await apply("FT.DROPINDEX live"), ["FT.DROPINDEX i", "FT.ALIASDEL live"]);
});

Deno.test("Indexes creates an index again after a resync, with its documents and aliases", async () => {
  const { names, apply } = create();
  await apply(CREATE, ALTER, "FT.ALIASADD live i");
  names.clear();
  assertEquals(await apply(), ["FT.CREATE i SCHEMA a TEXT", ALTER, "FT.ALIASUPDATE live i"]);
});

Deno.test("Indexes replaces an index that was defined again, and keeps one of an earlier release", async () => {
  const { names, apply } = create();
  names.add("old");
  await apply(CREATE);
  const again = "FT.CREATE i SCHEMA c TEXT";
  assertEquals(await apply("FT.DROPINDEX i", again), ["FT.DROPINDEX i", again]);
  assertEquals(await apply("FT.ALTER old SCHEMA ADD b TAG"), ["FT.ALTER old SCHEMA ADD b TAG"]);
  assertEquals((await apply("FLUSHALL")).sort(), ["FT.DROPINDEX i", "FT.DROPINDEX old"]);
});

Deno.test("the commands of indexes show their prefixes, and whether they delete documents", () => {
  const lines = ["FT.DROPINDEX i", "ft.dropindex i dd", "FT.DROP i", "FT.DROP i KEEPDOCS", "FT.DICTADD d dd"];
  assertEquals(lines.map((line) => deletesDocuments(line.split(" "))), [false, true, true, false, false]);
  assertEquals(prefixesOf("FT.CREATE prefix ON JSON PREFIX 2 a: b: SCHEMA x TEXT".split(" ")), ["a:", "b:"]);
  assertEquals(prefixesOf("FT.CREATE i SCHEMA prefix TEXT".split(" ")), [""]);
});
