/** Nodes with `--host`: their defaults, mistakes of operators, lost disks and replacements. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";

const HEALTHY = "healthy: dc1 has 3 nodes and 3 copies of each key";
const SECRETS = "--secret 0123456789abcdef --password pw --token t0ken";

function testOn(needs: string[], name: string, test: (...machines: Machine[]) => Promise<void>): void {
  testWith([NAMESPACES, ...needs], name, async () => {
    await using network = await NamespaceCluster.create();
    const machines = await Promise.all([..."abcde"].map((name) => network.addMachine(`${name}.example`)));
    await network.explain(() => test(...machines));
  });
}

async function assertRefused(machine: Machine, line: string, reason: string): Promise<void> {
  const { code, stderr } = await machine.run(line);
  assertStringIncludes(stderr, reason);
  assertEquals(code, 1);
}

testOn(
  ["redis-cli"],
  "a first node and two that join it make a closed cluster, and mistakes are named",
  async (a, b, c, d) => {
    const lines = [a, b, c].map(({ name }, i) =>
      `--host ${name} --data node.db${i ? " --join a.example --secret S" : ""}`
    );
    await a.start(lines[0]!).says("to add a node");
    const secret = Deno.readTextFileSync(`${a.disk}/node.db.secret`).trim();
    const alone = await a.run("status");
    assertMatch(alone.stdout, /^degraded: .*\n- dc1 has 1 of 3 copies\n {2}Add 2 nodes with --join/);
    assertEquals(alone.code, 1);
    await Promise.all([b, c].map((node, i) => node.start(lines[i + 1]!.replace(/\S+$/, secret)).says("to add a node")));
    await c.reports(HEALTHY);
    assert(!b.output.includes(secret));
    assertEquals(Deno.statSync(`${b.disk}/node.db.cluster`).mode! & 0o777, 0o600);
    for (const port of [8102, 18102, 22222]) {
      await assertRejects(() => Deno.connect({ hostname: a.host, port }), Deno.errors.ConnectionRefused);
    }
    await a.shell('test "$(redis-cli -p 8102 set city Porto)" = OK');

    const joining = `--join a.example --secret ${secret}`;
    await assertRefused(
      d,
      "--host d.example --join a.example --secret 0123456789abcdef",
      "a.example:8101 has a different secret",
    );
    await assertRefused(
      d,
      `--host d.example ${joining} --set hash=murmur`,
      "hash: expected redis_slots, as the cluster has",
    );
    await d.start(`--host d.example --join nowhere.example,e.example --secret ${secret}`).says(
      "can't reach nowhere.example",
    );
    assertStringIncludes(d.output, "can't reach e.example:8101: connection refused");
    await d.stop();
    await d.start(`--host b.example ${joining}`).says("a.example:8101 reaches another node at b.example:8101");
    await d.stop();
    await d.shell(`cp ${b.disk}/node.db* .`);
    await assertRefused(d, "--host d.example --data node.db", "these files belong to the member b.example:8101");
    await assertRefused(
      d,
      `--host d.example --data node.db ${joining}`,
      "this is a copy of the data of b.example:8101",
    );
    await d.shell("rm node.db.cluster");
    await assertRefused(d, "--data node.db", "whose file *.cluster is missing");
    await d.start("--host d.example --data own.db").says("this node has founded a new cluster");
    await d.stop();
    await assertRefused(d, `--data own.db ${joining}`, "this node has founded a cluster");

    await a.stop("SIGKILL");
    await b.shell('test "$(redis-cli -p 8102 get city)" = Porto');
    await assertRefused(a, "--host a.example --data other.db", "a cluster that expects a member at this address");
    assertMatch(
      (await b.run("status")).stdout,
      /^degraded.*\n- a.example:8101 .* is DOWN.*\n.*dynomite replace a.example/,
    );
    await c.stop("SIGKILL");
    assertEquals([(await b.run("status")).code, (await c.run("status")).code], [2, 3]);
    assertMatch(await b.succeed("top --once"), /REQUESTS FAIL[^]*writes fail: [^]*a.example:8101 went down/);
    await assertRefused(b, "replace a.example", "may have acknowledged writes that no running node has");
  },
);

testOn([], "a lost disk, a spare and a replacement get the keys of their place", async (a, b, c, d, e) => {
  const lineOf = (node: Machine) =>
    `--host ${node.name} --data node.db ${SECRETS}${node === a ? "" : " --join a.example"}`;
  await Promise.all([a, b, c].map((node) => node.start(lineOf(node)).ready()));
  await using load = new CheckedLoad([a, b, c, d, e], "pw");
  await load.check(a);

  await a.stop("SIGKILL");
  await a.shell("rm node.db*");
  await a.start(lineOf(a)).ready();
  await load.check(a);

  await d.start(`${lineOf(d)} --spare --replace-after 5s`).says("this node is a spare");
  await b.stop("SIGKILL");
  await d.ready();
  await a.reports(HEALTHY);
  await assertRefused(b, "--data node.db", "d.example:8101 has replaced this node");

  e.start(`${lineOf(e)} --spare`);
  assertStringIncludes(
    await d.succeed("replace a.example --data node.db"),
    "e.example:8101 has replaced a.example:8101",
  );
  await a.stop();
  await c.stop("SIGKILL");
  a.start("--data node.db");
  assertStringIncludes(
    await e.succeed("replace c.example --data node.db"),
    "a.example:8101 has replaced c.example:8101",
  );
  await e.reports(HEALTHY);
  await load.check(a);
});

testOn(
  ["redis-server", "redis-cli"],
  "nodes join in front of Redis, but not with keys of their own",
  async (a, b, c) => {
    for (const node of [a, b, c]) {
      node.spawn([Deno.env.get("REDIS_SERVER") ?? "redis-server", "--bind", "127.0.0.1", "--save", ""]);
      await node.shell("until redis-cli ping; do sleep 0.1; done");
    }
    await a.shell("redis-cli set city Porto; redis-cli -n 15 set hidden key");
    await b.shell("redis-cli set own key");
    const lineOf = ({ name }: Machine) =>
      `--host ${name} --data node.db --servers 127.0.0.1:6379 ${SECRETS} --join a.example`;
    await a.start(lineOf(a)).ready();
    await assertRefused(b, lineOf(b), "has 1 key, which the cluster would replace");
    await b.shell('test "$(redis-cli getdel own)" = key');
    await c.shell("redis-cli mset own key other key");
    await c.start(`${lineOf(c)} --lose-keys`).ready();
    assertStringIncludes(c.output, "dropping 2 keys");
    await b.start(lineOf(b)).ready();
    await c.shell('test "$(redis-cli exists own other)" = 0');
    await Promise.all([a, b, c].map((node) => node.stop()));
    await Promise.all([a, b, c].map((node) => node.start("--data node.db").ready()));
    await a.says("has keys in database 15, which this node reserves");
    await a.shell('test "$(redis-cli -n 15 get hidden)" = key');
    assertEquals(c.output.includes("database 15"), false);
    await c.shell('test "$(redis-cli get city)" = Porto; redis-cli config set maxmemory 1');
    assertStringIncludes((await a.run("status --data node.db")).stdout, "c.example:8101: its memory is full");
  },
);

testOn([], "a node that is killed while it gets its keys can be removed, or started again", async (a, b, c) => {
  const lineOf = ({ name }: Machine) => `--host ${name} --data node.db ${SECRETS} --join a.example --set copy_rate=1mb`;
  await a.start(lineOf(a)).ready();
  using client = await a.connect("pw");
  await client.pipeline(Array.from({ length: 500 }, (_, i) => ["SET", i, new Uint8Array(20_000)]));
  await b.start(lineOf(b)).says("moving keys to");
  await b.stop("SIGKILL");
  await c.start(lineOf(c)).says("dynomite remove b.example:8101");
  await a.succeed("remove b.example --data node.db");
  await c.says("moving keys to");
  await Promise.all([a, c].map((node) => node.stop("SIGKILL")));
  await Promise.all([a, c].map((node) => node.start(`${lineOf(node)} --set copy_rate=`).says("to add a node")));
  await b.shell("rm node.db*");
  await b.start(`${lineOf(b)} --set copy_rate=`).ready();
  await c.reports(HEALTHY);
  assertStringIncludes(await b.succeed("verify --data node.db"), "all replicas of 500 keys are equal");
});

testOn([], "nodes with only IPv6 addresses found one cluster through a name that they share", async (a, b, c) => {
  for (const [i, node] of [a, b, c].entries()) {
    await node.shell(
      `ip addr add fd00::${i + 1}/64 dev eth0 nodad; echo fd00::${i + 1} v6.${node.name} db.example >>/etc/hosts`,
    );
  }
  await Promise.all(
    [a, b, c].map((node) => node.start(`--host v6.${node.name} --data node.db --join db.example ${SECRETS}`).ready()),
  );
  await b.reports(HEALTHY);
  assertEquals([a, b, c].filter(({ output }) => output.includes("has founded a new cluster")), [a]);
});

testOn([], "a member restarts on a full disk", async (a) => {
  await a.shell("mkdir small; mount -t tmpfs -o size=20m none small");
  await a.start(`--host a.example --data small/node.db ${SECRETS}`).ready();
  using before = await a.connect("pw");
  await before.call("SET", "city", "Porto");
  await a.stop();
  await a.shell("! cat /dev/zero > small/other.log");
  await a.start("--data small/node.db").says("to add a node");
  using after = await a.connect("pw");
  assertEquals((await after.call("GET", "city")).text, "Porto");
});

testOn([], "machines with workers found, join, restart and leave as a whole", async (a, b) => {
  await a.start(`--host a.example --data node.db --workers 2 --copies 2 ${SECRETS}`).ready();
  await using load = new CheckedLoad([a], "pw");
  await load.check(a);
  await b.start("--host b.example --data node.db --workers 2 --join a.example --secret 0123456789abcdef").ready();
  await b.reports("healthy: dc1 has 2 nodes and 2 copies of each key");
  await b.succeed("remove a.example --fewer-copies --data node.db");
  load.machines = [b];
  assertEquals([await a.stop(), await b.stop()], [0, 0]);

  await b.shell("mv node.db.cluster aside");
  await assertRefused(b, "--data node.db --workers 2", "whose file *.cluster is missing");
  await b.shell("mv aside node.db.cluster");
  await assertRefused(b, "--data node.db --workers 1", "Start it with --workers 2");
  await b.start("--data node.db").ready();
  await load.check(b);
});
