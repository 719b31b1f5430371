/** The workflows of GitHub Actions are valid, use pinned actions, and run existing tasks. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import ciRun from "../../.ci/run" with { type: "text" };
import ci from "../../.github/workflows/ci.yml" with { type: "text" };
import nightly from "../../.github/workflows/nightly.yml" with { type: "text" };
import release from "../../.github/workflows/release.yml" with { type: "text" };
import denoJson from "../../deno.json" with { type: "json" };
import packageJson from "../../package.json" with { type: "json" };
import { findTestFiles } from "../runner/suites.ts";
import { tierOf } from "../runner/tiers.ts";
import { condaPackages, corePrograms } from "../support/conda_packages.ts";
import { packages, testWith } from "../support/real_servers.ts";
import { runTool } from "../support/run_tool.ts";

const workflows = Object.entries({ "ci.yml": ci, "nightly.yml": nightly, "release.yml": release });

testWith(["actionlint"], "actionlint finds no errors in the workflows", async () => {
  // Without the checks that need other programs, so that the result is the same on every machine.
  const lint = (text: string) => runTool("actionlint", ["-no-color", "-shellcheck=", "-pyflakes=", "-"], text);
  const wrong = await lint(ci.replace("runs-on:", "runs-onn:"));
  assertMatch(wrong.stdout, /unexpected key "runs-onn"/);
  for (const [name, text] of workflows) assertEquals(await lint(text), { code: 0, stdout: "", stderr: "" }, name);
});

Deno.test("every action is pinned to a commit and names its version", () => {
  for (const [name, text] of workflows) {
    for (const [line] of text.matchAll(/^.*\buses: (?!\.\/).*$/gm)) {
      assert(/uses: [\w-]+\/[\w-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+$/.test(line), `${name}: ${line}`);
    }
  }
});

Deno.test("every task that the workflows run exists", () => {
  const named = workflows.flatMap(([, text]) => [...text.matchAll(/deno task ([a-z:]+)/g)].map((match) => match[1]!));
  assert(named.length >= 4);
  for (const name of named) assert(Object.hasOwn(denoJson.tasks, name), name);
});

Deno.test("the workflows use the Deno version of .ci/run, with read-only permissions", () => {
  const version = /^deno_version=(\S+)$/m.exec(ciRun)?.[1];
  for (const [name, text] of workflows) {
    if (text.includes("setup-deno")) assertEquals(/^ {2}DENO_VERSION: (\S+)$/m.exec(text)?.[1], version, name);
    assert(/^permissions:\n {2}contents: read$/m.test(text), name);
  }
});

Deno.test("ci.yml uses the oldest Node.js that package.json allows", () => {
  assertEquals(`>=${/^ {2}NODE_VERSION: (\S+)$/m.exec(ci)?.[1]}`, packageJson.engines.node);
});

Deno.test("ci.yml runs every shard", () => {
  const count = Number(/--shard \$\{\{ matrix.shard \}\}\/(\d+)/.exec(ci)![1]);
  assertEquals(JSON.parse(/ shard: (.*)/.exec(ci)![1]!), Array.from({ length: count }, (_, i) => i + 1));
});

Deno.test("every push runs the gate, and the nightly and release workflows run all tests", () => {
  assertStringIncludes(ci, "bash .ci/run ${{ inputs.all && '--all' || '' }}");
  for (const text of [nightly, release]) assertMatch(text, /workflows\/ci\.yml\n +with:\n +all: true\n/);
});

Deno.test("a release is published only after all smoke tests", () => {
  for (const name of ["systemd", "docker", "kubernetes"]) {
    assertStringIncludes(ci + release, `bash tests/smoke/${name}.sh `);
    assert(Deno.statSync(`tests/smoke/${name}.sh`).isFile);
  }
  assertEquals(release.match(/needs: .*/g), ["needs: [ci, smoke]", "needs: [ci, smoke]"]);
});

Deno.test(".ci/run installs all packages that tests need", () => {
  assertEquals(Object.values(packages).filter((name) => !new RegExp(`[ (]${name}[ )\\n]`).test(ciRun)), []);
});

Deno.test("the gate installs the programs that its test files name", () => {
  const installed = /^core_packages=\((.*)\)$/m.exec(ciRun)![1]!.split(" ");
  const others = [
    ...Object.keys(packages).filter((program) => !installed.includes(packages[program]!)),
    ...Object.keys(condaPackages).filter((program) => !corePrograms.includes(program)),
  ];
  const files = findTestFiles().filter((file) => tierOf(file) !== "all" && !/^tests\/(unit|sim)\//.test(file));
  const missing = files.flatMap((file) => {
    const text = Deno.readTextFileSync(file);
    return others.filter((program) => text.includes(`"${program}"`)).map((program) => `${file}: ${program}`);
  });
  assertEquals(missing, []);
});
