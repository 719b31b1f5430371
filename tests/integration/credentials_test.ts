/** The credentials and settings of a cluster with `--host`. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import manual from "../../docs/operate/security.md" with { type: "text" };
import { AdminClient } from "../../conf/cli/shared/admin_client.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { until } from "../support/program.ts";
import settingsManual from "../../docs/operate/settings.md" with { type: "text" };
import { CheckedLoad } from "../support/checked_load.ts";

const HEALTHY = "healthy: dc1 has 3 nodes and 3 copies of each key";
const WORDS = ["word1", "word2", "word3", "word4"];

function testOn(name: string, test: (...machines: Machine[]) => Promise<void>): void {
  Deno.test(name, async () => {
    await using machines = new RealCluster();
    await machines.explain(() => test(...[..."abcd"].map((letter) => machines.get(letter))));
    for (const { output } of machines.nodes) assert(!/word\d/.test(output), output);
  });
}

const given = (word: string) => `--password ${word} --token ${word}`;
const lineOf = ({ name }: Machine, flags = "") =>
  `--host ${name} --data node.db --join a.example --secret 0123456789abcdef ${flags}`.trim();
const start = (node: Machine, flags = "") => node.start(lineOf(node, flags)).says("to add a node");
const restart = (node: Machine, flags = "") => node.stop().then(() => start(node, flags));
const adminOf = ({ host, statsPort }: Machine, token: string) =>
  new AdminClient({ kind: "tcp", host, port: statsPort }, { token, timeoutMs: 10_000 });

/** The passwords that a node accepts, then the tokens. */
async function accepted(node: Machine): Promise<string> {
  const [passwords, tokens]: [string[], string[]] = [[], []];
  for (const word of WORDS) {
    using client = await node.connect();
    if (JSON.stringify(await client.call("AUTH", word).catch(() => "")).includes("OK")) passwords.push(word);
    if ((await adminOf(node, word).get("/peers")).status === 200) tokens.push(word);
  }
  return `${passwords} ${tokens}`;
}
async function assertAccepted(expected: string, ...nodes: Machine[]): Promise<void> {
  assertEquals(await Promise.all(nodes.map(accepted)), nodes.map(() => expected));
}
async function awaitAccepted(expected: string, ...nodes: Machine[]): Promise<void> {
  for (const node of nodes) await until(`${node.name} has ${expected}`, async () => await accepted(node) === expected);
}
/** Runs the commands of the manual. */
async function rotate(node: Machine, word: string): Promise<string> {
  await node.shell(`echo ${word} | tee password.txt > token.txt`);
  let output = "";
  for (const [, line] of manual.matchAll(/^dynomite (rotate (?:password|token) .*)$/gm)) {
    output += await node.succeed(line!);
  }
  return output;
}

testOn("a changed password and token reach all nodes, and old ones never return", async (a, b, c, d) => {
  await Promise.all([start(a, given("word1")), start(b), start(c)]);
  await a.reports(HEALTHY);
  await d.start(lineOf(d, `--spare ${given("word1")}`)).says("this node is a spare");
  await c.stop();
  await c.shell("mkdir old; cp node.db* old");
  assertMatch(await rotate(b, "word2"), /password has changed at 2 nodes\n.* is down/);
  await assertAccepted("word2 word2", a, b);

  await Promise.all([a, b].map((node) => node.stop("SIGKILL")));
  await start(a, given("word1"));
  await assertAccepted("word2 word2", a);
  await a.says("the configured requirepass is ignored");
  await Promise.all([start(b), start(c)]);
  await awaitAccepted("word2 word2", b, c);

  await restart(b, given("word3"));
  await awaitAccepted("word3 word3", a, b, c);
  await c.stop();
  await c.shell("rm node.db*; cp old/* .");
  await start(c, given("word2"));
  await awaitAccepted("word3 word3", c, a, b);
  await until("status says healthy", async () => (await a.run("status")).code === 0);

  await a.succeed("replace c.example");
  await d.says("to add a node");
  await assertAccepted("word3 word3", d);
  using client = await d.connect("word3");
  await client.call("CONFIG", "SET", "requirepass", "word4");
  await assertAccepted("word4 word3", a, b, d);
  await a.reports(HEALTHY);
  await a.succeed("backup all.rdb");
  await a.shell("! grep 'word[1-4]' node.db");
});

