/**
 * Runs the console blocks whose prompts name machines, such as `a$ dynomite --host a.example`. In the output, `...`
 * stands for any text. A secret file is a copy of the first node's, if that has one.
 */
import { assertEquals, assertMatch } from "@std/assert";
import readme from "../../../README.md" with { type: "text" };
import { exists } from "../../../conf/options/text_file.ts";
import { blocksOf, type Example, examplesOf, programArguments } from "../documents.ts";
import { runTool } from "../run_tool.ts";
import { until } from "../until.ts";
import type { Machine } from "./machine.ts";
import { RealCluster } from "./real_cluster.ts";

/** Runs the three commands of the README, and returns when the cluster is healthy. */
export function startReadmeCluster(): Promise<RealCluster> {
  return new RealCluster().setUp(async (cluster) => {
    await runOnMachines(examplesOf(blocksOf(readme)).filter(({ machine }) => machine !== undefined), cluster);
    await cluster.get("a").reports("healthy: dc1 has 3 nodes and 3 copies of each key");
  });
}

/** Nodes that are started in a row start at the same time, unless the output of one is shown. */
export async function runOnMachines(examples: readonly Example[], cluster: RealCluster): Promise<void> {
  const starting: (() => Promise<void>)[] = [];
  const waitForNodes = async () => {
    for (const wait of starting.splice(0)) await wait();
  };
  for (const { machine: letter, command, output: shown } of examples) {
    const machine = cluster.get(letter!);
    const pattern = shown.split(/\.\.\.\n?/).map(RegExp.escape).join("[^]*");
    if (command.includes(" --host ")) {
      startNode(machine, command, cluster.get("a"));
      starting.push(() => command.includes(" --spare") ? machine.says("this node is a spare") : machine.ready());
      if (shown === "") continue;
      await waitForNodes();
      assertMatch(cluster.toShown(machine.output), new RegExp(`^${pattern}`));
    } else {
      await waitForNodes();
      const expected = new RegExp(`^${pattern}$`);
      let printed = "";
      // Only `status` is repeated: the nodes need a moment to learn about each other.
      await until(`\`${command}\` prints ${shown}`, async () => {
        printed = cluster.toShown(await outputOf(machine, command)).trimEnd();
        return expected.test(printed) || !command.startsWith("dynomite status");
      }).catch((error) => printed += `\n${error}`);
      assertMatch(printed, expected);
    }
  }
  await waitForNodes();
}

function startNode(machine: Machine, command: string, first: Machine): void {
  const [, secretFile] = /--secret-file (\S+)/.exec(command) ?? [];
  if (secretFile !== undefined) {
    const original = `${first.disk}/${secretFile}`;
    const secret = exists(original) ? Deno.readTextFileSync(original) : `${"5e".repeat(20)}\n`;
    Deno.writeTextFileSync(`${machine.disk}/${secretFile}`, secret);
  }
  machine.start(programArguments(command)!.join(" "));
}

async function outputOf(machine: Machine, command: string): Promise<string> {
  const own = programArguments(command);
  if (own !== undefined) {
    const { stdout, stderr } = await machine.run(own.join(" "));
    return `${stderr}${stdout}`;
  }
  const [program, ...args] = command.replace("-p 8102", `-p ${machine.port}`).split(" ");
  assertEquals(program, "redis-cli", `a document has a command that this test can't run: ${command}`);
  return (await runTool("redis-cli", ["--no-raw", ...args])).stdout;
}
