/**
 * `deno task docs`: writes the sample configurations, the type `Conf`, and the generated tables: options and flags in
 * conf/README.md, paths in core/admin/README.md, commands in protocols/README.md.
 */
import { describeRoutes, routes } from "../../../core/admin/routes.ts";
import { describeCommands } from "./describe_commands.ts";
import { describeSample } from "../../describe.ts";
import { replaceMarked, updateReadme } from "./tables.ts";
import { describeConfType } from "./describe_type.ts";
import { samples } from "./samples.ts";

for (const [name, sample] of Object.entries(samples)) {
  await Deno.writeTextFile(new URL(`../../${name}`, import.meta.url), describeSample(sample));
}
await Deno.writeTextFile(new URL("../../conf.ts", import.meta.url), describeConfType());
const confReadme = new URL("../../README.md", import.meta.url);
await Deno.writeTextFile(confReadme, updateReadme(await Deno.readTextFile(confReadme)));
const adminReadme = new URL("../../../core/admin/README.md", import.meta.url);
const adminText = await Deno.readTextFile(adminReadme);
await Deno.writeTextFile(adminReadme, replaceMarked(adminText, "paths", describeRoutes(routes)));
const protocolsReadme = new URL("../../../protocols/README.md", import.meta.url);
let protocolsText = await Deno.readTextFile(protocolsReadme);
for (const [marker, table] of Object.entries(describeCommands())) {
  protocolsText = replaceMarked(protocolsText, marker, table);
}
await Deno.writeTextFile(protocolsReadme, protocolsText);
