/**
 * The executable that DYNOMITE_BIN names, without a checkout: in an empty folder, and in a distroless image as another
 * user.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import process from "node:process";
import denoJson from "../../deno.json" with { type: "json" };
import { type Installation, testInstalled } from "../support/installations.ts";
import { type Ended, freePort, until } from "../support/program.ts";
import { npmClients } from "../support/redis_clients.ts";
import { RespClient } from "../support/resp_client.ts";

/** Writes a configuration file. */
async function writeConf(installation: Installation, name: string, lines: readonly string[]): Promise<void> {
  const text = ["dyn_o_mite:", ...lines.map((line) => `  ${line}`), ""].join("\n");
  await Deno.writeTextFile(installation.at(name), text);
}

/** Writes `node.yml`: one node on free ports that keeps its data in a file. */
async function writeNode(installation: Installation): Promise<{ readonly port: number; readonly statsPort: number }> {
  const [port, statsPort] = [freePort(), freePort()];
  await writeConf(installation, "node.yml", [
    `listen: 127.0.0.1:${port}`,
    `stats_listen: 127.0.0.1:${statsPort}`,
    `servers: ["embedded:${installation.path("node.db")}"]`,
  ]);
  return { port, statsPort };
}

function assertEnd(end: Ended, code: number): void {
  assertEquals(end.code, code, `stdout:\n${end.stdout}\nstderr:\n${end.stderr}`);
}

function exists(path: string): Promise<boolean> {
  return Deno.stat(path).then(() => true, () => false);
}

async function call(port: number, ...args: string[]): Promise<string> {
  using client = await RespClient.connect(port);
  return (await client.call(...args)).text;
}

testInstalled("-V, --help and -D", async (installation) => {
  const version = await installation.run(["-V"]);
  assertEnd(version, 0);
  assertMatch(version.stdout, /^This is dynomite-\S+ \(commit [0-9a-f]{12}\+?\)\n$/);
  assertStringIncludes(version.stdout, `dynomite-${denoJson.version} `);
  assertEquals(version.stderr, "");
  const help = await installation.run(["--help"]);
  assertEnd(help, 0);
  assertStringIncludes(help.stdout, "  -c, --conf-file=S");
  assert(help.stdout.split("\n").length <= 24, help.stdout);
  const options = await installation.run(["--help", "options"]);
  assertEnd(options, 0);
  assertStringIncludes(options.stdout, "  write_consistency (");
  const stats = await installation.run(["-D"]);
  assertEnd(stats, 0);
  assertStringIncludes(stats.stdout, "\npool stats:\n");
});

testInstalled(
  "-t accepts the embedded and a valid configuration, and lists the errors of an invalid one",
  async (installation) => {
    const embedded = await installation.run(["-t"]);
    assertEnd(embedded, 0);
    assertStringIncludes(embedded.stderr, "'conf/dynomite.yml (built in)' syntax is valid");
    await writeNode(installation);
    assertEnd(await installation.run(["-t", "-c", installation.path("node.yml")]), 0);
    await writeConf(installation, "bad.yml", ["lisen: 127.0.0.1:8102", "timeout: soon"]);
    const bad = await installation.run(["-t", "-c", installation.path("bad.yml")]);
    assertEnd(bad, 1);
    for (
      const fault of [
        ":2: lisen: unknown option",
        ':3: timeout: expected an integer from 1 to 2147483647, in ms or with a unit, such as 5s or 2m, got "soon"',
        " servers: missing",
      ]
    ) {
      assertStringIncludes(bad.stderr, fault);
    }
  },
);

/** Why a node can't start with its default ports here, or undefined if it can. */
function defaultPortsProblem(): string | undefined {
  for (const port of [8101, 8102, 22222]) {
    try {
      Deno.listen({ hostname: "127.0.0.1", port }).close();
    } catch {
      return `port ${port} is in use`;
    }
  }
}

