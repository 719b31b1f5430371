/** Signals that arrive while the program starts, and what a node tells systemd. */
import { assertEquals, assertMatch } from "@std/assert";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { bundleCommand, ownCommand } from "../support/program.ts";
import { runTool } from "../support/run_tool.ts";
import { answerTo, until } from "../support/until.ts";

const ignore = Deno.build.os !== "linux";
const AS_PID_1 = ["unshare", "--pid", "--kill-child", "--mount-proc"];
const lacksNamespaces = ignore || (await runTool(AS_PID_1[0]!, [...AS_PID_1.slice(1), "true"])).code !== 0;
const SECRET = `--secret ${"5e".repeat(20)}`;

/** Makes a named pipe. A program that has it as its configuration file is stuck there until the pipe is closed. */
async function pipeAt(path: string): Promise<{ awaitReader(): Promise<Deno.FsFile> }> {
  assertEquals((await runTool("mkfifo", [path])).code, 0);
  return { awaitReader: () => answerTo("the pipe", Deno.open(path, { write: true })) };
}

Deno.test("a node that gets SIGHUP before it has read its configuration reloads once it runs", { ignore }, async () => {
  await using machines = new RealCluster();
  const machine = machines.add().configure({ timeout: 1000 });
  const [path, text] = [`${machine.disk}/pipe.yml`, Deno.readFileSync(`${machine.disk}/node.yml`)];
  const pipe = await pipeAt(path);
  machine.start("-c pipe.yml");
  {
    using writer = await pipe.awaitReader();
    Deno.renameSync(`${machine.configure({ timeout: 2000 }).disk}/node.yml`, path);
    machine.kill("SIGHUP");
    writer.writeSync(text);
  }
  await machine.says("configuration reloaded");
  assertMatch(machine.output, /configuration reloaded: .*timeout/);
});

for (const line of ["-c pipe.yml", "status -c pipe.yml"]) {
  Deno.test(`as PID 1, dynomite ${line} stops on SIGTERM while it starts`, { ignore: lacksNamespaces }, async () => {
    await using machines = new RealCluster();
    const machine = machines.add();
    const pipe = await pipeAt(`${machine.disk}/pipe.yml`);
    machine.start(line, [...AS_PID_1, ...ownCommand]);
    using _writer = await pipe.awaitReader();
    Deno.kill(Number(Deno.readTextFileSync(`/proc/${machine.pid}/task/${machine.pid}/children`)), "SIGTERM");
    assertEquals(await answerTo("SIGTERM", machine.ended), 143);
  });
}

Deno.test("a node tells systemd when it waits for its cluster, and when it accepts clients", { ignore }, async () => {
  await using machines = new RealCluster();
  const path = `${machines.folder}/notify`;
  const socket = Deno.listenDatagram({ transport: "unixpacket", path });
  const messages: string[] = [];
  const receiving = Array.fromAsync(socket, ([bytes]) => messages.push(new TextDecoder().decode(bytes)));
  machines.defer(async () => void (socket.close(), await receiving));
  const node = Object.assign(machines.get("a"), { env: { NOTIFY_SOCKET: path } });

  node.start("--data /dev/null/node.db");
  assertEquals([await node.ended, messages], [1, []]);

  node.configure({}).start("-c node.yml");
  await until("the node has notified", () => messages.length > 0);
  assertEquals(messages.splice(0), [`READY=1\nSTATUS=accepting clients on 127.0.0.1:${node.port}\n`]);
  await node.crash();
  assertEquals([...Deno.readDirSync(node.disk)].filter(({ isFile }) => !isFile), [], "no socket is left");

  // The runtime of an executable may be too old for --host.
  const flags = `--join a.example,b.example --data node.db ${SECRET}`;
  node.start(`--host a.example ${flags}`, bundleCommand);
  await until(
    "the node has waited",
    () => messages.some((text) => text.startsWith("READY=1\nSTATUS=waiting to join: ")),
  );
  assertMatch(messages[0]!, /^STATUS=waiting to join: .*\n$/);
  machines.get("b").start(`--host b.example ${flags}`, bundleCommand);
  await until("it accepts clients", () => messages.at(-1)!.startsWith("READY=1\nSTATUS=accepting clients on "));
  using client = await node.connect();
  assertEquals((await client.call("PING")).text, "PONG");
});
