/** Plain Redis and Valkey servers as replicas of a cluster. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { encode } from "../../core/lib/bytes.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { mergeInfoTexts } from "../../protocols/redis/answers/merged_info.ts";
import { commandName } from "../../protocols/redis/oracle/comparisons.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, REDIS_7_0, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { seed } from "../support/seed.ts";
import { SmallDisk, smallDiskProblem } from "../support/small_disk.ts";
import { startEmbeddedNode, startEngineNode, startRacks, untilReady } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, LATE, LIBRARY, samples, statsOf } from "../support/transfers.ts";
import { startTwoPerRack } from "../support/two_per_rack.ts";

async function startReplica(port: number, program = "redis-server", host = "127.0.0.1") {
  const folder = new Folder();
  const server = await startRedis({ program, folder: folder.path, args: ["--replicaof", host, String(port)] });
  const client = await RespClient.connect(server.port);
  const loads = () => server.output().split("Finished with success").length - 1;
  let marks = 0;
  return {
    server,
    client,
    loads,
    /** Waits until it has what was written through `source`. */
    async catchUp(source: RespClient) {
      const [keys, mark] = [[..."abcdefgh"].map((name) => `mark:${name}`), `${server.port} ${++marks}`];
      await fill(source, [["SELECT", 0], ...keys.map((key) => ["SET", key, mark])]);
      const hasAll = async () =>
        (await client.call("MGET", ...keys)).items?.every(({ text }) => text === mark) === true;
      await until("the replica has caught up", hasAll, 60_000).catch(() => assert(false, server.output()));
    },
    async [Symbol.asyncDispose]() {
      client[Symbol.dispose]();
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}

function randomRequest(choose: Choose): Args[] {
  const commands = Array.from({ length: 4 }, () => choose.of(Object.values(generators))(choose))
    .filter((command) => !/^(b[lrz]|flush|swapdb)/.test(commandName(command)) && !command.includes("BLOCK"))
    // The embedded engine caps expiry times at 2 ** 53.
    .filter((command) =>
      !/ex|set/.test(commandName(command)) || !command.some((word) => /^\d{16,}$/.test(String(word)))
    )
    .map((command) => choose.onceIn(6) ? ["EVAL", "return redis.pcall(unpack(ARGV))", 0, ...command] : command);
  return choose.onceIn(3) ? [["MULTI"], ...commands, ["EXEC"]] : commands;
}

for (const hasServers of [false, true]) {
  const datastore = hasServers ? "in front of Redis" : "with the embedded engine";
  testWith(["redis-server"], `Redis follows random writes to racks of two nodes ${datastore}`, async () => {
    await using cluster = await startTwoPerRack(hasServers);
    using client = await RespClient.connect(cluster.ports[0]!);
    await fill(client, [...samples, ["FUNCTION", "LOAD", LIBRARY]]);
    const choose = new Choose(new SeededRandom(seed));
    await using replica = await startReplica(cluster.ports[3]!);
    const assertFollows = async () => {
      await replica.catchUp(client);
      await assertData(replica.client, await dataOf(client));
      assertEquals(await dataOf(replica.client, [2, 1, 0]), await dataOf(client, [2, 1, 0]));
    };
    await until(
      "it has the keys",
      async () => (await client.pipeline(randomRequest(choose)), replica.loads() > 0),
      60_000,
    );
    for (let round = 0; round < 6; round++) {
      if (round === 3) await replica.client.call("CLIENT", "KILL", "TYPE", "master");
      for (let i = 0; i < 150; i++) await client.pipeline(randomRequest(choose));
      await assertFollows();
    }
    if (!hasServers) {
      await replica.client.call("CONFIG", "RESETSTAT");
      await fill(client, [..."abbc"].map((tag) => ["XADD", "tagged", "IDMP", "p", tag, "MAXLEN", 2, "*", "f", tag]));
      await assertFollows();
      assert(!(await replica.client.call("INFO", "commandstats")).text.includes("restore"));
    }
    assertEquals((await replica.client.call("FUNCTION", "LIST")).items!.length, 1);
    assert(!replica.server.output().includes("CRITICAL"), replica.server.output());
    await client.call("FLUSHDB");
    await assertFollows();
    assertEquals(replica.loads(), 1, replica.server.output());
  });
}

