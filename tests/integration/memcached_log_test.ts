/** Replicas that share a log, in front of Memcached servers. */
import { assert, assertEquals } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { CasMask } from "../../protocols/memcached/log/cas_mask.ts";
import { RequestReader } from "../../protocols/memcached/log/commands.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { InjectedErrors } from "../support/injected_errors.ts";
import { randomItemWrite } from "../support/item_writes.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { freePort, until } from "../support/program.ts";
import { startMemcached, testWith } from "../support/real_servers.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { seed } from "../support/seed.ts";
import { startEngineNode, startRacks, type TestNode, untilReady } from "../support/test_node.ts";

const settings: Partial<Conf> = {
  dataStore: "memcached",
  replication: "ordered",
  readConsistency: Consistency.Quorum,
  writeConsistency: Consistency.Quorum,
};
const KEYS = ["a", "b%41", "c\xe9", "d", "e\0 "];

async function call(port: number, requests: string): Promise<string[]> {
  using client = await MemcachedClient.connect(port);
  return await client.call(requests);
}
/** The values and flags in the servers of a rack, and whether they expire. */
async function itemsIn(rack: readonly { readonly port: number }[], keys: readonly string[]): Promise<string[]> {
  const requests = keys.map((key) => `mg ${btoa(key)} b f t v u\r\n`).join("");
  const replies = await Promise.all(rack.map(({ port }) => call(port, requests)));
  return keys.map((_, i) =>
    replies.map((all) => all[i]!.replace(/^EN.*\r\n/, "").replace(/ t\d+/, " t").replace(/ [WZ]\b/g, "")).join("")
      .replace(/^VA \d+|(?<=\d) +(?=\r\n$)/g, "")
  );
}
async function untilEqual(racks: readonly (readonly { port: number }[])[], keys: readonly string[], what: string) {
  let items: string[][] = [];
  await until("they are equal", async () => {
    items = await Promise.all(racks.map((rack) => itemsIn(rack, keys)));
    return new Set(items.map((rack) => JSON.stringify(rack))).size === 1;
  }, 30_000).catch(() => assertEquals(items, racks.map(() => items[0]!), `after ${what}`));
}
async function start(stack: AsyncDisposableStack, servers: readonly (readonly { readonly port: number }[])[]) {
  const nodes = await startRacks(servers, settings);
  for (const node of nodes) stack.use(node);
  await untilReady(nodes);
  return nodes;
}
function startServers(stack: AsyncDisposableStack, counts: readonly number[]) {
  const startRack = (length: number) =>
    Promise.all(Array.from({ length }, async () => stack.use(await startMemcached({ port: freePort() }))));
  return Promise.all(counts.map(startRack));
}

testWith(["memcached"], "racks of Memcached servers have the same items after any write", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 2, 1]);
  const nodes = await start(stack, servers);
  const random = new SeededRandom(seed);
  for (let step = 0; step < 400; step++) {
    const { port } = nodes[random.below(nodes.length)]!;
    const write = await randomItemWrite(random, KEYS, (request) => call(port, request), [0, 0, 1000, -1]);
    await call(port, write);
    await untilEqual(servers, KEYS, JSON.stringify(write));
    // Memcached pads a shorter number with spaces, unless the item is being read.
    if (/^decr|^ma .* M[D-]/.test(write)) await call(port, `md ${/ (\S+( b)?)/.exec(write)![1]}\r\n`);
  }
});