testInstalled("without a configuration file it uses the embedded one", async (installation) => {
  await using node = await installation.start([]);
  assertStringIncludes(node.banner, "configured by conf/dynomite.yml (built in)");
  assertStringIncludes(node.banner, "in dynomite.db");
  assertEquals(await call(8102, "SET", "city", "Lisbon"), "OK");
  assertEquals(await call(8102, "GET", "city"), "Lisbon");
  const answer = await fetch("http://127.0.0.1:22222/info");
  assertEquals((await answer.json()).version, denoJson.version);
  const page = await fetch("http://127.0.0.1:22222/ui");
  assertMatch(await page.text(), /<html/i);
  node.kill("SIGINT");
  assertEnd(await node.ended(), 0);
}, defaultPortsProblem());

testInstalled(
  "it serves Redis clients, keeps the user that started it, and keeps its data in a file",
  async (installation) => {
    const { port } = await writeNode(installation);
    {
      await using node = await installation.start(["-c", installation.path("node.yml")]);
      if (Deno.build.os === "linux") {
        const status = await Deno.readTextFile(`/proc/${node.pid}/status`);
        assertEquals(/^Uid:\t(\d+)/m.exec(status)?.[1], String(installation.uid));
      }
      for (const kind of npmClients) {
        const client = await kind.connect(port);
        try {
          assertEquals(await client.pipeline([["SET", kind.name, "1"], ["INCRBY", kind.name, "41"]]), ["OK", 42]);
          await client.hset(`${kind.name} hash`, { field: "value" });
          assertEquals({ ...await client.hgetall(`${kind.name} hash`) }, { field: "value" });
        } finally {
          await client.close();
        }
      }
      node.kill("SIGTERM");
      assertEnd(await node.ended(), 0);
    }
    await using _again = await installation.start(["-c", installation.path("node.yml")]);
    for (const { name } of npmClients) assertEquals(await call(port, "GET", name), "42");
  },
);

testInstalled("it contains Lua, regular expressions and the charts of the dashboard", async (installation) => {
  const { port, statsPort } = await writeNode(installation);
  await using _node = await installation.start(["-c", installation.path("node.yml")]);
  assertEquals(await call(port, "EVAL", "return cjson.encode({6 * 7})", "0"), "[42]");
  await call(port, "ARSET", "cities", "0", "Lisbon");
  assertStringIncludes(await call(port, "ARGREP", "cities", "-", "+", "RE", "(Lis"), "Missing ')'");
  assertStringIncludes(await (await fetch(`http://127.0.0.1:${statsPort}/ui/uplot.js`)).text(), "uPlot");
});