testWith(
  ["redis-server-8.8", "valkey-server", LOOPBACK_ADDRESSES],
  "Redis 8.8 and Valkey follow three racks of two nodes under writes, through killed primaries",
  async () => {
    await using folder = new Folder();
    await using cluster = await startConfiguredCluster(
      ["r1", "r2", "r3"].flatMap((rack) => [0, 2 ** 31].map((token) => ({ rack, tokens: [token] }))),
      ["read_consistency: dc_quorum", "write_consistency: dc_quorum"],
    );
    using client = await cluster.node(0).connect();
    await fill(client, [...samples, ["HSETEX", "fields", "PXAT", LATE, "FIELDS", 1, "f", 1]]);
    const [first, , third] = cluster.nodes;
    await using redis = await startReplica(first!.port, "redis-server-8.8", first!.host);
    await using valkey = await startReplica(third!.port, "valkey-server", third!.host);
    let [count, isWriting] = [0, true];
    const writing = (async () => {
      using writer = await cluster.node(4).connect();
      for (; isWriting; count++) {
        const n = count % 20;
        await writer.pipeline([
          ["INCR", `n${n}`],
          ["RPUSH", `in${n}`, count],
          ["LMOVE", `in${n}`, `out${count % 7}`, "LEFT", "RIGHT"],
          ["HSETEX", `h${n}`, "EX", 5000, "FIELDS", 1, count, 1],
          ["XADD", `x${n}`, "MAXLEN", "~", 10, "*", "f", count],
        ]);
      }
    })();
    try {
      // One of the three owners of a range is its primary.
      for (const index of [1, 3, 5]) {
        for (const replica of [redis, valkey]) await replica.catchUp(client);
        await cluster.node(index).crash();
        const before = count;
        await until("writes go on", () => count > before + 100, 60_000);
        await cluster.node(index).startFromFile();
        await until("it is ready", async () => (await cluster.node(index).fetch("/readyz")).status === 200, 60_000);
      }
    } finally {
      isWriting = false;
      await writing;
    }
    const stats = statsOf({ statsUrl: `${first!.host}:${first!.statsPort}` });
    for (const replica of [redis, valkey]) {
      const compare = ["import", `redis://127.0.0.1:${replica.server.port}`, "--dry-run", "--verify", ...stats];
      await replica.catchUp(client);
      assertMatch(await folder.output(...compare), /no difference/);
      assertEquals(replica.loads(), 1, replica.server.output());
      await fill(replica.client, [["REPLICAOF", "NO", "ONE"], ["INCR", "n1"], ["DEL", "n2"]]);
      assertMatch((await folder.run(...compare)).stdout, /"n1": different value\nonly in the cluster: 1 key/);
    }
  },
);

for (const program of ["redis-server-8.8", "valkey-server"] as const) {
  testWith([program, "redis-server-7.4"], `Redis 7 follows a node in front of ${program}`, async () => {
    await using server = await startRedis({ program, args: ["--repl-diskless-sync-delay", "0"] });
    await using node = await startEngineNode(server);
    using client = await RespClient.connect(node.port);
    await using first = await startReplica(node.port, "redis-server-7.4");
    const assertFollows = async (replica: typeof first, ...writes: Args[]) => {
      await replica.catchUp(client);
      await fill(client, [["MULTI"], ["INCR", "n"], ...writes, ["HINCRBYFLOAT", "h", "f", "0.1"], ["EXEC"]]);
      await replica.catchUp(client);
      for (const read of [["GET", "n"], ["HMGET", "h", "f", "pxat"], ["HPEXPIRETIME", "h", "FIELDS", 2, "f", "pxat"]]) {
        assertEquals((await replica.client.call(...read)).raw, (await client.call(...read)).raw, read.join(" "));
      }
    };
    await assertFollows(first, ["HINCRBYFLOAT", "h", "pxat", 1]);
    await assertFollows(first, ["HPEXPIREAT", "h", LATE, "FIELDS", 1, "f"]);
    await assertFollows(first, ["HSETEX", "h", "FXX", "EX", 5000, "FIELDS", 2, "f", 1, "pxat", 2]);
    await assertFollows(first, ["HSETEX", "h", "FNX", "FIELDS", 1, "f", 7], ["HSETEX", "h", "FIELDS", 1, "pxat", 3]);
    if (program === "valkey-server") return;
    // Only its snapshot shows that fields expire.
    await using second = await startReplica(node.port, "redis-server-7.4");
    await assertFollows(second);
  });
}

testWith(["redis-server"], "a replica follows nodes whose servers refuse CONFIG", async () => {
  await using stack = new AsyncDisposableStack();
  const args = ["--rename-command", "CONFIG", "", "--repl-diskless-sync-delay", "0"];
  const servers = await Promise.all([0, 1].map(async () => [stack.use(await startRedis({ args }))]));
  const nodes = await startRacks(servers);
  stack.defer(async () => void await Promise.all(nodes.map((node) => node[Symbol.asyncDispose]())));
  await untilReady(nodes);
  using client = await RespClient.connect(nodes[0]!.port);
  await using replica = await startReplica(nodes[0]!.port);
  await replica.catchUp(client);
  await replica.catchUp(client);
  assertEquals(replica.loads(), 1);
});

