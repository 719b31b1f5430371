/** `dynomite top`, `describe` and `healthcheck` against real nodes: output, exit codes and use of the terminal. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { commands } from "../../conf/cli/shared/command.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { freePort, ownCommand, Program, runProgram, until } from "../support/program.ts";
import { PseudoTerminal } from "../support/pseudo_terminal.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";

const PATIENCE_MS = 30_000;

/** Three racks of one node, on three loopback addresses and the same ports. */
function startRacks(...lines: readonly string[]): Promise<RealCluster> {
  const ports = { port: freePort(), peerPort: freePort(), statsPort: freePort() };
  return new RealCluster().setUp((cluster) => {
    const nodes = [1, 2, 3].map((number) => cluster.add({ host: `127.0.0.${number}`, ...ports }));
    const seeds = JSON.stringify(nodes.map(({ peerAddress }, i) => `${peerAddress}:rack${i + 1}:dc1:0`));
    return Promise.all(nodes.map((node, i) => {
      const place = { dyn_listen: node.peerAddress, datacenter: "dc1", rack: `rack${i + 1}`, tokens: 0 };
      return node.configure({ ...place, dyn_seeds: seeds }, lines).startFromFile();
    }));
  });
}

Deno.test("each command prints its help", async () => {
  for (const { name } of commands) {
    const { code, stdout, stderr } = await runProgram([name, "--help"], ".");
    assertEquals([code, stderr], [0, ""]);
    assertMatch(stdout, new RegExp(`^Usage: dynomite ${name} (\\S+ )*\\[`));
    const bad = await runProgram([name, "--nonsense"], ".");
    assertEquals([bad.code, bad.stdout], [1, ""]);
    assertStringIncludes(
      bad.stderr,
      `dynomite ${name}: unrecognized option '--nonsense'\nTry 'dynomite ${name} --help'.`,
    );
  }
  const misplaced = await runProgram(["-v", "5", "top"], ".");
  assertEquals(misplaced.code, 1);
  assertStringIncludes(
    misplaced.stderr,
    'unexpected argument "top"; did you mean top? A command must be the first argument',
  );
});

