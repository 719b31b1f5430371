/** Two datacenters of 0.7 are upgraded node by node, with a cut in the middle, while both write to the same keys. */
import { assertEquals } from "@std/assert";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { NAMESPACES } from "../support/real_servers.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";
import { SharedKeysLoad } from "../support/shared_keys_load.ts";
import { show } from "../support/sim_cluster.ts";
import { halfInTurn } from "../support/turn.ts";
import { until } from "../support/until.ts";

const JOIN = "--data node.db --secret 0123456789abcdef --insecure";
const LATER = Date.UTC(2100, 0);

/** Two writes to the key `%` during a cut: how it begins, the earlier and the later write, a read and its reply. */
type Race = readonly [begin: string, earlier: string, later: string, read: string, reply: string];

const LATER_WINS: readonly Race[] = [
  ["HSET % f 0", "HSET % f 1 g 1", "HSET % f 2", "HMGET % f g", "[2 1]"],
  ["ZADD % 0 m", "ZADD % 1 m", "ZADD % 2 m", "ZSCORE % m", "2"],
  ["SADD % a b", "SREM % a", "SADD % a", "SISMEMBER % a", "1"],
  ["ZADD % 1 a 2 b", "ZREMRANGEBYSCORE % 0 1", "ZADD % 0 c", "ZRANGE % 0 -1", "[c b]"],
  ["SADD % a b", "SADD % a", "SREM % a", "SMEMBERS %", "[b]"],
  ["SET % 1", "PERSIST %", `PEXPIREAT % ${LATER}`, "PEXPIRETIME %", `${LATER}`],
  ["SET % 1", `PEXPIREAT % ${LATER}`, "PERSIST %", "PEXPIRETIME %", "-1"],
  [`SET % 5 PXAT ${LATER}`, "DEL %", "INCR %", "PEXPIRETIME %", `${LATER}`],
];

/** Races between a node of each datacenter. */
class Races {
  constructor(
    readonly name: string,
    readonly races: readonly Race[],
    readonly earlier: Machine,
    readonly later: Machine,
  ) {}

  async #run(node: Machine, column: 0 | 1 | 2 | 3): Promise<string[]> {
    using client = await node.connect();
    const commands = this.races.map((race, i) => race[column].replace("%", `${this.name}${i}`).split(" "));
    const replies = await client.pipeline(commands);
    assertEquals(replies.find(({ type }) => type === "-")?.text, undefined);
    return replies.map(show);
  }
  async begin(): Promise<void> {
    await this.#run(this.earlier, 0);
    using client = await this.later.connect();
    const keys = this.races.map((_, i) => `${this.name}${i}`);
    await until("the keys have arrived", async () => (await client.call("EXISTS", ...keys)).text === `${keys.length}`);
  }
  async write(): Promise<void> {
    await this.#run(this.earlier, 1);
    // The clocks of the nodes count milliseconds.
    const written = Date.now();
    await until("the clock has advanced", () => Date.now() > written + 1);
    await this.#run(this.later, 2);
  }
  async check(): Promise<void> {
    for (const node of [this.earlier, this.later]) {
      assertEquals(await this.#run(node, 3), this.races.map((race) => race[4]), `${this.name} at ${node.name}`);
    }
  }
}

/** Each node's messages reach all nodes, although only some of them know the dependencies between datacenters. */
async function exchangeMessages(nodes: readonly Machine[]): Promise<void> {
  using stack = new DisposableStack();
  const subscribers = await Promise.all(nodes.map(async (node) => stack.use(await node.connect())));
  for (const subscriber of subscribers) await subscriber.call("SUBSCRIBE", "news");
  for (const node of nodes) {
    using client = await node.connect();
    await client.pipeline([["INCR", "published"], ["PUBLISH", "news", node.name]]);
    await client.pipeline([["MULTI"], ["INCR", "published"], ["PUBLISH", "news", node.name], ["EXEC"]]);
    for (const subscriber of subscribers) {
      assertEquals((await subscriber.replies(2)).map(({ items }) => items![2]!.text), [node.name, node.name]);
    }
  }
}