testWith(["redis-server", "redis-cli"], "redis-cli --rdb saves all keys, for a user who may read them", async () => {
  await using folder = new Folder();
  await using cluster = await startTwoPerRack(false);
  using client = await RespClient.connect(cluster.ports[0]!);
  await fill(client, [...samples, ["ACL", "SETUSER", "some", "on", ">pw", "~app:*", "+@all"]]);
  const args = ["-p", String(cluster.ports[0]), "--rdb", `${folder.path}/dump.rdb`];
  assert((await new Deno.Command("redis-cli", { args }).output()).success);
  await using server = await startRedis({ ...REDIS_7_0, folder: folder.path });
  using loaded = await RespClient.connect(server.port);
  await assertData(loaded, await dataOf(client));
  await client.call("AUTH", "some", "pw");
  for (const { text } of await client.pipeline([["SYNC"], ["PSYNC", "?", -1]])) assertMatch(text, /^NOPERM /);
});

testWith(["redis-server"], "a replica is listed, and drops the keys that expire", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await using replica = await startReplica(node.port);
  await replica.catchUp(client);
  assertMatch(
    (await client.call("INFO")).text,
    new RegExp(`slave0:ip=127.0.0.1,port=${replica.server.port},state=online`),
  );
  assertEquals((await client.call("ROLE")).items![2]!.items!.length, 1);
  assertMatch((await client.call("CLIENT", "LIST", "TYPE", "replica")).text, /^id=.* flags=S .*\n$/);
  const { text } = await client.call("INFO", "replication");
  assertMatch(mergeInfoTexts([text, text]), /connected_slaves:2[^]*slave0:[^]*slave1:/);
  const ofWorker = (end: number) => `# Replication\r\nslave0:offset=${end - 1}\r\nmaster_repl_offset:${end}\r\n`;
  assertMatch(mergeInfoTexts([ofWorker(5), ofWorker(9)]), /slave0:offset=8\s+master_repl_offset:9\s+slave1:offset=8/);
  await until("both have the same offset", async () => {
    const [own, other] = [await client.call("ROLE"), await replica.client.call("ROLE")];
    return own.items![1]!.text !== "0" && own.items![1]!.text === other.items![4]!.text;
  });
  await fill(client, [["SET", "gone", 1], ["PEXPIREAT", "gone", "-9223372036854775808"]]);
  await client.call("SET", "n", 5, "PX", 20);
  await until("it has expired", async () => (await client.call("EXISTS", "n")).text === "0");
  await client.call("INCR", "n");
  await assertData(replica.client, await dataOf(client));
});

Deno.test("a replica that doesn't read is disconnected, and writes don't wait for it", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  using stalled = await Deno.connect({ port: node.port });
  await stalled.write(encode("PSYNC ? -1\r\n"));
  const isOnline = async () => (await client.call("INFO", "replication")).text.includes("state=online");
  await until("it follows", isOnline);
  const value = new Uint8Array(1024 * 1024);
  for (let i = 0; i < 160; i++) assertEquals((await client.call("SET", "k", value)).text, "OK");
  await until("it is disconnected", async () => !await isOnline());
});

if (smallDiskProblem === undefined) {
  const programs = ["redis-server-7.4", "redis-server-8.8", "valkey-server"] as const;
  testWith([...programs, "redis-cli"], "replicas get keys that don't fit into a temporary file", async () => {
    await using disk = SmallDisk.mount(24);
    await using folder = new Folder();
    const server = { kind: "embedded", path: `${disk.path}/node.db`, name: "embedded" } as const;
    await using node = await startEmbeddedNode({ server });
    using client = await RespClient.connect(node.port);
    for (let i = 0; i < 200; i++) await fill(client, [["SET", i, crypto.getRandomValues(new Uint8Array(50_000))]]);
    // This type is found after the header has been sent.
    await fill(client, [["SELECT", 1], ["HSETEX", "fields", "PXAT", LATE, "FIELDS", 1, "f", 1], ["SELECT", 0]]);
    const read = async (from: RespClient) => {
      const late = [["SELECT", 1], ["HPEXPIRETIME", "fields", "FIELDS", 1, "f"], ["SELECT", 0]];
      return (await from.pipeline([["DBSIZE"], ["GET", 7], ...late])).map(({ raw }) => raw);
    };
    for (const program of programs) {
      await using replica = await startReplica(node.port, program);
      await until("it has the keys", async () => (await fill(client, [["INCR", "n"]]), replica.loads() > 0), 60_000);
      await replica.catchUp(client);
      assertEquals([await read(replica.client), replica.loads()], [await read(client), 1]);
    }

    const args = ["-p", String(node.port), "--rdb", `${folder.path}/dump.rdb`];
    assert((await new Deno.Command("redis-cli", { args }).output()).success);
    await using restored = await startRedis({ program: programs[0], folder: folder.path });
    using loaded = await RespClient.connect(restored.port);
    await until("it has loaded the file", async () => (await loaded.call("DBSIZE")).type !== "-");
    assertEquals(await read(loaded), await read(client));

    const tool = await Deno.connect({ port: node.port });
    await tool.write(encode("SYNC\r\n"));
    assertMatch(await new Response(tool.readable).text(), /^\n*-ERR the disk has no room for a temporary file/);
  });
}
