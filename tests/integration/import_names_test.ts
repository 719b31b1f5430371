/** The files in which an import keeps the names of its keys. */
import { assert, assertEquals } from "@std/assert";
import { NameFiles } from "../../conf/transfer/live/name_files.ts";
import { SeededRandom } from "../../core/system/random.ts";
import releasedParts from "../fixtures/import_names.json" with { type: "json" };
import { Folder } from "../support/transfers.ts";

const REWRITE_BYTES = 100;

async function statesIn(files: NameFiles): Promise<[name: string, state: string][]> {
  const found: [string, string][] = [];
  for await (const part of files.parts()) {
    for (const [state, names] of Object.entries(part)) for (const name of names) found.push([name, state]);
  }
  return found.sort();
}

Deno.test("NameFiles keeps its names across rewrites, restarts and torn lines, in bounded space", async () => {
  await using folder = new Folder();
  const random = new SeededRandom(1);
  const paths = () => folder.names.map((name) => `${folder.path}/${name}`);
  const expected = new Map<string, string>();
  for (let restart = 0; restart < 10; restart++) {
    const files = new NameFiles(folder.path, REWRITE_BYTES);
    if (restart % 3 === 0) {
      assertEquals(files.markAllStale(), restart > 0);
      for (const name of expected.keys()) expected.set(name, "stale");
    }
    for (let step = 0; step < 60; step++) {
      const names = Array.from({ length: 10 }, () => `0 ${String.fromCharCode(random.below(256))}`);
      const change = random.below(3) === 0 ? "remove" : "add";
      files[change](names);
      names.forEach((name) => change === "add" ? expected.set(name, "fresh") : expected.delete(name));
    }
    assertEquals(new Map(await statesIn(files)), expected);
    for (const path of paths()) Deno.writeTextFileSync(path, '\n["add","0 cut', { append: true });
  }
  for (const path of paths()) assert(Deno.statSync(path).size < 5 * REWRITE_BYTES, path);
});

Deno.test("NameFiles reads and changes the files that commit 9034b459 wrote", async () => {
  await using folder = new Folder();
  for (const [part, text] of Object.entries(releasedParts)) Deno.writeTextFileSync(`${folder.path}/${part}`, text);
  const files = new NameFiles(folder.path);
  const other = "3 caf\xc3\xa9\n";
  assertEquals(await statesIn(files), [["0 gone", "stale"], ["0 kept", "fresh"], ["0 new", "fresh"], [other, "stale"]]);
  // A change only takes effect if it is appended to the file that has the name.
  files.add([other]);
  files.remove(["0 gone", "0 kept"]);
  assertEquals(await statesIn(files), [["0 new", "fresh"], [other, "fresh"]]);
});
