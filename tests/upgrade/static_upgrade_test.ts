/** A static cluster of the previous release gets the cluster's state without a further step, and keeps what it had. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { startRedis } from "../support/real_servers.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import { until } from "../support/until.ts";

const QUORUM = [
  "read_consistency: dc_quorum",
  "write_consistency: dc_quorum",
  "requirepass: password-0",
  "allow_c_peers: true",
];
const libraryOf = (name: string) => `#!lua name=${name}\nredis.register_function('${name}', function() return 7 end)`;

/** Changes the password, a user, a setting and a library in each round, and checks all of them at each node. */
class Changes {
  #round = 0;
  constructor(readonly nodes: readonly Machine[]) {
    for (const node of nodes) node.password = "password-0";
  }

  connect(node: Machine) {
    return node.connect(`password-${this.#round}`);
  }
  async makeAt(node: Machine): Promise<void> {
    using client = await this.connect(node);
    const round = ++this.#round;
    const replies = await client.pipeline([
      ["ACL", "SETUSER", `user${round}`, "on", ">pw", "+@all"],
      ["CONFIG", "SET", "slowlog-max-len", round],
      ["FUNCTION", "LOAD", libraryOf(`lib${round}`)],
      ["CONFIG", "SET", "requirepass", `password-${round}`],
    ]);
    assertEquals(replies.map(({ text }) => text), ["OK", "OK", `lib${round}`, "OK"], `at ${node.name}`);
    for (const node of this.nodes) node.password = `password-${round}`;
    await this.check();
  }
  async check(): Promise<void> {
    const rounds = Array.from({ length: this.#round }, (_, i) => i + 1);
    for (const node of this.nodes) {
      using client = await this.connect(node);
      const [users, setting, libraries] = await client.pipeline([
        ["ACL", "USERS"],
        ["CONFIG", "GET", "slowlog-max-len"],
        ["FUNCTION", "LIST"],
      ]);
      const found = [users!.items?.length, setting!.items?.[1]?.text, libraries!.items?.length];
      assertEquals(found, [rounds.length + 1, String(this.#round), rounds.length], `at ${node.name}: ${users!.text}`);
      const calls = await client.pipeline(rounds.map((round) => ["FCALL", `lib${round}`, 0]));
      assertEquals(calls.map(({ text }) => text), rounds.map(() => "7"));
    }
  }
}

const versionOf = async (node: Machine) => JSON.parse((await node.fetch("/topology")).body).cluster_version;
const untilReady = (node: Machine) => until(`${node.name} is ready`, () => node.isReady());

for (const hasServers of [false, true]) {
  const name = `a static cluster keeps its users, settings and functions through an upgrade (${
    hasServers ? "Redis" : "files"
  })`;
  testWithRelease(PREVIOUS_RELEASE, hasServers ? ["redis-server"] : [], name, async ({ program: previous }) => {
    await using stack = new AsyncDisposableStack();
    const locations = [];
    for (const [datacenter, rack] of [["eu", "r1"], ["eu", "r2"], ["eu", "r3"], ["us", "r1"]] as const) {
      const store = hasServers ? { redisPort: stack.use(await startRedis()).port } : { isDurable: true };
      locations.push({ datacenter, rack, tokens: [0], ...store });
    }
    const cluster = stack.use(await startConfiguredCluster(locations, QUORUM, { program: previous }));
    const { nodes } = cluster;
    const [a, b, c, d] = nodes as [Machine, Machine, Machine, Machine];
    const changes = new Changes(nodes);
    const restart = async (node: Machine, flags = "", program?: readonly string[]) => {
      await node.succeed("healthcheck -c node.yml --safe-to-stop --wait=60");
      assertEquals(await node.stop(), 0);
      await node.start(`-c node.yml${flags}`, program).process.serving();
      await untilReady(node);
    };
    const restartAll = async (program?: readonly string[]) => {
      await Promise.all(nodes.map((node) => node.stop()));
      await Promise.all(nodes.map((node) => node.start("-c node.yml", program).process.serving()));
      await Promise.all(nodes.map(untilReady));
    };
    await cluster.explain(async () => {
      await until("the cluster version is 0.7", async () => await versionOf(a) === "0.7");
      await Promise.all(nodes.map(untilReady));
      await changes.makeAt(a);

      // Held: both releases take changes, and all nodes can return.
      await restart(a, " --hold-upgrade");
      for (const node of [a, b]) await changes.makeAt(node);
      for (const node of [b, c, d]) await restart(node);
      await changes.makeAt(c);
      assertStringIncludes((await a.run("home lock: us -c node.yml")).stderr, "homes need the cluster version 0.8");
      await restartAll(previous);
      await changes.check();
      await changes.makeAt(d);

      // Without a hold, the version rises with the last node.
      for (const node of nodes) {
        await restart(node);
        for (const at of [node, d]) await changes.makeAt(at);
      }
      for (const node of nodes) await until("the cluster version is 0.8", async () => await versionOf(node) === "0.8");
      await changes.makeAt(b);
      await a.succeed("home lock: us -c node.yml");
      await restartAll();
      await changes.check();
      assertStringIncludes(await d.succeed("home --list -c node.yml"), "us is the home of");
      await a.succeed("verify -c node.yml --timeout=30000");

      await Promise.all([b.stop(), c.stop()]);
      using client = await changes.connect(a);
      assertStringIncludes((await client.call("ACL", "SETUSER", "late")).text, "needs 2 of the datacenter's 3 nodes");
    });
  });
}
