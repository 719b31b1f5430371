/** The files in which an import keeps the names of its keys. */
import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { NameFiles } from "../../protocols/redis/transfer/live/name_files.ts";
import { Folder } from "../support/transfers.ts";

const REWRITE_BYTES = 100;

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
    const found = new Map<string, string>();
    for await (const part of files.parts()) {
      for (const [state, names] of Object.entries(part)) for (const name of names) found.set(name, state);
    }
    assertEquals(found, expected);
    for (const path of paths()) Deno.writeTextFileSync(path, '\n["add","0 cut', { append: true });
  }
  for (const path of paths()) assert(Deno.statSync(path).size < 5 * REWRITE_BYTES, path);
});