/** The datacenter that is upgraded first. Each turn has both orders and both datastores. */
const cases = [["dc2", "files"], ["dc2", "Redis"], ["dc1", "Redis"], ["dc1", "files"]] as const;

for (const [first, datastore] of halfInTurn("datacenters", cases)) {
  const name = `an upgrade of two datacenters that share keys loses nothing: ${first} first, with ${datastore}`;
  const needs = datastore === "Redis" ? [NAMESPACES, "redis-server"] : [NAMESPACES];
  testWithRelease(PREVIOUS_RELEASE, needs, name, async ({ program: previous }) => {
    await using network = await NamespaceCluster.create();
    await network.explain(async () => {
      const startDatacenter = async (datacenter: string, join: string) => {
        const nodes = await Array.fromAsync("abc", (letter) => network.addMachine(`${letter}.${datacenter}.example`));
        for (const node of nodes) {
          if (datastore === "Redis") node.spawn(["redis-server", "--save", ""]);
          const server = datastore === "Redis" ? " --servers 127.0.0.1:6379" : "";
          node.start(`--host ${node.name} --datacenter ${datacenter} --join ${join} ${JOIN}${server}`, previous);
        }
        await Promise.all(nodes.map((node) => node.ready()));
        return nodes as [Machine, Machine, Machine];
      };
      const dc1 = await startDatacenter("dc1", "a.dc1.example,b.dc1.example,c.dc1.example");
      const dc2 = await startDatacenter("dc2", "a.dc1.example");
      const [early, late] = first === "dc1" ? [dc1, dc2] : [dc2, dc1];
      await dc1[0].says("the cluster version is 0.7");
      {
        using client = await dc1[0].connect();
        await client.call("XGROUP", "CREATE", "stream", "group", 0, "MKSTREAM");
      }
      const mixed = [
        new Races("early", LATER_WINS, early[0], late[0]),
        new Races("late", LATER_WINS, late[0], early[0]),
      ];
      const finished = [new Races("one", LATER_WINS, dc1[0], dc2[0]), new Races("other", LATER_WINS, dc2[0], dc1[0])];
      for (const races of [...mixed, ...finished]) await races.begin();

      await using load = new SharedKeysLoad([dc1, dc2]);
      const restart = async (node: Machine, program?: readonly string[]) => {
        await node.succeed("healthcheck --safe-to-stop --wait=60");
        assertEquals(await node.stop(), 0);
        await node.start(`--data node.db${program ? "" : " --hold-upgrade"}`, program).ready();
        await load.progress();
      };
      await load.progress();
      for (const node of early) await restart(node);
      await exchangeMessages(network.nodes);

      let heal = await network.cut(dc1, dc2);
      for (const races of mixed) await races.write();
      await early[0].says("can't be reached");
      await restart(early[1]);
      await heal();
      await early[0].says("is reachable again");
      await load.progress();

      for (const node of late) await restart(node);
      // 0.7 reads the files, and follows the entries, of an upgraded primary.
      await restart(early[2], previous);
      await restart(early[2]);
      await until("the upgrade is finished", async () => (await dc1[0].run("finish-upgrade")).code === 0);
      for (const node of network.nodes) await node.says("the cluster version is 0.8");
      await exchangeMessages(network.nodes);
      await load.progress();

      heal = await network.cut(dc1, dc2);
      for (const races of finished) await races.write();
      await load.progress();
      await heal();
      await load.progress();
      await load[Symbol.asyncDispose]();

      for (const node of [dc1[0], dc2[0]]) await node.reports(/^healthy/);
      let contents: Record<string, string[]>[] = [];
      const areEqual = async () => {
        contents = await Promise.all(network.nodes.map((node) => load.contentsAt(node)));
        return new Set(contents.map((one) => JSON.stringify(one))).size === 1;
      };
      await until("all replicas are equal", areEqual).catch(() => {});
      for (const other of contents) assertEquals(other, contents[0]);
      load.check(contents[0]!);
      for (const races of [...mixed, ...finished]) await races.check();
    });
  });
}