testWith(
  [LOOPBACK_ADDRESSES],
  "dynomite describe, top --once and healthcheck of a cluster, before and after a node fails",
  async (test) => {
    await using cluster = await startRacks("replication: ordered");
    const { disk, statsAddress: stats } = cluster.node(0);
    const run = (...args: readonly string[]) => runProgram(args, disk);
    const all = cluster.nodes.map(({ peerAddress }) => peerAddress);
    const showsStates = async (...states: readonly string[]) => {
      const { stdout } = await run("describe", stats);
      return all.every((name, i) => new RegExp(`^ +${name} +${states[i]} `, "m").test(stdout));
    };

    await test.step("describe shows the ring", async () => {
      await until("all are up", () => showsStates("NORMAL", "NORMAL", "NORMAL"), PATIENCE_MS);
      const { code, stdout, stderr } = await run("describe", "-c", "node.yml");
      assertEquals([code, stderr], [0, ""]);
      const [start, end] = stdout.split(/ {2}primary of 1 shard/);
      assertEquals(`${start}${end}`.replace(/version: \d+/, "version: V").split("\n"), [
        "1 datacenter, 3 racks, 3 nodes: 3 NORMAL",
        "hash: murmur, hash tag: none, topology version: V",
        "replication: ordered, 1 shard",
        "",
        "dc1",
        "  rack1",
        `    ${all[0]}  NORMAL  owns 100.00%  token 0  <- queried node`,
        "  rack2",
        `    ${all[1]}  NORMAL  owns 100.00%  token 0`,
        "  rack3",
        `    ${all[2]}  NORMAL  owns 100.00%  token 0`,
        "",
      ]);
    });

    await test.step("describe --json prints the response of the node", async () => {
      const topology = async () => await (await fetch(`http://${stats}/topology`)).text();
      await until("the node knows its rates", async () => !/_per_second":null/.test(await topology()));
      const { stdout } = await run("describe", stats, "--json");
      assertEquals(JSON.parse(stdout), JSON.parse(await topology()));
    });

    await test.step("describe --key shows the owners", async () => {
      const { code, stdout } = await run("describe", stats, "--key", "city & more");
      assertEquals(code, 0);
      assertMatch(stdout, /^key "city & more" has the token \d+\n/);
      for (const [i, name] of all.entries()) {
        assertMatch(stdout, new RegExp(`^dc1 +rack${i + 1} +${name} +0 +NORMAL`, "m"));
      }
      const binary = await run("describe", stats, "--base64", "--key", "/+8=", "--json");
      assertEquals(JSON.parse(binary.stdout).key, "/+8=");
      const bad = await run("describe", stats, "--base64", "--key", "***");
      assertEquals([bad.code, bad.stdout], [1, ""]);
      assertMatch(bad.stderr, /^dynomite describe: .*\/owner failed with status 400: /);
    });

    await test.step("top --once shows the requests of every node between two samples", async () => {
      using client = await cluster.node(0).connect();
      let over = false;
      const load = (async () => {
        while (!over) await client.pipeline([["SET", "k", "v"], ["GET", "k"], ["GET", "k"], ["GET", "k"]]);
      })();
      const { code, stdout, stderr } = await run("top", stats, "--once", "--interval", "1").finally(() => over = true);
      await load;
      assertEquals([code, stderr], [0, ""]);
      assert(!stdout.includes("\x1b"), "nothing for a terminal");
      const lines = stdout.split("\n");
      assertMatch(lines[0]!, new RegExp(`^dynomite \\d+\\.\\d+\\.\\d+  ${stats}, up `));
      assertMatch(
        lines[1]!,
        /^3 nodes: 3 NORMAL {2}[\d,.]+ requests\/s {2}0\.00% errors {2}highest p99 [\d.]+ (us|ms|s)$/,
      );
      const requests = Number(/([\d,.]+) requests/.exec(lines[1]!)![1]!.replaceAll(",", ""));
      assert(requests > 0, lines[1]);
      assertMatch(lines[4]!, new RegExp(`^\\*${all[0]} +dc1 +rack1 +NORMAL +[\\d,.]+ `));
      assertMatch(lines[5]!, new RegExp(`^ ${all[1]} +dc1 +rack2 +NORMAL +0 `));
      assertMatch(lines[8]!, /^PEER .* LAST ERROR$/);
      assertMatch(lines[9]!, new RegExp(`^ ${all[1]} +dc1 +rack2 +NORMAL +.* 1/1 +[\\d,.]+ `));
    });

    await test.step("healthcheck exits with 0", async () => {
      const ready = await run("healthcheck", "-c", "node.yml");
      assertEquals(ready, { code: 0, stdout: `${stats} is ready\n`, stderr: "" });
      assertEquals((await run("healthcheck", "--live", stats)).stdout, `${stats} is alive\n`);
    });

    await cluster.node(2).crash();
    await test.step("a failed node is shown as DOWN, and how far it is behind", async () => {
      await until("the node is DOWN", () => showsStates("NORMAL", "NORMAL", "DOWN"), PATIENCE_MS);
      using client = await cluster.node(0).connect();
      await client.pipeline([["SET", "k", "1"], ["SET", "k", "2"]]);
      const isBehind = async () => {
        const { stdout } = await run("describe", stats);
        return new RegExp(`^ +${all[2]} +DOWN .* 2 entries behind \\(\\d`, "m").test(stdout);
      };
      await until("it is behind", isBehind, PATIENCE_MS);
      const { code, stdout } = await run("top", stats, "--once", "-i", "0.1");
      assertEquals(code, 0);
      assertMatch(stdout, /^3 nodes: 2 NORMAL, 1 DOWN .* statistics of 2 nodes$/m);
      assertMatch(stdout, new RegExp(`^ ${all[2]} +dc1 +rack3 +DOWN +Connection refused.* +- +- `, "m"));
      assertMatch(stdout, new RegExp(`^ ${all[2]} +dc1 +rack3 +DOWN .* 0/1 .*\\S$`, "m"));
      const gone = cluster.node(2).statsAddress;
      for (const command of ["top", "describe", "healthcheck"]) {
        const { code, stdout, stderr } = await run(command, gone);
        assertEquals([code, stdout], [1, ""]);
        assertEquals(stderr, `dynomite ${command}: can't reach ${gone}: connection refused\n`);
      }
    });
  },
);

Deno.test("dynomite healthcheck exits with 1 and the reason", async (test) => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_health_" });
  const ports = { listen: freePort(), stats: freePort() };
  const text = `dyn_o_mite:\n  listen: 127.0.0.1:${ports.listen}\n  stats_listen: 0.0.0.0:${ports.stats}\n` +
    `  servers: ["127.0.0.1:${freePort()}:1"]\n`;
  await Deno.writeTextFile(`${folder}/node.yml`, text);
  try {
    await test.step("when the datastore is down; with --live only the process counts", async () => {
      await using _ = await Program.start(["-c", "node.yml"], folder);
      const { code, stdout, stderr } = await runProgram(["healthcheck", "-c", "node.yml"], folder);
      assertEquals([code, stdout], [1, ""]);
      assertMatch(stderr, /^dynomite healthcheck: 127\.0\.0\.1:\d+ is not ready: .*datastore.* \(status 503\)\n$/);
      assertEquals((await runProgram(["healthcheck", "--live", "-c", "node.yml"], folder)).code, 0);
    });
    await test.step("when there is no response in time", async () => {
      using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
      const { port } = silent.addr as Deno.NetAddr;
      const { code, stderr } = await runProgram(["healthcheck", `127.0.0.1:${port}`, "--timeout", "100"], folder);
      assertEquals(code, 1);
      assertEquals(stderr, `dynomite healthcheck: can't reach 127.0.0.1:${port}: no response within 100 ms\n`);
    });
    await test.step("when another program responds", async () => {
      await using other = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, () => new Response("<html>"));
      const address = `127.0.0.1:${other.addr.port}`;
      const described = await runProgram(["describe", address], folder);
      assertEquals(described.code, 1);
      assertStringIncludes(described.stderr, `${address}/topology: expected JSON, got other text`);
    });
    await test.step("when the configuration file is missing", async () => {
      const { code, stderr } = await runProgram(["healthcheck", "-c", "none.yml"], folder);
      assertEquals(code, 1);
      assertStringIncludes(stderr, "none.yml: file not found");
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("dynomite describe sends the admin_token from --token, the environment or the configuration", async () => {
  await using cluster = await startRacks("admin_token: s3cret");
  const { disk, statsAddress: stats } = cluster.node(0);
  const query = async (prefix: readonly string[], ...args: readonly string[]) => {
    const [path, ...others] = [...prefix, ...ownCommand, "describe", ...args];
    const { code, stderr } = await new Deno.Command(path!, { args: others, cwd: disk, stdin: "null" }).output();
    return code === 0 ? "shown" : new TextDecoder().decode(stderr);
  };
  assertEquals(await query([], "-c", "node.yml"), "shown");
  assertEquals(await query([], stats, "--token", "s3cret"), "shown");
  assertEquals(await query(["env", "DYNOMITE_ADMIN_TOKEN=s3cret"], stats), "shown");
  const refused = `dynomite describe: ${stats}/topology requires the admin_token of the node: ` +
    "set DYNOMITE_ADMIN_TOKEN, or use -c or --token\n";
  assertEquals(await query([], stats), refused);
  assertEquals(await query([], stats, "--token", "wrong"), refused);
  const { code, stdout } = await runProgram(["top", stats, "--once", "-i", "0.1"], disk);
  assertEquals(code, 0);
  assertMatch(stdout, /^other nodes are not shown: .* requires the admin_token/m);
});

const quoted = (words: readonly string[]) => words.map((word) => `'${word}'`).join(" ");
/** Runs `dynomite top`; saves its pid, and the settings of the terminal before and after. */
const topLine = (...args: readonly string[]) =>
  `stty rows 20 cols 90; stty -g > before; sh -c 'echo $$ > pid; exec "$@"' sh ${
    quoted([...ownCommand, "top", ...args])
  }; code=$?; stty -g > after; exit $code`;
const ENTER = "\x1b[?1049h\x1b[?25l";
const LEAVE = "\x1b[?25h\x1b[?1049l";

testWith(["script", "stty"], "dynomite top updates the screen in place and restores the terminal", async (test) => {
  await using cluster = await startRacks();
  const { disk, statsAddress: stats } = cluster.node(0);
  const read = (name: string) => Deno.readTextFile(`${disk}/${name}`);
  const frames = (terminal: PseudoTerminal) => terminal.output.split("\x1b[H").length - 1;
  for (const [what, key] of [["q", "q"], ["Ctrl-C", "\x03"]] as const) {
    await test.step(`after ${what}`, async () => {
      await using terminal = new PseudoTerminal(topLine(stats, "-i", "0.1"), disk);
      const isReady = () => frames(terminal) >= 3 && terminal.output.includes("3 nodes: 3 NORMAL");
      await until("it has drawn the cluster", isReady, PATIENCE_MS);
      await terminal.type(key);
      assertEquals(await terminal.ended(), 0);
      const { output: shown } = terminal;
      assertEquals(shown.indexOf(ENTER), shown.lastIndexOf(ENTER), "it enters the alternate screen once");
      assert(shown.trimEnd().endsWith(LEAVE), JSON.stringify(shown.slice(-100)));
      for (const frame of shown.split("\x1b[H").slice(1)) {
        // deno-lint-ignore no-control-regex -- escape sequences have no width
        const lines = frame.replaceAll(/\x1b\[[?\d;]*[a-zA-Z]/g, "").split(/\r*\n/);
        assert(lines.length <= 20 && lines.every((text) => text.trimEnd().length <= 90), frame);
      }
      assertEquals(await read("after"), await read("before"));
    });
  }
  await test.step("after SIGTERM, and keeps running when the node fails", async () => {
    await using terminal = new PseudoTerminal(topLine(stats, "-i", "0.1"), disk);
    await until("it draws", () => frames(terminal) >= 1, PATIENCE_MS);
    await cluster.node(0).crash();
    await until(
      "it shows the failure",
      () => terminal.output.includes(`can't reach ${stats}: connection refused`),
      PATIENCE_MS,
    );
    Deno.kill(Number(await read("pid")), "SIGTERM");
    assertEquals(await terminal.ended(), 0);
    assert(terminal.output.trimEnd().endsWith(LEAVE), JSON.stringify(terminal.output.slice(-100)));
    assertEquals(await read("after"), await read("before"));
  });
});
