/**
 * The commands in the documents print what is shown below them. tests/support/documented_commands.ts says how they are
 * run.
 */
import { assertEquals } from "@std/assert";
import { shownNodes, startDemoCluster } from "../support/cluster/demo.ts";
import { runOnMachines, startReadmeCluster } from "../support/cluster/documented.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { checkExamples, numberMap, runSection } from "../support/documented_commands.ts";
import { documents, type Example, examplesOf, linksOf, sectionsOf } from "../support/documents.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";

/** Needs C Dynomite and is run by migration_test.ts. */
const migration = "Replace the nodes one by one";

/** The demo cluster prints its nodes as shown, and they answer as shown. */
async function checkDemo([start, ...examples]: readonly Example[]): Promise<void> {
  await using demo = await startDemoCluster();
  const shown = shownNodes(start!.output);
  assertEquals(shown.length, demo.nodes.length);
  const numbers = numberMap(demo.nodes.flatMap((node, i) =>
    [
      [shown[i]!.port, node.port],
      [shown[i]!.port + 1, node.port + 1],
      [shown[i]!.port + 4, node.port + 4],
      [shown[i]!.pid, node.pid],
    ] as const
  ));
  // Ports of other lengths change the widths of the columns.
  const linesOf = (text: string) =>
    text.replaceAll(/ +/g, " ").split("\n").filter((line) => !line.startsWith("ports "));
  const expected = linesOf(start!.output);
  assertEquals(linesOf(numbers.toShown(demo.stdout)).slice(0, expected.length), expected);
  await checkExamples(examples, numbers, ".");
}

/** A section that has no node on the machine `a` continues with the cluster of the README. */
async function checkCluster(examples: readonly Example[]): Promise<void> {
  const hasFirstNode = examples.some(({ command }) => command.includes("--host a.example"));
  await using machines = hasFirstNode ? new RealCluster() : await startReadmeCluster();
  await machines.explain(() => runOnMachines(examples, machines));
}

Deno.test("documents: the files that they link to exist", async () => {
  const broken: string[] = [];
  for (const path of Object.keys(documents)) {
    for (const link of linksOf(path)) {
      const exists = await Deno.stat(new URL(`../../${link.path}`, import.meta.url)).then(() => true, () => false);
      if (!exists) broken.push(`${path}: ${link.path}`);
    }
  }
  assertEquals(broken, []);
});

Deno.test("documents: every file in docs/ is tested, and is in the index", async () => {
  const pages: string[] = [];
  const visit = async (folder: string) => {
    for await (const { name, isDirectory } of Deno.readDir(new URL(`../../${folder}`, import.meta.url))) {
      if (isDirectory) await visit(`${folder}${name}/`);
      else pages.push(`${folder}${name}`);
    }
  };
  await visit("docs/");
  const indexed = new Set(["docs/README.md", ...linksOf("docs/README.md").map(({ path }) => path)]);
  assertEquals(pages.filter((page) => !(page in documents)), [], "missing in tests/support/documents.ts");
  assertEquals(pages.filter((page) => !indexed.has(page)), [], "missing in docs/README.md");
});

for (const [path, text] of Object.entries(documents)) {
  for (const { heading, blocks } of sectionsOf(text)) {
    const examples = examplesOf(blocks);
    if (examples.length === 0 || heading === migration) continue;
    const code = blocks.map((block) => block.text).join("\n");
    const needs = [
      ...(code.includes("redis-cli") ? ["redis-cli"] : []),
      ...(/:63\d\d:/.test(code) ? ["redis-server"] : []),
      ...(code.includes(":11211:") ? ["memcached"] : []),
      ...(/127\.0\.(?!0\.1\b)/.test(code) ? [LOOPBACK_ADDRESSES] : []),
    ];
    testWith(needs, `${path}, "${heading}": the commands print what is shown`, async () => {
      if (examples[0]!.command.endsWith("deno task cluster")) await checkDemo(examples);
      else if (examples[0]!.machine !== undefined) await checkCluster(examples);
      else await runSection(blocks);
    });
  }
}