testWith(["memcached"], "cas has one winner, and copies heal, also where Memcached had keys before", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 1, 1]);
  const keys = [...Array.from({ length: 3000 }, (_, i) => `key${i}`), ...KEYS];
  const store = (key: string) => `ms ${btoa(key)} 1 b F7 T1000\r\nx\r\n`;
  for (const [i, [server]] of servers.entries()) {
    await call(server!.port, keys.filter((_, key) => key % 3 !== i).map(store).join(""));
  }
  const nodes = await start(stack, servers);
  await untilEqual(servers, keys, "the start");
  assertEquals(new Set(await itemsIn(servers[0]!, keys)), new Set([" f7 t\r\nx\r\n"]));

  await call(nodes[0]!.port, "set n 0 0 1\r\n0\r\n");
  const increment = async ({ port }: TestNode) => {
    using client = await MemcachedClient.connect(port);
    for (let done = 0; done < 30;) {
      const [, cas, value] = /^VALUE n 0 \d+ (\d+)\r\n(\d+)/.exec((await client.call("gets n\r\n"))[0]!)!;
      const next = `${Number(value) + 1}`;
      if ((await client.call(`cas n 0 0 ${next.length} ${cas}\r\n${next}\r\n`))[0] === "STORED\r\n") done++;
    }
  };
  await Promise.all(nodes.map(increment));
  assertEquals(await call(nodes[1]!.port, "get n\r\n"), ["VALUE n 0 2\r\n90\r\nEND\r\n"]);

  // One of them is the primary.
  for (const [i, rack] of servers.entries()) {
    const { port } = nodes[(i + 1) % 3]!;
    const cas = /c(\d+)/.exec((await call(port, "mg n c\r\n"))[0]!)![1];
    await rack[0]!.stop();
    await until("a write succeeds", async () => (await call(port, `set n 0 0 1\r\n${i}\r\n`))[0] === "STORED\r\n");
    assertEquals(await call(port, `cas n 0 0 1 ${cas}\r\n9\r\ndelete key${i}\r\n`), ["EXISTS\r\n", "DELETED\r\n"]);
    rack[0] = stack.use(await startMemcached({ port: rack[0]!.port }));
    await untilEqual(servers, [...keys, "n"], `the restart of server ${i}`);
    await until(
      "it is complete",
      () =>
        nodes.every(({ running }) =>
          running.node.logs.report()!.replicaSets[0]!.replicas.every(({ lag }) => lag?.copied === undefined)
        ),
    );
  }
  assertEquals((await itemsIn(servers[0]!, keys)).filter((item) => item !== "").length, keys.length - 3);
});

testWith(["memcached"], "a key that one Memcached server has evicted gets no other value there", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 1, 1]);
  const [node] = await start(stack, servers);
  for (const [evicting] of servers) {
    for (const write of ["ma k N0 J1\r\n", "append k 0 0 1\r\n1\r\n", "delete k\r\n"]) {
      await call(node!.port, "set k 0 0 1\r\n5\r\n");
      await untilEqual(servers, ["k"], "set");
      await call(evicting!.port, "delete k\r\n");
      await call(node!.port, `${write}set done 0 0 ${write.length}\r\n${write}\r\n`);
      await untilEqual(servers, ["done"], write);
      const values = (await Promise.all(servers.map((rack) => itemsIn(rack, ["k"])))).flat();
      const kept = new Set(values.filter((value) => value !== ""));
      assert(
        kept.size <= (write.startsWith("delete") ? 0 : 1) && !kept.has(" f0 t-1\r\n5\r\n"),
        `${write}${values}`,
      );
    }
  }
});

testWith(
  ["memcached"],
  "a Memcached server that doesn't list its keys is logged, and serves without logs",
  async () => {
    await using server = await startMemcached({ args: ["-X"] });
    await using otherServer = await startMemcached();
    const logger = new RecordingLogger();
    const host = "127.0.0.1";
    const dynSeeds = ["a", "b"].map((rack) => {
      return { name: rack, host, port: freePort(), rack, datacenter: "localdc", tokens: [0] };
    });
    const levels = { readConsistency: Consistency.One, writeConsistency: Consistency.One };
    const [own, other] = dynSeeds.map(({ port, rack, tokens }) => {
      return { ...settings, ...levels, rack, tokens, dynSeeds, dynListen: { kind: "tcp", host, port } } as const;
    });
    const nodes = await Promise.all([startEngineNode(server, own, { logger }), startEngineNode(otherServer, other)]);
    await using node = nodes[0];
    await using _other = nodes[1];
    await until("its seed has answered", () => node.running.node.logs.routing.whyNoKeys === undefined);
    assert(
      logger.lines.some((line) => /^error: .* expected Memcached 1.6 .* not allowed/.test(line)),
      `${logger.lines}`,
    );
    assertEquals(await call(node.port, "set k 0 0 1\r\n1\r\n"), ["STORED\r\n"]);
  },
);

testWith(["memcached"], "a joining node says that its Memcached server doesn't list its keys", async () => {
  await using listing = await startMemcached();
  await using refusing = await startMemcached({ args: ["-X"] });
  await using cluster = new RealCluster();
  const flags = "--secret a-secret-of-this-test --data node.db --set data_store=memcached --servers 127.0.0.1";
  await cluster.explain(async () => {
    await cluster.get("a").start(`--host a.example ${flags}:${listing.port}`).ready();
    const joiner = cluster.get("b").start(`--host b.example --join a.example ${flags}:${refusing.port}`);
    await joiner.says("expected Memcached 1.6 that allows lru_crawler metadump hash");
  });
});