testInstalled("two nodes form a cluster, and one keeps serving without the other", async (installation) => {
  const nodes = [1, 2].map((n) => ({ rack: `rack${n}`, host: "127.0.0.1", port: freePort(), peerPort: freePort() }));
  // A host name, because resolving it needs libraries of the system.
  const seedOf = (node: typeof nodes[0]) => `"localhost:${node.peerPort}:${node.rack}:dc1:0"`;
  for (const { rack, host, port, peerPort } of nodes) {
    const seeds = nodes.filter((node) => node.rack !== rack).map(seedOf);
    await writeConf(installation, `${rack}.yml`, [
      `listen: ${host}:${port}`,
      `dyn_listen: ${host}:${peerPort}`,
      `stats_listen: ${host}:${freePort()}`,
      "servers: [embedded]",
      "datacenter: dc1",
      `rack: ${rack}`,
      "tokens: 0",
      "read_consistency: dc_one",
      "write_consistency: dc_one",
      `dyn_seeds: [${seeds.join(", ")}]`,
    ]);
  }
  const [one, two] = nodes as [typeof nodes[0], typeof nodes[0]];
  await using first = await installation.start(["-c", installation.path("rack1.yml")]);
  await using second = await installation.start(["-c", installation.path("rack2.yml")]);
  using client = await RespClient.connect(one.port);
  assertEquals((await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_quorum")).text, "OK");
  await until("a write is acknowledged by both nodes", async () => {
    return (await client.call("SET", "city", "Lisbon")).text === "OK";
  }, 30_000);
  assertEquals(await call(two.port, "GET", "city"), "Lisbon");
  second.kill("SIGTERM");
  assertEnd(await second.ended(), 0);
  assertEquals(await call(one.port, "SET", "city", "Porto"), "OK");
  assertEquals(await call(one.port, "GET", "city"), "Porto");
  first.kill("SIGTERM");
  assertEnd(await first.ended(), 0);
});

testInstalled(
  "SIGHUP reopens the log file; SIGTERM answers pending requests and exits with 0",
  async (installation) => {
    const { port } = await writeNode(installation);
    const args = [
      "-c",
      installation.path("node.yml"),
      "-o",
      installation.path("node.log"),
      "-p",
      installation.path("node.pid"),
    ];
    await using node = await installation.start(args);
    assertEquals(await Deno.readTextFile(installation.at("node.pid")), `${node.pid}\n`);
    await Deno.rename(installation.at("node.log"), installation.at("node.log.1"));
    node.kill("SIGHUP");
    const isReopened = async () =>
      await exists(installation.at("node.log")) &&
      (await Deno.readTextFile(installation.at("node.log"))).includes("log file reopened");
    await until("the log is reopened", isReopened, 30_000);
    using client = await RespClient.connect(port);
    // In one small write: when the node answers the first request, it has read all of them.
    await client.send(new TextEncoder().encode("INCR visits\r\n".repeat(100)));
    assertEquals((await client.replies(1))[0]!.text, "1");
    node.kill("SIGTERM");
    assertEquals((await client.replies(99)).at(-1)!.text, "100");
    const end = await node.ended();
    assertEnd(end, 0);
    assertEquals(await exists(installation.at("node.pid")), false);
    assertStringIncludes(await Deno.readTextFile(installation.at("node.log")), "stopped: all requests were answered");
  },
);

testInstalled("healthcheck, describe and top query a node", async (installation) => {
  const { statsPort } = await writeNode(installation);
  assertEnd(await installation.run(["healthcheck", "-c", installation.path("node.yml")]), 1);
  await using _node = await installation.start(["-c", installation.path("node.yml")]);
  assertEnd(await installation.run(["healthcheck", "-c", installation.path("node.yml")]), 0);
  const description = await installation.run(["describe", `127.0.0.1:${statsPort}`]);
  assertEnd(description, 0);
  assertStringIncludes(description.stdout, "1 datacenter, 1 rack, 1 node");
  assertEnd(await installation.run(["top", "--once", `127.0.0.1:${statsPort}`]), 0);
});

testInstalled("-d starts a daemon, and reports if the daemon can't serve", async (installation) => {
  const { port } = await writeNode(installation);
  const args = [
    "-d",
    "-c",
    installation.path("node.yml"),
    "-o",
    installation.path("node.log"),
    "-p",
    installation.path("node.pid"),
  ];
  const end = await installation.run(args);
  assertEnd(end, 0);
  const pid = Number(await Deno.readTextFile(installation.at("node.pid")));
  try {
    assertStringIncludes(end.stdout, `try: redis-cli -p ${port}\n`);
    assertEquals(await call(port, "PING"), "PONG");
    const second = await installation.run(args);
    assertEnd(second, 1);
    assertStringIncludes(second.stderr, `process ${pid} is already running`);
  } finally {
    process.kill(pid, "SIGTERM");
  }
  await until("the daemon has ended", async () => !await exists(installation.at("node.pid")), 30_000);
  using _other = Deno.listen({ hostname: "127.0.0.1", port });
  const refused = await installation.run(args);
  assertEnd(refused, 1);
  assert(refused.stderr.includes("address already in use"), refused.stderr);
});