testOn("status reports nodes that disagree, and a new node inherits databases", async (a, b, c) => {
  await start(a, `${given("word1")} --set databases=4`);
  assertStringIncludes((await b.run(lineOf(b, "--set databases=5"))).stderr, "databases: expected 4");
  await Promise.all([start(b, given("word2")), start(c)]);
  const says = (text: string) => until(text, async () => (await a.run("status")).stdout.includes(text));
  await says("nodes disagree on the password");
  await says("nodes disagree on the token");
  await rotate(a, "word1");
  await b.reports(HEALTHY);
  await restart(b, "--set databases=5");
  await says("nodes disagree on databases: 4 at");
  await assertAccepted("word1 word1", a, b, c);
});

testOn("a single node keeps changes by reloads and ACL rules, and refuses invalid ones", async (a) => {
  await a.shell("echo word1 > own; echo > empty; echo 'a b' > spaced");
  await start(a, "--password-file own --token-file own --set aclfile=empty");
  await a.shell("echo word2 > own");
  assertStringIncludes(await adminOf(a, "word1").getText("/reload"), "changed: requirepass, admin_token");
  await a.shell("echo word1 > own");
  assertStringIncludes(await adminOf(a, "word2").getText("/reload"), "no option has changed");
  for (const line of ["password empty", "token spaced", "password word3", "word3 own"]) {
    const { code, stderr } = await a.run(`rotate ${line}`);
    assertEquals([code, stderr.includes("word3")], [1, false]);
  }
  a.env = { DYNOMITE_CONF_SECRET: "another-secret-of-16" };
  assertStringIncludes((await a.run("rotate password own")).stderr, "with the secret of this cluster");
  a.env = {};
  using client = await a.connect("word2");
  await client.call("ACL", "SETUSER", "default", ">word3");
  await restart(a);
  await assertAccepted("word2,word3 word2", a);
  await restart(a, "--password word4");
  await assertAccepted("word4 word2", a);
});

testOn("the password of Memcached clients changes at all nodes", async (a, b) => {
  await Promise.all([start(a, `${given("word1")} --copies 2 --set data_store=memcached`), start(b)]);
  await a.reports("healthy: dc1 has 2 nodes and 2 copies of each key");
  await rotate(a, "word2");
  await restart(b);
  assert(!b.output.includes("no effect"), b.output);
  using connection = await Deno.connect({ hostname: b.host, port: b.port });
  await connection.write(new TextEncoder().encode("set k 0 0 7\r\nu word1\r\nset k 0 0 7\r\nu word2\r\nquit\r\n"));
  assertEquals(await new Response(connection.readable).text(), "CLIENT_ERROR authentication failure\r\nSTORED\r\n");
});

testOn("the secret changes under load, and a restarted worker has the latest settings", async (a, b, c, d) => {
  await Promise.all([
    start(a, `${given("word1")} --workers 2 --set redis_cluster=false`),
    start(b, "--set backlog=99"),
    start(c),
  ]);
  await a.reports(HEALTHY);
  for (const [, line] of settingsManual.matchAll(/^dynomite (config .*)$/gm)) {
    assertMatch(
      await b.succeed(line!),
      /data_store_maxmemory +(2gb +cluster +set|\w+ +cluster +default)|backlog +99 +node +flag/,
    );
  }
  await adminOf(a, "word1").getText("/set_consistency/read/dc_one");
  await b.succeed("config set read_consistency=dc_safe_quorum");
  {
    await using load = new CheckedLoad([a, b, c], "word1");
    const line = /^dynomite (rotate secret .*)$/m.exec(manual)![1]!;
    for (const node of [a, b, c]) await node.shell("echo word5-0123456789abcdef > new-secret.txt");
    for (const node of [a, c]) assertEquals((await node.run(line)).code, 2);
    assertStringIncludes(await b.succeed(line), "the secret has changed at");
    await restart(b);
    await b.says("remembered from earlier commands: backlog=99;");
    await load.check(b);
  }
  assertStringIncludes((await d.run(lineOf(d))).stderr, "has a different secret");

  using client = await a.connect("word1");
  await client.call("CONFIG", "SET", "requirepass", "word2");
  await rotate(b, "word3");
  const pids = () => [...a.output.matchAll(/worker 2 is ready: pid (\d+)/g)].map(([, pid]) => Number(pid));
  Deno.kill(pids()[0]!, "SIGKILL");
  await until("the worker is back", () => pids().length === 2);
  // Status would name a password or a level that differs.
  await c.reports(HEALTHY);
  assertStringIncludes(
    await adminOf(a, "word3").getText("/get_consistency?worker=2"),
    "Read Consistency: DC_SAFE_QUORUM",
  );
});