testWith(["memcached"], "Memcached servers have all of a write or none after an exception in a node", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 1, 1]);
  const nodes = await start(stack, servers);
  using errors = new InjectedErrors([[CasMask, "toClient"], [RequestReader, "ofCommand", "all"]]);
  const cases = [
    ["RequestReader.ofCommand", "SERVER_ERROR", "old"],
    // The primary's server has run the write.
    ["CasMask.toClient", "SERVER_ERROR", "old"],
    // A follower hasn't sent it to its server.
    ["RequestReader.all", "STORED", "oldnew"],
  ] as const;
  for (const [step, reply, value] of cases) {
    assertEquals(await call(nodes[0]!.port, "set k 0 0 3\r\nold\r\n"), ["STORED\r\n"]);
    await untilEqual(servers, ["k"], "set");
    errors.throwAt(step, 0);
    assertEquals((await call(nodes[0]!.port, "append k 0 0 3\r\nnew\r\n"))[0]!.split(/\s/)[0], reply, step);
    await until("the exception is thrown", () => errors.thrown === step);
    await untilEqual(servers, ["k"], step);
    assertEquals(await call(servers[0]![0]!.port, "mg k v\r\n"), [`VA ${value.length}\r\n${value}\r\n`], step);
    await untilReady(nodes);
  }
});

testWith(["memcached"], "the right to recache an item is taken in all servers, and in their copies", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 1, 1]);
  const [{ port }] = await start(stack, servers) as [TestNode];
  await call(port, "ms stale 1\r\nx\r\nmd stale I\r\nms ending 1 T100\r\nx\r\n");
  await call(port, "ms unread 1\r\nx\r\nmd unread I\r\n");
  const granted = await call(port, "mg new N300\r\nmg permanent N0\r\nmg stale R30\r\nmg ending R200\r\n");
  assertEquals(granted, ["HD W\r\n", "HD W\r\n", "HD X W\r\n", "HD W\r\n"]);
  await call(port, "set last 0 0 1\r\nx\r\n");
  await untilEqual(servers, ["last"], "the reads");
  await servers[2]![0]!.stop();
  servers[2]![0] = stack.use(await startMemcached({ port: servers[2]![0]!.port }));
  const isCopied = async () =>
    (await call(servers[2]![0]!.port, "get new permanent ending last\r\nme stale\r\nme unread\r\n")).join();
  await until("the items are copied", async () => (await isCopied()).match(/VALUE|ME /g)?.length === 6, 30_000);
  for (const [server] of servers) {
    const replies = await call(server!.port, "mg new\r\nmg permanent t\r\nmg stale\r\nmg ending R200\r\n");
    assertEquals(replies, ["HD Z\r\n", "HD t-1 Z\r\n", "HD Z X\r\n", "HD Z\r\n"]);
  }
  assertEquals(await call(port, "mg unread\r\n"), ["HD X W\r\n"]);
});

testWith(["memcached"], "a renewal brings back an item that has already expired in a follower's server", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 1, 1]);
  const nodes = await start(stack, servers);
  const [{ port }, keys] = [nodes[0]!, ["touched", "got", "meta", "counted"]];
  const value = (key: string) => key === "got" ? "7".repeat(5000) : "7";
  await call(port, keys.map((key) => `set ${key} 5 30 ${value(key).length}\r\n${value(key)}\r\n`).join(""));
  await untilEqual(servers, keys, "the writes");
  const follower = nodes.findIndex(({ running }) => !running.node.logs.status.replicas[0]!.isPrimary);
  await call(servers[follower]![0]!.port, keys.map((key) => `delete ${key}\r\n`).join(""));
  await call(port, "touch touched 0\r\ngat 0 none got\r\nmg meta T0\r\nma counted T0\r\n");
  await untilEqual(servers, keys, "the renewals");
  assertEquals(await itemsIn(servers[follower]!, ["touched", "counted"]), [" f5 t-1\r\n7\r\n", " f5 t-1\r\n8\r\n"]);
});

testWith(["memcached"], "ms with an outdated CAS value leaves a stale item in all servers", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(stack, [1, 1, 1]);
  const [{ port }] = await start(stack, servers) as [TestNode];
  const casOf = async (write: string) => /c(\d+)/.exec((await call(port, write))[0]!)![1];
  const [old, current] = [await casOf("ms page 1 c\r\na\r\n"), await casOf("ms fresh 1 c\r\na\r\n")];
  await call(port, `ms page 1 T100\r\nb\r\nms page 1 I C${old} F3\r\nc\r\nms fresh 1 I C${current}\r\nc\r\n`);
  await untilEqual(servers, ["page", "fresh"], "ms I");
  assertEquals(await itemsIn(servers[2]!, ["page", "fresh"]), [" f3 t X\r\nc\r\n", " f0 t-1\r\nc\r\n"]);
});
