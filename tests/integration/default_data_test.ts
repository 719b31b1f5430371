/** A node whose options name no datastore keeps its data in dynomite.db, in its folder. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Machine } from "../support/cluster/machine.ts";
import { freePort, ownCommand, v8Flags } from "../support/program.ts";
import { testWith } from "../support/real_servers.ts";

const WAYS_OUT = /--data FILE.*--servers embedded\n$/;

const portsOf = ({ port, statsPort }: Machine) => `--port ${port} -s ${statsPort}`;
const aloneFlags = (node: Machine) => `${portsOf(node)} --set dyn_listen=${node.peerAddress}`;
const memberFlags = (node: Machine) => `${portsOf(node)} --host ${node.peerAddress} --set redis_cluster=false`;
const filesOf = ({ disk }: Machine) => [...Deno.readDirSync(disk)].map(({ name }) => name);

async function call(node: Machine, ...args: string[]): Promise<string> {
  using client = await node.connect();
  return (await client.call(...args)).text;
}
function copySample({ disk }: Machine): void {
  Deno.mkdirSync(`${disk}/conf`);
  Deno.copyFileSync(new URL("../../conf/dynomite.yml", import.meta.url), `${disk}/conf/dynomite.yml`);
}

for (const [folder, prepare] of [["an empty folder", () => {}], ["a clone", copySample]] as const) {
  Deno.test(`a node in ${folder} has its keys after a restart`, async () => {
    await using node = new Machine();
    prepare(node);
    await node.start(aloneFlags(node)).says("embedded engine, in dynomite.db, empty");
    assertEquals(await call(node, "SET", "city", "Porto"), "OK");
    assertEquals(await node.stop(), 0);
    await node.start(aloneFlags(node)).says("in dynomite.db, 1 keys");
    assertEquals(await call(node, "GET", "city"), "Porto");
  });

  Deno.test(`a member in ${folder} returns without any flag, and commands find it`, async () => {
    await using node = new Machine();
    prepare(node);
    await node.start(memberFlags(node)).ready();
    assertEquals(await call(node, "SET", "city", "Porto"), "OK");
    assertEquals(await node.stop(), 0);
    await node.start("").ready();
    assertStringIncludes(node.output, `peers    ${node.peerAddress}`);
    assertStringIncludes(node.output, "run there: dynomite --host HOST --join");
    assertEquals(node.output.includes("has founded"), false);
    assertEquals(await call(node, "GET", "city"), "Porto");
    assertMatch((await node.run("status")).stdout, /dc1 has 1 node/);
  });
}

Deno.test("a member returns without any flag if its configuration file names no datastore", async () => {
  await using node = new Machine();
  Deno.writeTextFileSync(`${node.disk}/own.yml`, "dyn_o_mite: { timeout: 7s }");
  await node.start(`${memberFlags(node)} -c own.yml`).ready();
  assertEquals(await node.stop(), 0);
  await node.start("").ready();
  assertMatch(node.output, /configured by .*own\.yml\n[^]*in dynomite\.db/);
});

Deno.test("a command finds a member whose secret is in a variable", async () => {
  await using node = new Machine();
  node.env = { DYNOMITE_CONF_SECRET: "a-secret-of-this-test" };
  await node.start(`${memberFlags(node)} --join ${node.peerAddress}`).ready();
  node.env = {};
  assertMatch((await node.run("status")).stdout, /dc1 has 1 node/);
});

Deno.test("a second node in a member's folder is refused, and changes nothing unless it says so", async () => {
  await using first = new Machine();
  await using second = new Machine({ disk: first.disk });
  await first.start(memberFlags(first)).ready();
  for (const flags of [portsOf(second), `${memberFlags(second)} --join ${first.peerAddress}`]) {
    const { code, stderr } = await second.run(flags);
    assertEquals(code, 1);
    assertStringIncludes(stderr, "dynomite.db: it is in use by another process");
    assertMatch(stderr, WAYS_OUT);
  }
  await second.start(`${aloneFlags(second)} --servers embedded`).says("embedded engine, in memory");
  assertEquals(second.output.includes("place "), false);
  await second.stop();
  await second.start(`${aloneFlags(second)} --data second.db`).says("embedded engine, in second.db");
  assertEquals(JSON.parse(Deno.readTextFileSync(`${first.disk}/dynomite.db.cluster`)).addresses, [first.peerAddress]);
});

testWith(["setpriv"], "a node that can't write to its folder names the ways out", async () => {
  await using node = new Machine();
  Deno.chmodSync(node.disk, 0o555);
  if (Deno.uid() === 0) node.program = ["setpriv", "--bounding-set=-dac_override", ...ownCommand];
  const { code, stderr } = await node.run(aloneFlags(node));
  assertEquals(code, 1);
  assertStringIncludes(stderr, "dynomite.db: Permission denied");
  assertMatch(stderr, WAYS_OUT);
});

Deno.test("-t, commands and nodes with --servers embedded create no data file", async () => {
  await using node = new Machine();
  for (const line of ["-t", "-t --host a.example"]) await node.succeed(line);
  for (const flags of [aloneFlags(node), memberFlags(node)]) {
    await node.start(`${flags} --servers embedded`).says("embedded engine, in memory");
    node.env = { DYNOMITE_CONF_STATS_LISTEN: node.statsAddress };
    await node.succeed("healthcheck --wait 30");
    await node.stop();
  }
  assertStringIncludes(node.output, "run there: dynomite --host HOST --servers embedded --join");
  assertMatch(filesOf(node).join(), /^dynomite-\d+\.secret$/);
});

Deno.test("startNode() and defaultConf() create no file unless they name one", async () => {
  await using machine = new Machine();
  const options = { listen: `127.0.0.1:${freePort()}`, stats_listen: machine.statsAddress, redis_cluster: "false" };
  const source = `import { defaultConf, startNode } from "${import.meta.resolve("../../mod.ts")}";
    const node = await startNode(${JSON.stringify({ host: machine.peerAddress, secret: "5e".repeat(20), options })});
    console.log(node.conf.server.path, defaultConf().server.path);
    await node.stop();`;
  const config = new URL("../../deno.json", import.meta.url).pathname;
  const command = [Deno.execPath(), "eval", ...v8Flags, "--config", config, source];
  machine.env = { NO_COLOR: "1" };
  const stdout = await machine.spawn(command, "piped").output().then(({ stdout }) => new TextDecoder().decode(stdout));
  assertEquals([stdout, filesOf(machine)], ["undefined undefined\n", []]);
});
