/**
 * Runs the console blocks whose prompts name machines, such as `a$ dynomite --host a.example`. In the output, `...`
 * stands for any text. In a command, `7f3k...` stands for the secret that the first node has printed.
 */
import { assertEquals, assertMatch } from "@std/assert";
import readme from "../../../README.md" with { type: "text" };
import { blocksOf, type Example, examplesOf, programArguments } from "../documents.ts";
import { runTool } from "../run_tool.ts";
import { until } from "../until.ts";
import type { Machine } from "./machine.ts";
import { RealCluster } from "./real_cluster.ts";

const SHOWN_SECRET = "7f3k...";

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
    const pattern = shown.replace(SHOWN_SECRET, "...").split(/\.\.\.\n?/).map(RegExp.escape).join("[^]*");
    if (command.includes(" --host ")) {
      startNode(machine, command.replace(SHOWN_SECRET, () => /--secret (\w+)/.exec(cluster.get("a").output)![1]!));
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

function startNode(machine: Machine, command: string): void {
  const [, secretFile] = /--secret-file (\S+)/.exec(command) ?? [];
  if (secretFile !== undefined) Deno.writeTextFileSync(`${machine.disk}/${secretFile}`, `${"5e".repeat(20)}\n`);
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
