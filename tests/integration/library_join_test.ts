/** `startNode` with `host` and `join`, and with a configuration whose data file is damaged. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { type JoinOptions, parseConf, type RunningNode, startNode } from "../../mod.ts";
import { freeClientPort } from "../support/cluster/real_cluster.ts";
import { freePort, Program, v8Flags } from "../support/program.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { RespClient } from "../support/resp_client.ts";
import { until } from "../support/until.ts";

const SECRET = "a-secret-of-this-test";

async function call({ addresses }: RunningNode, ...args: string[]): Promise<string> {
  using client = await RespClient.connect(Number(addresses.listen.split(":")[1]));
  return (await client.call(...args)).text;
}
function createFolder() {
  const path = Deno.makeTempDirSync();
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

Deno.test("startNode() founds a cluster with host, and another node joins it", async () => {
  using folder = createFolder();
  const optionsOf = (name: string): JoinOptions => ({
    host: `127.0.0.1:${freePort()}`,
    secret: SECRET,
    data: `${folder.path}/${name}.db`,
    options: { listen: `127.0.0.1:${freeClientPort()}`, stats_listen: `127.0.0.1:${freePort()}`, copies: "1" },
  });
  await using first = await startNode(optionsOf("a"));
  let ringSize = 1;
  first.subscribe((event) => void (event.type === "ring" && (ringSize = event.nodes.length)));
  assertEquals(await call(first, "SET", "city", "Oslo"), "OK");
  await using second = await startNode({ ...optionsOf("b"), join: [first.addresses.dynListen!] });
  await until("the ring has both nodes", () => ringSize === 2 && first.node.topology.owners.length === 2);
  assertEquals(await call(second, "GET", "city"), "Oslo");
  await first.leave();
  assertEquals(await call(second, "GET", "city"), "Oslo");
});

Deno.test("a program exits after it has stopped its node with host", async () => {
  using folder = createFolder();
  const options: JoinOptions = {
    host: `127.0.0.1:${freePort()}`,
    secret: SECRET,
    data: "node.db",
    options: { listen: `127.0.0.1:${freeClientPort()}`, stats_listen: `127.0.0.1:${freePort()}` },
  };
  // The pause lets the watchdog's thread reach its loop.
  const source = `import { startNode } from "${import.meta.resolve("../../mod.ts")}";
    const node = await startNode(${JSON.stringify(options)});
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    await node.stop();
    console.log("stopped");`;
  Deno.writeTextFileSync(`${folder.path}/program.ts`, source);
  const config = new URL("../../deno.json", import.meta.url).pathname;
  const args = ["run", "-A", ...v8Flags, "--config", config, "program.ts"];
  const command = new Deno.Command(Deno.execPath(), { args, cwd: folder.path, stdout: "piped", stderr: "piped" });
  await using program = new Program(command.spawn());
  await until("it has stopped its node", () => program.output.includes("stopped"));
  await until("it has exited", () => program.hasEnded);
  assertEquals((await program.ended()).code, 0);
});

Deno.test("startNode() names what is wrong with host and its options", async () => {
  const valid = { host: "127.0.0.1", secret: SECRET };
  await assertRejects(() => startNode({ ...valid, secret: "" }), Error, "secret: missing");
  await assertRejects(() => startNode({ ...valid, port: 1 } as JoinOptions), Error, "port: unknown field");
  await assertRejects(() => startNode({ ...valid, options: { copies: "many" } }), Error, "copies: expected");
});

Deno.test("startNode() resyncs a damaged data file once the other racks are up", async () => {
  using folder = createFolder();
  const ports = [freePort(), freePort(), freePort()];
  const logger = new RecordingLogger();
  const start = (i: number) => {
    const pool = {
      datacenter: "dc1",
      rack: `rack${i}`,
      tokens: "0",
      listen: `127.0.0.1:${freePort()}`,
      dyn_listen: `127.0.0.1:${ports[i]}`,
      dyn_seeds: ports.map((port, j) => `127.0.0.1:${port}:rack${j}:dc1:0`).toSpliced(i, 1),
      servers: [`embedded:${folder.path}/${i}.db`],
      write_consistency: "dc_quorum",
    };
    return startNode(parseConf(JSON.stringify({ pool }), "test").conf, { servesStats: false, logger });
  };
  const nodes = await Promise.all([0, 1, 2].map(start));
  await until("a write succeeds", async () => await call(nodes[0]!, "SET", "city", "Oslo") === "OK");
  await until("all have the key", () => nodes.every(({ node }) => node.dataStore.keyCount!() === 1));
  await Promise.all(nodes.map((node) => node.stop()));
  Deno.truncateSync(`${folder.path}/0.db`, 200);
  const starting = start(0);
  await until("it waits", () => logger.lines.some((line) => /0\.db is damaged at offset.* waiting for/.test(line)));
  assertEquals(Deno.statSync(`${folder.path}/0.db`).size, 200);
  await using _second = await start(1);
  await using _third = await start(2);
  await using first = await starting;
  await until("the key is back", () => first.node.dataStore.keyCount!() === 1);
  assert(Deno.statSync(`${folder.path}/0.db-damaged/1/0.db`).isFile);
});
