/** What nodes with `redis_cluster` tell cluster clients, and that plain clients notice nothing of it. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Cluster } from "ioredis6";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { buildTopology } from "../../core/ring/topology.ts";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { freePort, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Arg, RespClient } from "../support/resp_client.ts";
import { startCluster, startEmbeddedNode, type TestNode, untilReady } from "../support/test_node.ts";

/** Its slot is 12182, in the second half. */
const KEY = "foo";

const bySlots: Partial<Conf> = {
  redisCluster: true,
  hash: "redis_slots",
  // A busy machine must not change the map.
  primaryTimeoutMs: 10_000,
  readConsistency: Consistency.Quorum,
  writeConsistency: Consistency.Quorum,
};

const portOf = (address: string | undefined) => Number(address!.split(":").at(-1));
const clusterPortOf = ({ running }: TestNode) => portOf(running.addresses.cluster);

async function call(port: number, ...args: Arg[]) {
  using client = await RespClient.connect(port);
  return await client.call(...args);
}

/** For each range of slots, the ports of its master and its replicas. */
async function portsBySlots(node: TestNode): Promise<number[][]> {
  const { items = [] } = await call(node.port, "CLUSTER", "SLOTS");
  return items.map((range) => range.items!.slice(2).map((member) => Number(member.items![1]!.text)));
}

class Nodes implements AsyncDisposable {
  private constructor(readonly all: readonly TestNode[]) {}

  /** `own` has the settings of single nodes, by their indexes. */
  static async start(racks: number, perRack: number, settings: Partial<Conf>, own: Partial<Conf>[] = []) {
    return new Nodes(
      await startCluster(Array.from({ length: racks * perRack }, (_, i) => ({
        rack: `rack${Math.floor(i / perRack)}`,
        tokens: [i % perRack * 2 ** 32 / perRack],
        settings: { ...settings, ...own[i] },
      }))),
    );
  }

  /** Waits until `nodes` have the same map, with `count` nodes. Returns the owners of `KEY`, the master first. */
  async ownersOfKey(count = this.all.length, nodes = this.all): Promise<TestNode[]> {
    let ranges: number[][] = [];
    await until(`all nodes have the same map of ${count} nodes`, async () => {
      // The first primary of a range steps down when the preferred replica has caught up; maps from before are outdated.
      const hasPrimaries = nodes.every(({ running: { node: { logs } } }) =>
        logs.report()?.replicaSets.every(({ primary, replicas }) =>
          count === this.all.length ? primary === replicas[0]!.node : primary !== undefined
        ) !== false
      );
      if (!hasPrimaries) return false;
      const maps = await Promise.all(nodes.map(portsBySlots));
      ranges = maps[0]!;
      const masters = new Set(maps.map((map) => map.map(([master]) => master).join()));
      return masters.size === 1 && maps.every((map) => new Set(map.flat()).size === count);
    });
    return ranges.at(-1)!.map((port) => this.all.find((node) => clusterPortOf(node) === port)!);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map(({ running }) => running.stop()));
  }
}

/** A node redirects only when its map has been the same for a second. */
function untilMoved(from: TestNode, to: TestNode, ...args: Arg[]): Promise<void> {
  const moved = `MOVED 12182 127.0.0.1:${clusterPortOf(to)}`;
  return until(`${args[0]} gets ${moved}`, async () => (await call(clusterPortOf(from), ...args)).text === moved);
}

/** DBSIZE, KEYS and SCAN at every master find each of `keys` once. Returns the size of each share. */
async function checkShares(first: TestNode, keys: readonly string[]): Promise<number[]> {
  const sizes: number[] = [];
  const listed: string[] = [];
  const scanned: string[] = [];
  for (const master of new Set((await portsBySlots(first)).map(([port]) => port!))) {
    using client = await RespClient.connect(master);
    sizes.push(Number((await client.call("DBSIZE")).text));
    listed.push(...(await client.call("KEYS", "*")).items!.map(({ text }) => text));
    let cursor = "0";
    do {
      const [next, page] = (await client.call("SCAN", cursor)).items!;
      scanned.push(...page!.items!.map(({ text }) => text));
      cursor = next!.text;
    } while (cursor !== "0");
  }
  assertEquals([listed.sort(), scanned.sort()], [keys.toSorted(), keys.toSorted()]);
  assertEquals(sizes.reduce((sum, size) => sum + size), keys.length);
  assertEquals((await call(first.port, "DBSIZE")).text, String(keys.length), "a plain client counts all keys");
  return sizes;
}

