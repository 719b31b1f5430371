/** `deno task soak`. Exits with 1 if a figure doesn't level off, or a client gets a wrong result. */
import { parseArgs } from "@std/cli/parse-args";
import { soak } from "./soak.ts";

function fail(message: string): never {
  console.error(`${message}\n\ndeno task soak [--minutes 60] [--datacenters 1] [--nodes-per-rack 1]`);
  Deno.exit(1);
}

const args = parseArgs(Deno.args, {
  string: ["minutes", "datacenters", "nodes-per-rack"],
  unknown: (arg) => fail(`unknown argument ${arg}`),
});
const minutes = Number(args.minutes ?? 60);
const [datacenters, nodesPerRack] = [Number(args.datacenters ?? 1), Number(args["nodes-per-rack"] ?? 1)];
if (!(minutes > 0)) fail(`--minutes: expected a number above 0, got "${args.minutes}"`);
if (![1, 2].includes(datacenters)) fail(`--datacenters: expected 1 or 2, got "${args.datacenters}"`);
if (![1, 2].includes(nodesPerRack)) fail(`--nodes-per-rack: expected 1 or 2, got "${args["nodes-per-rack"]}"`);
if (Deno.build.os !== "linux") fail("the soak reads /proc, so it needs Linux");

const folder = await Deno.makeTempDir({ prefix: "dynomite_soak_" });
console.log(`logs and data of the nodes, which are kept if the run fails: ${folder}`);
const { levels, counts, problems } = await soak({
  durationMs: 60_000 * minutes,
  datacenters,
  nodesPerRack,
  folder,
  print: (line) => console.log(`${(performance.now() / 60_000).toFixed(1).padStart(5)} min  ${line}`),
});

const failures = [...problems];
console.log("\n| node | median of | first third | second | last |\n| --- | --- | --: | --: | --: |");
for (const [node, own] of levels) {
  for (const { figure, thirds, hasLeveledOff } of own) {
    console.log(`| ${[node, figure, ...thirds.map((value) => value.toFixed(1))].join(" | ")} |`);
    if (!hasLeveledOff) failures.push(`${node} hasn't leveled off: ${figure}`);
  }
}
console.log(`\n${Object.entries(counts).map(([name, count]) => `${count} ${name}`).join(", ")}`);
console.log(failures.join("\n") || "all figures have leveled off");
if (failures.length > 0) Deno.exit(1);
await Deno.remove(folder, { recursive: true });
