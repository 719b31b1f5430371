/**
 * Runs a section of a document from top to bottom, in a folder of its own and on free ports:
 *
 *     yaml     a block that starts with `# name.yml` is written to that file
 *     sh       `dynomite -c FILE` (or `npx -y deno task start ...`) starts a node, and `dynomite backup --follow` a
 *              follower; other commands aren't run
 *     console  each command has to print the output shown below it, apart from times
 *
 * A section that starts no node gets one with the default configuration.
 */
import { assertEquals } from "@std/assert";
import { parseConf } from "../../conf/options/parse.ts";
import defaultConf from "../../conf/dynomite.yml" with { type: "text" };
import { type Block, type Example, examplesOf, programArguments } from "./documents.ts";
import { freePort, Program, runProgram, until } from "./program.ts";
import { type RealServer, startMemcached, startRedis } from "./real_servers.ts";
import { RunningCommand } from "./transfers.ts";

const PATIENCE_MS = 30_000;

/** Replaces the numbers of a document, such as ports, by those of this run, and back. */
export interface NumberMap {
  toOwn(text: string): string;
  toShown(text: string): string;
}

export function numberMap(pairs: readonly (readonly [shown: number, own: number])[]): NumberMap {
  const [own, shown] = [new Map(pairs), new Map(pairs.map(([shown, own]) => [own, shown] as const))];
  const replace = (text: string, map: ReadonlyMap<number, number>) =>
    text.replaceAll(/\b\d+\b/g, (number) => String(map.get(Number(number)) ?? number));
  return { toOwn: (text) => replace(text, own), toShown: (text) => replace(text, shown) };
}

async function output(program: string, args: readonly string[]): Promise<string> {
  const { stdout } = await new Deno.Command(program, { args: [...args], stdin: "null" }).output();
  return new TextDecoder().decode(stdout).replaceAll("\r\n", "\n").trimEnd();
}

/** Sends `text` and returns everything that arrives until the server closes the connection, like `nc`. */
async function netcat(text: string, hostname: string, port: number): Promise<string> {
  using connection = await Deno.connect({ hostname, port });
  await connection.write(new TextEncoder().encode(text));
  const reply = await new Response(connection.readable).text();
  return reply.replaceAll("\r\n", "\n").trimEnd();
}

/** Runs a command in `folder` and returns its output. */
async function runExample({ command, output: shown }: Example, folder: string): Promise<string> {
  const [, piped, word] = /^(.*) \| grep (\S+)$/.exec(command) ?? [];
  if (word !== undefined) {
    const lines = (await runExample({ command: piped!, output: shown }, folder)).split("\n");
    return lines.map((line) => line.trimEnd()).filter((line) => line.includes(word)).join("\n");
  }
  const own = programArguments(command);
  if (own !== undefined) {
    const { stdout, stderr } = await runProgram(own, folder);
    return `${stdout}${stderr}`.trimEnd();
  }
  const [program, ...args] = command.split(" ");
  switch (program) {
    case "redis-cli":
      // Formats replies as it does in a terminal.
      return await output("redis-cli", ["--no-raw", ...args]);
    case "curl":
      return (await (await fetch(args.at(-1)!, { method: args[0] === "-X" ? args[1] : "GET" })).text()).trimEnd();
    case "printf": {
      const [, text, host, port] = /^printf '(.*)' \| nc (\S+) (\d+)$/.exec(command) ?? [];
      return await netcat(text!.replaceAll("\\r\\n", "\r\n"), host!, Number(port));
    }
    case "cat":
      await Deno.writeTextFile(`${folder}/${args[0]}`, `${shown}\n`);
      return shown;
    case "kill":
      Deno.kill(Number(args[1]), args[0] === "-9" ? "SIGKILL" : "SIGTERM");
      return "";
  }
  throw new Error(`a document has a command that this test can't run: ${command}`);
}

export function withoutTimes(text: string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)|(?<=time zone: )[\w/+-]+|[^(\n]+(?= ago;)/g, "TIME");
}

/**
 * Runs the commands in order. Each is repeated until it prints what is shown: replication and failure detection take
 * time.
 */
export async function checkExamples(examples: readonly Example[], numbers: NumberMap, folder: string): Promise<void> {
  for (const { command, output: shown } of examples) {
    let printed = "";
    await until(`\`${command}\` prints ${shown}`, async () => {
      printed = numbers.toShown(await runExample({ command: numbers.toOwn(command), output: shown }, folder));
      return withoutTimes(printed) === withoutTimes(shown);
    }, PATIENCE_MS).catch(() => {});
    assertEquals(withoutTimes(printed), withoutTimes(shown), command);
  }
}

/** Servers that configurations name, by the port they have in the documents. */
const datastores: readonly (readonly [port: number, start: () => Promise<RealServer>])[] = [
  [6379, () => startRedis()],
  [6380, () => startRedis()],
  [11211, () => startMemcached()],
];

/** The number of other nodes that a node is connected to. */
async function peerCount(confText: string): Promise<number> {
  const { statsListen } = parseConf(confText, "node").conf;
  if (statsListen.kind !== "tcp") return 0;
  const { host, port } = statsListen;
  const info = await (await fetch(`http://${host === "0.0.0.0" ? "127.0.0.1" : host}:${port}/info`)).json();
  return info.dyn_o_mite.peer_connections;
}

export async function runSection(blocks: readonly Block[]): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dynomite_section_" });
  cleanup.defer(() => Deno.remove(folder, { recursive: true }));
  const ports = [8101, 8102, 22222].map((port) => [port, freePort()] as const);
  const text = blocks.map((block) => block.text).join("\n");
  for (const [port, start] of datastores) {
    if (text.includes(`:${port}:`)) ports.push([port, cleanup.use(await start()).port]);
  }
  const numbers = numberMap(ports);
  const confs: string[] = [];
  const startNode = async (file: string, confText: string) => {
    const conf = numbers.toOwn(confText).replaceAll("/var/lib/dynomite", folder);
    await Deno.writeTextFile(`${folder}/${file}`, conf);
    cleanup.use(await Program.start(["-c", file], folder));
    confs.push(conf);
  };
  const startsNode = (block: Block) =>
    block.language === "sh" && block.text.split("\n").some((line) => programArguments(line)?.[0] === "-c");
  if (!blocks.some(startsNode)) await startNode("default.yml", defaultConf);

  for (const block of blocks) {
    if (block.language === "yaml") {
      const [, name] = /^# (\S+\.yml)\n/.exec(block.text) ?? [];
      if (name !== undefined) await Deno.writeTextFile(`${folder}/${name}`, block.text);
    } else if (block.language === "sh") {
      await Promise.all(
        block.text.split("\n").map(async (line) => {
          const [flag, file] = programArguments(line) ?? [];
          if (file === "--follow") {
            await cleanup.use(new RunningCommand(programArguments(numbers.toOwn(line))!, folder)).prints(
              "is restorable",
            );
          }
          if (flag === "-c") await startNode(file!, await Deno.readTextFile(`${folder}/${file}`));
        }),
      );
      await until("the nodes are connected to each other", async () => {
        const counts = await Promise.all(confs.map(peerCount));
        return counts.every((count) => count >= confs.length - 1);
      }, PATIENCE_MS);
    } else if (block.language === "console") {
      await checkExamples(examplesOf([block]), numbers, folder);
    }
  }
}