async function fill(node: TestNode, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, i) => `key${i}`);
  assertEquals((await call(node.port, "MSET", ...keys.flatMap((key) => [key, "x"]))).text, "OK");
  return keys;
}

Deno.test("three racks of two nodes with hash: redis_slots", async (test) => {
  await using nodes = await Nodes.start(3, 2, bySlots);
  await untilReady(nodes.all);
  const [master, replica, ...others] = await nodes.ownersOfKey() as [TestNode, TestNode, TestNode];
  const stranger = nodes.all.find((node) => ![master, replica, ...others].includes(node))!;

  await test.step("the masters share the keys, and only they are primaries", async () => {
    const sizes = await checkShares(stranger, await fill(stranger, 100));
    assert(sizes.length === 2 && sizes.every((size) => size > 30), `shares of ${sizes}`);
    const led = [master, replica].map(({ running }) => running.node.logs.report()!.replicaSetsLed);
    assertEquals(led, [1, 0]);
  });

  await test.step("a request that would be forwarded gets MOVED, and doesn't run", async () => {
    await untilMoved(replica, master, "GET", KEY);
    await untilMoved(stranger, master, "MGET", KEY, `{${KEY}}2`);
    assertEquals((await call(clusterPortOf(master), "SET", KEY, "old")).text, "OK");
    await untilMoved(replica, master, "SET", KEY, "new");
    await untilMoved(stranger, master, "BLPOP", `{${KEY}}list`, "0.01");
    assertEquals((await call(clusterPortOf(master), "GET", KEY)).text, "old");
  });

  await test.step("a plain client gets no MOVED, whatever it has sent before", async () => {
    using client = await RespClient.connect(stranger.port);
    for (const command of [["CLUSTER", "SLOTS"], ["CLUSTER", "NODES"], ["ASKING"], ["READONLY"]]) {
      assert((await client.call(...command)).type !== "-");
      assertEquals((await client.call("SET", KEY, "plain")).text, "OK");
    }
  });

  await test.step("pipelines, transactions, keys of several slots and writes without a reply are forwarded", async () => {
    using client = await RespClient.connect(clusterPortOf(stranger));
    const replies = await client.pipeline([["SET", KEY, 1], ["INCR", KEY], ["GET", KEY]]);
    assertEquals(replies.map(({ text }) => text), ["OK", "2", "2"]);
    const texts = [];
    for (const command of [["WATCH", KEY], ["GET", KEY], ["MULTI"], ["INCR", KEY], ["EXEC"]]) {
      const { items, text } = await client.call(...command);
      texts.push(items?.[0]?.text ?? text);
    }
    assertEquals(texts, ["OK", "2", "OK", "QUEUED", "3"]);
    assertEquals((await client.call("EXISTS", KEY, "key1")).text, "2");
    await client.sendAll([["CLIENT", "REPLY", "OFF"], ["INCR", KEY]]);
    await until("the write has run", async () => (await call(master.port, "GET", KEY)).text === "4");
  });

  await test.step("after READONLY a replica answers reads, and another node names the master", async () => {
    using client = await RespClient.connect(clusterPortOf(replica));
    await client.call("READONLY");
    await until("the replica answers", async () => (await client.call("GET", KEY)).text === "4");
    assertMatch((await client.call("INCR", KEY)).text, /^MOVED 12182 /);
    await client.call("READWRITE");
    assertMatch((await client.call("GET", KEY)).text, /^MOVED 12182 /);
    using other = await RespClient.connect(clusterPortOf(stranger));
    await other.call("READONLY");
    assertMatch((await other.call("GET", KEY)).text, /^MOVED 12182 /);
  });

  await test.step("any node counts and lists the keys of a slot, also behind the writes of a pipeline", async () => {
    await fill(master, 5_000);
    using client = await RespClient.connect(stranger.port, 3);
    const [, count, all, one, none] = await client.pipeline([
      ["MSET", "{slot}a", 1, "{slot}b", 2, "{slot}c", 3],
      ["CLUSTER", "COUNTKEYSINSLOT", 4772],
      ...[10, 1, 0].map((wanted) => ["CLUSTER", "GETKEYSINSLOT", 4772, wanted]),
    ]);
    assertEquals(count!.text, "3");
    assertEquals(all!.items!.map(({ text }) => text).sort(), ["{slot}a", "{slot}b", "{slot}c"]);
    assertEquals([one!.items!.length, none!.items!.length], [1, 0]);
    assertEquals((await client.call("CLUSTER", "LINKS")).items!.length, 5);
  });

  await test.step("a node that isn't ready leaves the map, and its clients are led back when it returns", async () => {
    const subscriber = await RespClient.connect(master.port);
    await subscriber.call("SUBSCRIBE", "+switch-master");
    master.running.node.states.set("STANDBY");
    await nodes.ownersOfKey(5);
    const [message] = await subscriber.replies(1);
    subscriber.close();
    assertMatch(
      message!.items![2]!.text,
      new RegExp(`^mymaster 127.0.0.1 ${master.port} 127.0.0.1 (?!${master.port})`),
    );
    for (const node of nodes.all) {
      const sentinels = await call(node.port, "SENTINEL", "SENTINELS", "any");
      const address = await call(node.port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any");
      const ports = [address.items![1]!.text, ...sentinels.items!.map(({ items }) => items![5]!.text)];
      assertEquals(ports.map(Number).sort(), nodes.all.filter((one) => one !== master).map(({ port }) => port).sort());
    }
    const [next] = await nodes.ownersOfKey(5);
    await untilMoved(master, next!, "SET", KEY, 1);
    master.running.node.states.set("NORMAL");
    await untilMoved(next!, master, "SET", KEY, 1);
  });
});

Deno.test("with another hash all nodes are masters, no client gets MOVED, and each key is listed once", async () => {
  // The last node hasn't got the option yet.
  await using nodes = await Nodes.start(2, 2, { redisCluster: true }, [{}, {}, {}, { redisCluster: false }]);
  const enabled = nodes.all.slice(0, 3);
  await nodes.ownersOfKey(3, enabled);
  assertEquals(await portsBySlots(enabled[1]!), enabled.map((node) => [clusterPortOf(node)]));
  const keys = await fill(enabled[0]!, 100);
  await until("all racks have the keys", async () => {
    const sizes = await Promise.all(enabled.map(({ port }) => call(port, "DBSIZE")));
    return sizes.every(({ text }) => text === "100");
  });
  await checkShares(enabled[1]!, keys);
  for (const node of enabled) assertEquals((await call(clusterPortOf(node), "SET", KEY, 1)).text, "OK");
});

testWith(["redis-server"], "in front of Redis servers, the masters share the keys, and slots are counted", async () => {
  await using stack = new AsyncDisposableStack();
  const own: Partial<Conf>[] = [];
  for (let i = 0; i < 4; i++) {
    const { host, port } = stack.use(await startRedis());
    own.push({ server: { kind: "tcp", host, port, name: "redis" } });
  }
  await using nodes = await Nodes.start(2, 2, bySlots, own);
  await untilReady(nodes.all);
  const [master, replica] = await nodes.ownersOfKey() as [TestNode, TestNode];
  await untilMoved(replica, master, "GET", KEY);
  assert((await checkShares(replica, await fill(replica, 100))).every((size) => size > 30));
  await call(replica.port, "MSET", `{${KEY}}a`, 1, `{${KEY}}b`, 2);
  assertEquals((await call(replica.port, "CLUSTER", "COUNTKEYSINSLOT", 12182)).text, "2");
});

Deno.test("a node that can only read names itself if no other one is ready", async () => {
  await using nodes = await Nodes.start(2, 1, { ...bySlots, readConsistency: Consistency.One });
  await nodes.ownersOfKey();
  const [left, stopped] = nodes.all as [TestNode, TestNode];
  await stopped.running.stop();
  await until("writes fail", () => left.running.node.ring.clientOutage !== undefined);
  assertEquals(await portsBySlots(left), [[clusterPortOf(left)]]);
  const address = await call(left.port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any");
  assertEquals(address.items![1]!.text, String(left.port));
});

Deno.test("after a change of the ring, the former owner of a slot names the new one", async () => {
  await using nodes = await Nodes.start(1, 2, bySlots);
  const [first, second] = nodes.all as [TestNode, TestNode];
  await untilMoved(second, first, "GET", KEY);
  // The second node takes over the tokens up to seven eighths of the ring.
  for (const { running: { node } } of nodes.all) {
    const [self, ...others] = node.topology.nodes.map((one) =>
      one.tokens[0] === 0 ? one : { ...one, tokens: [7 * 2 ** 29] }
    );
    node.ring.change(buildTopology(2, self!, others));
  }
  await untilMoved(first, second, "GET", KEY);
  assertEquals((await call(clusterPortOf(second), "SET", KEY, 1)).text, "OK");
});

Deno.test("clients are told the announced addresses, and with an offset of 0 the usual ports", async () => {
  const announcedListen = { kind: "tcp", host: "public.example", port: 6379 } as const;
  const own = [{ redisClusterPortOffset: 0 }, { announcedListen }];
  await using nodes = await Nodes.start(1, 2, bySlots, own);
  const [first] = nodes.all as [TestNode];
  assertEquals(first.running.addresses.cluster, undefined);
  await until("both nodes are in the map", async () => new Set((await portsBySlots(first)).flat()).size === 2);
  const lines = (await call(first.port, "CLUSTER", "NODES")).text.trim().split("\n");
  const addresses = lines.map((line) => / (\S+)@/.exec(line)![1]);
  assertEquals(addresses, ["public.example:16379", `127.0.0.1:${first.port}`]);
  assertEquals((await call(first.port, "SET", "bar", 1)).text, "OK");
  const dyno = await (await fetch(`${first.statsUrl}/REST/v1/admin/cluster_describe`)).json();
  assertEquals(dyno.map(({ hostname, port }: Record<string, string>) => `${hostname}:${port}`), [
    `127.0.0.1:${first.port}`,
    "public.example:6379",
  ]);
});

Deno.test(
  "a cluster client with TLS and a password is sent to the ports with TLS",
  { sanitizeOps: false },
  async () => {
    await using folder = new CertificateFolder();
    const authority = await TestAuthority.create();
    const { authorities: _, ...files } = folder.write("node", await authority.issue());
    const listenTls = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
    const access = { requirepass: "secret", allowLegacyPeers: true };
    await using nodes = await Nodes.start(1, 2, { ...bySlots, ...files, listenTls, ...access });
    await until(
      "each node knows that the other one is ready",
      () => nodes.all.every(({ running }) => running.node.clientAddresses.find("").length === 2),
    );
    const redisOptions = { tls: { ca: authority.certificate, servername: "localhost" }, password: "secret" };
    const client = new Cluster([{ host: "127.0.0.1", port: portOf(nodes.all[0]!.running.addresses.listenTls) }], {
      redisOptions,
    });
    for (const key of [KEY, "bar"]) assertEquals(await client.incr(key), 1);
    assertEquals(
      client.nodes().map(({ options }) => options.port).sort(),
      nodes.all.map(({ running }) => portOf(running.addresses.clusterTls)).sort(),
    );
    await client.quit();
    assertMatch((await call(clusterPortOf(nodes.all[1]!), "GET", KEY)).text, /^NOAUTH/);
  },
);

Deno.test("a node doesn't start if its port for cluster clients is taken", async () => {
  const [port, taken] = [freePort(), freePort()].sort((a, b) => a - b) as [number, number];
  using _other = Deno.listen({ hostname: "127.0.0.1", port: taken });
  const listen = { kind: "tcp", host: "127.0.0.1", port } as const;
  const settings = { ...bySlots, listen, redisClusterPortOffset: taken - port };
  await assertRejects(() => startEmbeddedNode(settings), Error, "redis_cluster_port_offset");
  Deno.listen({ hostname: "127.0.0.1", port }).close();
});
