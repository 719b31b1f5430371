/**
 * Runs the cluster of compose-datacenters.yaml as processes on this machine, with its own
 * configuration files; only host names and ports are replaced. Checks the systemd unit if systemd is installed.
 */
import { assert, assertEquals } from "@std/assert";
import denoJson from "../../deno.json" with { type: "json" };
import dockerfile from "../../Dockerfile" with { type: "text" };
import unit from "../../conf/deploy/dynomite.service" with { type: "text" };
import { nodeFiles } from "../support/deploy/compose.ts";
import { readDockerfile } from "../support/deploy/dockerfile.ts";
import { freePort, Program, until } from "../support/program.ts";
import { type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { runTool } from "../support/run_tool.ts";

interface DeployedNode {
  /** The host name that other nodes use. */
  readonly name: string;
  readonly text: string;
}

interface Deployed extends AsyncDisposable {
  /** Client port by name. */
  readonly ports: ReadonlyMap<string, number>;
  readonly programs: ReadonlyMap<string, Program>;
}

/** Starts the nodes, with their host names replaced by 127.0.0.1 and free ports. `redisPorts` are by host name. */
async function deploy(nodes: readonly DeployedNode[], redisPorts: ReadonlyMap<string, number>): Promise<Deployed> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_deploy_" });
  const peerPorts = new Map(nodes.map(({ name }) => [name, freePort()]));
  const ports = new Map(nodes.map(({ name }) => [name, freePort()]));
  const programs = new Map<string, Program>();
  const dispose = async () => {
    for (const program of programs.values()) await program[Symbol.asyncDispose]();
    await Deno.remove(folder, { recursive: true });
  };
  const localized = ({ name, text }: DeployedNode) => {
    let own = text
      .replace("listen: 0.0.0.0:8102", `listen: 0.0.0.0:${ports.get(name)}`)
      .replace("dyn_listen: 0.0.0.0:8101", `dyn_listen: 0.0.0.0:${peerPorts.get(name)}`)
      .replace("stats_listen: 0.0.0.0:22222", `stats_listen: 0.0.0.0:${freePort()}`)
      .replace("/var/lib/dynomite/", `${folder}/${name}.`);
    for (const [other, port] of peerPorts) own = own.replaceAll(`"${other}:8101:`, `"127.0.0.1:${port}:`);
    for (const [host, port] of redisPorts) own = own.replaceAll(`"${host}:6379:`, `"127.0.0.1:${port}:`);
    return own;
  };
  try {
    await Promise.all(nodes.map(async (node) => {
      await Deno.writeTextFile(`${folder}/${node.name}.yml`, localized(node));
      const levels = ["--set=read_consistency=dc_one", "--set=write_consistency=dc_one"];
      const args = ["-c", `${folder}/${node.name}.yml`, ...levels];
      programs.set(node.name, await Program.start(args, folder));
    }));
  } catch (error) {
    await dispose();
    throw error;
  }
  return { ports, programs, [Symbol.asyncDispose]: dispose };
}

async function call(port: number, ...args: string[]): Promise<string> {
  using client = await RespClient.connect(port);
  return (await client.call(...args)).text;
}

/** Waits, because nodes need time to connect and to detect a failure. */
function becomes(what: string, get: () => Promise<string>, expected: string): Promise<void> {
  return until(what, async () => await get() === expected, 60_000);
}

testWith(
  ["redis-server"],
  "the cluster of compose-datacenters.yaml writes to every Redis server, and at dc_one survives the loss of a node",
  async () => {
    const servers = new Map<string, RealServer>();
    try {
      for (const name of Object.keys(nodeFiles)) servers.set(`redis-${name}`, await startRedis());
      const nodes = Object.entries(nodeFiles).map(([name, text]) => ({ name, text }));
      await using cluster = await deploy(nodes, new Map([...servers].map(([name, { port }]) => [name, port])));
      const port = (name: string) => cluster.ports.get(name)!;
      // Until the nodes are connected, a replica may miss the write.
      for (const { port: redisPort } of servers.values()) {
        await becomes("each Redis server has the write", async () => {
          await call(port("dc1-rack1"), "SET", "city", "Lisbon");
          return await call(redisPort, "GET", "city");
        }, "Lisbon");
      }
      for (const { name } of nodes) assertEquals(await call(port(name), "GET", "city"), "Lisbon");
      await cluster.programs.get("dc1-rack2")![Symbol.asyncDispose]();
      // One of two racks isn't a majority. What is written before the node notices that has to wait for the other rack.
      await becomes("the other datacenter gets writes", async () => {
        await call(port("dc1-rack1"), "SET", "city", "Porto");
        return await call(port("dc2-rack2"), "GET", "city");
      }, "Porto");
    } finally {
      for (const server of servers.values()) await server[Symbol.asyncDispose]();
    }
  },
);

testWith([], "the program runs with only the files that the Dockerfile copies", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_sources_" });
  try {
    for (const source of readDockerfile(dockerfile).sources) {
      const from = new URL(`../../${source}`, import.meta.url);
      if ((await Deno.stat(from)).isFile) await Deno.copyFile(from, `${folder}/${source}`);
      else await copyFolder(from, `${folder}/${source}`);
    }
    const args = ["run", "--frozen", "--no-prompt", "--allow-read", "main.ts", "-V"];
    const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args, cwd: folder }).output();
    assertEquals(code, 0, new TextDecoder().decode(stderr));
    assertEquals(new TextDecoder().decode(stdout), `This is dynomite-${denoJson.version}\n`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

async function copyFolder(from: URL, to: string): Promise<void> {
  await Deno.mkdir(to);
  for await (const { name, isDirectory } of Deno.readDir(from)) {
    const path = new URL(`${from}/${name}`);
    if (isDirectory) await copyFolder(path, `${to}/${name}`);
    else await Deno.copyFile(path, `${to}/${name}`);
  }
}

testWith(["systemd-analyze"], "systemd accepts the unit and rates its exposure below 3", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_unit_" });
  try {
    const path = `${folder}/dynomite.service`;
    // systemd-analyze rejects a unit whose program isn't installed.
    await Deno.writeTextFile(path, unit.replaceAll("/usr/local/bin/dynomite", "/bin/true"));
    const verified = await runTool("systemd-analyze", ["verify", "--man=no", path]);
    // It may complain about other units of this machine.
    const complaints = verified.stderr.split("\n").filter((line) => line.includes("dynomite"));
    assertEquals({ code: verified.code, complaints }, { code: 0, complaints: [] });
    const { code, stdout, stderr } = await runTool("systemd-analyze", [
      "security",
      "--offline=true",
      "--no-pager",
      path,
    ]);
    assertEquals(code, 0, stderr);
    const exposure = Number(/Overall exposure level for dynomite\.service: ([\d.]+)/.exec(stdout)?.[1]);
    assert(exposure > 0 && exposure < 3, stdout);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
