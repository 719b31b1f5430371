/**
 * What the documents name exists: tasks, flags, programs, files, options. Their commands are run by
 * tests/integration/readme_test.ts.
 */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import lifeResults from "../bench/results/life.md" with { type: "text" };
import { publishedTables, tablesOf } from "../bench/write_readme.ts";
import { replaceMarked } from "../../conf/tools/docs/tables.ts";
import { isCommand } from "../../conf/cli/shared/command.ts";
import { parseFlags } from "../../conf/cli/flags.ts";
import { parseConf } from "../../conf/options/parse.ts";
import { samples } from "../../conf/tools/docs/samples.ts";
import denoJson from "../../deno.json" with { type: "json" };
import { anchorsOf, blocksOf, documents, examplesOf, linksOf, programArguments } from "../support/documents.ts";

/** Programs in console blocks; tests/integration/readme_test.ts runs them. */
const runPrograms = ["npx", "deno", "redis-cli", "curl", "cat", "kill", "printf"];
/** Programs in `sh` blocks that change the system. The files they name are tested in tests/unit/deploy. */
const otherPrograms = ["export", "docker", "kubectl", "helm", "install", "systemctl", "git"];

const tasks = Object.keys(denoJson.tasks);
const all = Object.values(documents).join("\n");

Deno.test("documents: links to headings resolve", () => {
  const broken = Object.keys(documents).flatMap((path) =>
    linksOf(path)
      .filter((link) => link.anchor !== undefined && !(link.path in documents && anchorsOf(link.path).has(link.anchor)))
      .map((link) => `${path}: ${link.path}#${link.anchor}`)
  );
  assertEquals(broken, []);
});

Deno.test("documents: YAML blocks are valid configurations without notices", () => {
  for (const [path, text] of Object.entries(documents)) {
    for (const { language, text: yaml } of blocksOf(text)) {
      if (language === "yaml") assertEquals(parseConf(yaml, path).notices, []);
    }
  }
});

Deno.test("documents: every task they name exists, and every task is documented", () => {
  const named = [...all.matchAll(/deno task ([a-z:-]+)/g)].map((match) => match[1]!);
  for (const name of named) assert(tasks.includes(name), `deno task ${name}`);
  for (const name of tasks) assertStringIncludes(all, `deno task ${name}`);
});

Deno.test("documents: commands use existing programs and flags", () => {
  const blocks = Object.values(documents).flatMap(blocksOf);
  const shell = blocks.filter(({ language }) => language === "sh").flatMap(({ text }) => text.split("\n"));
  const commands = [...shell, ...examplesOf(blocks).map(({ command }) => command)];
  assert(commands.length >= 10);
  for (const line of commands) {
    const command = line.replace(/^(?:[A-Z_]+=\S+ )+/, "");
    const args = programArguments(command);
    if (args === undefined) assert([...runPrograms, ...otherPrograms].includes(command.split(" ")[0]!), command);
    else if (!isCommand(args[0])) parseFlags(args);
  }
  for (const [, letter] of all.matchAll(/`-(\w)`/g)) {
    const takesValue = "voscapimMx".includes(letter!);
    parseFlags(takesValue ? [`-${letter}`, "512000"] : [`-${letter}`]);
  }
});

Deno.test("documents: examples with --host are console blocks, which tests run", () => {
  const blocks = Object.values(documents).flatMap(blocksOf).filter(({ text }) => /dynomite .*--host /.test(text));
  assertEquals(new Set(blocks.map(({ language }) => language)), new Set(["console"]));
});

Deno.test("documents: the sample configurations they name exist", () => {
  const named = [...all.matchAll(/(\w+_\w+\.yml)/g)].map((match) => match[1]!);
  assert(named.length > 0);
  for (const name of named) assert(Object.hasOwn(samples, name), name);
});

Deno.test("docs/start/configuration.md names every sample configuration", () => {
  for (const name of Object.keys(samples)) {
    assertStringIncludes(documents["docs/start/configuration.md"]!, `\`${name}\``);
  }
});

Deno.test("README.md and the manual have the newest benchmark results", () => {
  for (const [path, marker, table] of publishedTables) {
    assertEquals(documents[path], replaceMarked(documents[path]!, marker, table), `${path}: run deno task docs`);
  }
});

Deno.test("a benchmark's report isn't published from a changed commit, a busy machine or fewer rounds", () => {
  for (const [good, bad] of [[/commit\s\w+/, "$&-dirty"], [/,\sotherwise\sidle/, ""], [/of\s5/, "of 1"]] as const) {
    assertThrows(() => tablesOf(lifeResults.replace(good, bad)), Error, "expected five rounds");
  }
});
