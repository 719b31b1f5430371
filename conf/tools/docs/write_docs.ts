/** `deno task docs`: writes the sample configurations and the generated tables of the manual. */
import { describeSample } from "../../options/sample.ts";
import { samples } from "./samples.ts";
import { generatedTables, replaceMarked } from "./tables.ts";

const root = new URL("../../../", import.meta.url);

for (const [name, sample] of Object.entries(samples)) {
  await Deno.writeTextFile(new URL(`conf/${name}`, root), describeSample(sample));
}
for (const { page, marker, content } of generatedTables()) {
  const url = new URL(page, root);
  await Deno.writeTextFile(url, replaceMarked(await Deno.readTextFile(url), marker, content));
}
