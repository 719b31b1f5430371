/** `dynomite import` from running servers, while they are written to and things fail. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { freePort, until } from "../support/program.ts";
import {
  LOOPBACK_ADDRESSES,
  type RealServer,
  REDIS_7_0,
  startOnFreePort,
  startRedis,
  testWith,
} from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";
import {
  assertData,
  dataOf,
  fill,
  Folder,
  LATE,
  LIBRARY,
  SAMPLE_KEYS,
  samples,
  statsOf,
} from "../support/transfers.ts";

/** The server sends a snapshot at once, keeps its changes for long, and doesn't drop a slow replica. */
const SOURCE = ["--repl-diskless-sync-delay", "0", "--repl-backlog-size", "200mb", "--repl-timeout", "600"];
const CAUGHT_UP = "caught up";
const urlOf = ({ port }: RealServer) => `redis://127.0.0.1:${port}`;

async function infoField(client: RespClient, name: string): Promise<string | undefined> {
  return new RegExp(`^${name}:(.*)\r$`, "m").exec((await client.call("INFO")).text)?.[1];
}

/** Writes that give another result if one is lost or repeated. Some combine keys. */
function changesOf(round: number): Args[] {
  const n = round % 7;
  return [
    ["INCR", "counter"],
    ["RPUSH", `queue${n}`, round, round],
    ["LMOVE", `queue${n}`, `queue${(n + 3) % 7}`, "LEFT", "RIGHT"],
    ["HINCRBY", "totals", n, round],
    ["APPEND", "log", `${round},`],
    ["SET", `new${round % 50}`, round, "EX", 100_000],
    ["RENAME", `new${round % 50}`, `renamed${round % 40}`],
    ["DEL", `renamed${round % 30}`, `key${round}`],
    ["ZINCRBY", "ranks", 0.5, n],
    ["SADD", `tags${n}`, round, -round],
    ["SPOP", `tags${n}`],
    ["PEXPIREAT", `tags${n}`, LATE + round],
    ["XADD", "stream", "MAXLEN", 50, "*", "round", round],
    ["XREADGROUP", "GROUP", "group", "worker", "COUNT", 1, "STREAMS", "stream", ">"],
    ["EVAL", "redis.call('INCR', KEYS[1]) redis.call('SELECT', 3) redis.call('INCR', KEYS[1])", 1, "scripted"],
  ];
}

/** Writes to a server until it is disposed. */
class Load implements AsyncDisposable {
  rounds = 0;
  #isOver = false;
  readonly #done: Promise<void>;

  constructor(port: number, changes: (round: number) => Args[]) {
    this.#done = (async () => {
      using client = await RespClient.connect(port);
      while (!this.#isOver) {
        await fill(client, changes(++this.rounds));
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
    })();
  }
  async more(rounds = 20): Promise<void> {
    const goal = this.rounds + rounds;
    await until("the server has got more writes", () => this.rounds >= goal);
  }
  [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    return this.#done;
  }
}

testWith(
  ["redis-server", LOOPBACK_ADDRESSES],
  "dynomite import follows a server with one snapshot, although it, its link and a node are killed",
  async () => {
    await using folder = new Folder();
    await using redis = await startRedis({ args: SOURCE });
    using source = await RespClient.connect(redis.port);
    await fill(source, [...samples, ["MSET", ...Array.from({ length: 3000 }, (_, i) => [`key${i}`, i]).flat()]]);
    await using cluster = await startConfiguredCluster(["r1", "r2", "r3"].map((rack) => ({ rack, tokens: [0] })));
    const stats = (index: number) =>
      statsOf({ statsUrl: `${cluster.node(index).host}:${cluster.node(index).statsPort}` });
    await using load = new Load(redis.port, changesOf);

    await using first = folder.start("import", urlOf(redis), ...stats(0), "--max-rate=20");
    await first.until("it has written a part of the snapshot", () => /"snapshotKeys":[1-9]/.test(folder.state));
    await first.stop("SIGKILL");
    await using second = folder.start("import", urlOf(redis), ...stats(1));
    await second.prints(CAUGHT_UP);
    assertMatch(second.output, /resuming after \d+ keys? of its snapshot/);
    await load.more();
    await second.stop("SIGKILL");
    await using third = folder.start("import", urlOf(redis), ...stats(0), "--verify");
    await third.prints(CAUGHT_UP);
    await load.more();
    await fill(source, [["CLIENT", "KILL", "TYPE", "replica"], ["FUNCTION", "LOAD", LIBRARY]]);
    using client = await cluster.node(1).connect();
    await third.until(
      "it has written the library",
      async () => (await client.call("FCALL", "answer", 0)).text === "42",
    );
    await cluster.node(0).crash();
    await load.more();
    await load[Symbol.asyncDispose]();
    assertEquals(await third.stop("SIGINT"), 0, third.output);
    assertMatch(third.output, /^compared [\d,]+ keys: no difference$/m);
    assert(!third.output.includes("only in the cluster"), third.output);
    await assertData(client, await dataOf(source));
    assertEquals(await infoField(source, "sync_full"), "1");
    assertEquals(folder.names, []);
  },
);

testWith(["redis-server"], "dynomite import as a replica", async (test) => {
  await using folder = new Folder();
  await using redis = await startRedis({
    password: "p@ss",
    args: [...SOURCE, "--repl-diskless-sync", "no"],
    folder: folder.path,
  });
  using source = await RespClient.connect(redis.port);
  await fill(source, [["AUTH", "p@ss"], ...samples]);
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const args = ["import", `redis://:p%40ss@127.0.0.1:${redis.port}`, ...statsOf(node)];

  await test.step("needs the password", async () => {
    assertMatch(await folder.error("import", urlOf(redis), ...statsOf(node)), /refused INFO: NOAUTH/);
  });
  await using running = folder.start(...args, "--verify");
  await test.step("copies a key that has expired in the cluster before its time was extended", async () => {
    await running.prints(CAUGHT_UP);
    await fill(client, [["DEL", "list"]]);
    await fill(source, [["RPUSH", "list", "new"], ["PEXPIREAT", "list", LATE + 5]]);
    await assertData(client, await dataOf(source));
  });
  await test.step("copies all keys again if the server has lost its changes, and deletes only its own", async () => {
    await fill(client, [["SET", "own", 1]]);
    await fill(source, [["MULTI"], ["CLIENT", "KILL", "TYPE", "replica"], ["DEL", "hash"], ["SET", "text", "changed"]]);
    await fill(source, [["CONFIG", "SET", "repl-backlog-size", "16kb"], ["SET", "filler", "x".repeat(100_000)], [
      "EXEC",
    ]]);
    await running.prints("copying all keys again");
    await running.until("it has copied the keys", async () => (await client.call("GET", "text")).text === "changed");
    assertEquals(await running.stop("SIGINT"), 0, running.output);
    assertStringIncludes(running.output, 'all equal\nonly in the cluster: 1 key\n  "own"\n');
  });
  await test.step("--verify finds a key that a client has changed, and FLUSHALL isn't passed on", async () => {
    await using verifying = folder.start(...args, "--verify");
    await verifying.prints(CAUGHT_UP);
    await fill(client, [["SADD", "set", "extra"]]);
    assertEquals(await verifying.stop("SIGINT"), 1, verifying.output);
    assertStringIncludes(verifying.output, ': 1 different\n  "set": different value\n');
    await using flushed = folder.start(...args);
    await flushed.prints(CAUGHT_UP);
    await fill(source, [["FLUSHALL"]]);
    assertEquals(await flushed.ended, 1);
    assertStringIncludes(flushed.output, "the source ran FLUSHALL, which isn't passed on");
    assertEquals((await client.call("GET", "text")).text, "changed");
  });
  await test.step("refuses a datastore of the cluster itself", async () => {
    await using own = await startRedis();
    await using proxy = await startEngineNode(own);
    assertMatch(
      await folder.error("import", urlOf(own), ...statsOf(proxy)),
      /is a node or a datastore of the cluster itself/,
    );
  });
});

for (const [method, flags] of [["PSYNC", []], ["SCAN", ["--scan"]]] as const) {
  testWith(["redis-server"], `a restarted import by ${method} repeats missed deletions, but not a flush`, async () => {
    await using folder = new Folder();
    await using redis = await startRedis({
      args: [...SOURCE, "--repl-backlog-size", "16kb", "--notify-keyspace-events", "EA"],
    });
    await using node = await startEmbeddedNode();
    using source = await RespClient.connect(redis.port);
    using client = await RespClient.connect(node.port);
    const args = ["import", urlOf(redis), ...statsOf(node), ...flags];
    const binary = Uint8Array.of(0, 10, 32, 34, 0x80, 0xff);
    const inDatabase3 = (command: Args): Args[] => [["SELECT", 3], command, ["SELECT", 0]];
    const interrupt = async (seen: Args[], missed: Args[]) => {
      await using running = folder.start(...args);
      await running.prints(CAUGHT_UP);
      // The import has finished with a change once it writes one that was made after that change had arrived.
      for (const [i, changes] of [seen, []].entries()) {
        await fill(source, [...changes, ["SET", "step", i]]);
        await running.until("it has the changes", async () => (await client.call("GET", "step")).text === `${i}`);
      }
      await running.stop("SIGKILL");
      await fill(source, [["CLIENT", "KILL", "TYPE", "replica"], ...missed, ["SET", "filler", "x".repeat(100_000)]]);
    };
    await fill(source, [...samples, ["MSET", "reused", 1, "old", 1], ...inDatabase3(["SET", binary, 1])]);
    await interrupt(
      [["DEL", "reused", "later"], ["SET", "later", 1], ["RENAME", "old", "renamed"]],
      [["DEL", "hash", "later", "renamed"], ...inDatabase3(["DEL", binary])],
    );
    await fill(client, [["MSET", "own", 1, "reused", 2]]);
    await folder.output(...args, "--once");
    await assertData(client, { ...await dataOf(source), "0 own": "string -1 1", "0 reused": "string -1 2" });

    const before = await dataOf(client);
    await interrupt([], [["FLUSHALL"]]);
    await using last = folder.start(...args, "--once");
    assertEquals(await last.ended, 1, last.output);
    assertMatch(last.output, /the deletion of \d+ keys: .* has only 1 key left, so it may have lost its data/);
    await assertData(client, before);
  });
}

testWith(["redis-server"], "dynomite import follows a replica, and waits while that has no master", async () => {
  await using folder = new Folder();
  await using master = await startRedis({ args: SOURCE });
  const replicaOf = ["--replicaof", "127.0.0.1", `${master.port}`];
  await using redis = await startRedis({ folder: folder.path, args: [...SOURCE, ...replicaOf] });
  using source = await RespClient.connect(master.port);
  using replica = await RespClient.connect(redis.port);
  await until("the replica is connected", async () => await infoField(replica, "master_link_status") === "up");
  // The master doesn't repeat the SELECT for a replica of its replica.
  await fill(source, [["SELECT", 3], ["INCR", "counter"]]);
  await until("the replica has the write", async () => await infoField(replica, "db3") !== undefined);
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await using running = folder.start("import", urlOf(redis), ...statsOf(node));
  await running.prints(CAUGHT_UP);
  await fill(replica, [["CONFIG", "SET", "masterauth", "wrong"], ["CLIENT", "KILL", "TYPE", "master"]]);
  await fill(source, [["INCR", "counter"]]);
  const ended = running.stop("SIGINT");
  await running.prints("a replica without a link to its master");
  await fill(replica, [["CONFIG", "SET", "masterauth", ""]]);
  assertEquals(await ended, 0, running.output);
  await assertData(client, { "3 counter": "string -1 2" });
});

testWith(
  ["redis-server"],
  "dynomite import needs --scan if the server refuses PSYNC, and uses notifications",
  async () => {
    await using folder = new Folder();
    await using redis = await startRedis();
    using source = await RespClient.connect(redis.port);
    await fill(source, [...samples, ["ACL", "SETUSER", "default", "-psync"]]);
    await using node = await startEmbeddedNode();
    using client = await RespClient.connect(node.port);
    const args = ["import", urlOf(redis), ...statsOf(node), "--scan"];
    assertMatch(await folder.error(...args.slice(0, -1), "--once"), /refused PSYNC: NOPERM.*; --scan/);
    assertMatch(await folder.error(...args), /notify-keyspace-events "", expected EA/);
    assertStringIncludes(await folder.output(...args, "--once"), `imported ${SAMPLE_KEYS} keys`);
    await assertData(client, await dataOf(source));

    await fill(source, [["CONFIG", "SET", "notify-keyspace-events", "EA"]]);
    // Reading a stream causes no notification.
    const changes = (round: number) => changesOf(round).filter(([name]) => name !== "XREADGROUP");
    await using running = folder.start(...args, "--verify");
    await running.prints(CAUGHT_UP);
    assertMatch(running.output, /importing with SCAN and keyspace notifications/);
    await fill(source, [["CLIENT", "KILL", "TYPE", "pubsub"], ["SET", "unannounced", 1], ["DEL", "hash"]]);
    await running.until(
      "it has copied all keys again",
      async () => (await client.call("GET", "unannounced")).text === "1",
    );
    {
      await using load = new Load(redis.port, changes);
      await load.more(60);
    }
    await fill(source, [[
      "FUNCTION",
      "LOAD",
      "#!lua name=late\nredis.register_function('late', function() return 7 end)",
    ]]);
    assertEquals(await running.stop("SIGINT"), 0, running.output);
    await assertData(client, await dataOf(source));
    assertEquals((await client.call("FCALL", "late", 0)).text, "7");

    await using flushed = folder.start(...args);
    await flushed.prints(CAUGHT_UP);
    await fill(source, [["FLUSHALL"]]);
    assertEquals(await flushed.stop("SIGINT"), 1, flushed.output);
    assertStringIncludes(flushed.output, "the source ran FLUSHALL");
  },
);

testWith(
  ["redis-server"],
  "dynomite import reads from rediss:// if both sides trust the other's certificate",
  async () => {
    await using folder = new Folder();
    await using certificates = new CertificateFolder();
    const files = certificates.write("server", await (await TestAuthority.create()).issue());
    const port = String(freePort());
    const tls = ["--tls-port", port, "--tls-cert-file", files.tlsCertFile, "--tls-key-file", files.tlsKeyFile];
    await using redis = await startRedis({ ...REDIS_7_0, args: [...SOURCE, ...tls, "--tls-auth-clients", "no"] });
    using source = await RespClient.connect(redis.port);
    await fill(source, samples);
    await using node = await startEmbeddedNode();
    using client = await RespClient.connect(node.port);
    const args = ["import", `rediss://127.0.0.1:${port}`, ...statsOf(node), "--once"];
    assertMatch(await folder.error(...args), /certificate/);
    await folder.output(...args, `--source-ca-file=${files.authorities}`);
    await assertData(client, await dataOf(source));

    await fill(source, [["CONFIG", "SET", "tls-ca-cert-file", files.authorities, "tls-auth-clients", "yes"], [
      "SET",
      "new",
      1,
    ]]);
    args.push(`--source-ca-file=${files.authorities}`);
    assertMatch(await folder.error(...args), /127\.0\.0\.1/);
    args.push(`--source-cert-file=${files.tlsCertFile}`);
    assertMatch(await folder.error(...args), /--source-key-file together/);
    await folder.output(...args, `--source-key-file=${files.tlsKeyFile}`);
    await assertData(client, await dataOf(source));
  },
);

testWith(["redis-server"], "dynomite import follows all masters of a Redis Cluster", async () => {
  await using folder = new Folder();
  await using stack = new AsyncDisposableStack();
  const masters = await Promise.all([[0, 8191], [8192, 16383]].map(async (slots, i) => {
    const busPort = freePort();
    const args = ["--cluster-enabled", "yes", "--cluster-port", `${busPort}`, "--cluster-config-file", `${i}.conf`];
    const server = stack.use(
      await startRedis({ folder: folder.path, args: [...SOURCE, ...args, "--cluster-node-timeout", "120000"] }),
    );
    const client = stack.use(await RespClient.connect(server.port));
    await fill(client, [["CLUSTER", "ADDSLOTSRANGE", ...slots], ["CLUSTER", "SET-CONFIG-EPOCH", i + 1]]);
    return { server, client, busPort };
  }));
  await fill(masters[0]!.client, [["CLUSTER", "MEET", "127.0.0.1", masters[1]!.server.port, masters[1]!.busPort]]);
  for (const { client } of masters) {
    await until(
      "the cluster is up",
      async () => (await client.call("CLUSTER", "INFO")).text.includes("cluster_state:ok"),
    );
  }
  // Each master takes the commands for its own slots.
  const write = (commands: (i: number) => Args) =>
    Promise.all(masters.map(({ client }) => client.pipeline(Array.from({ length: 50 }, (_, i) => commands(i)))));
  await write((i) => ["RPUSH", `{${i}}list`, 1, 2]);
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await using running = folder.start("import", urlOf(masters[0]!.server), ...statsOf(node), "--verify");
  await running.prints(CAUGHT_UP);
  await write((i) => ["LMOVE", `{${i}}list`, `{${i}}other`, "LEFT", "LEFT"]);
  assertEquals(await running.stop("SIGINT"), 0, running.output);
  assertMatch(running.output, /^compared 100 keys: no difference\n$/m);
  await assertData(client, { ...await dataOf(masters[0]!.client, [0]), ...await dataOf(masters[1]!.client, [0]) });
});

testWith(["redis-server"], "dynomite import goes on at the master that Sentinel names next", async () => {
  await using folder = new Folder();
  await using first = await startRedis({ args: SOURCE });
  await using second = await startRedis({
    folder: folder.path,
    args: [...SOURCE, "--replicaof", "127.0.0.1", `${first.port}`],
  });
  using master = await RespClient.connect(first.port);
  using replica = await RespClient.connect(second.port);
  await until("the replica is connected", async () => await infoField(replica, "master_link_status") === "up");
  await Deno.writeTextFile(`${folder.path}/sentinel.conf`, `sentinel monitor main 127.0.0.1 ${first.port} 2\n`);
  await using sentinel = await startOnFreePort(undefined, undefined, "+monitor", (port) => ({
    program: "redis-server",
    args: [`${folder.path}/sentinel.conf`, "--sentinel", "--port", `${port}`, "--bind", "127.0.0.1"],
    endSignal: "SIGKILL",
  }));
  using sentinelClient = await RespClient.connect(sentinel.port);
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const sentinels = `redis+sentinel://127.0.0.1:${sentinel.port}`;
  assertMatch(await folder.error("import", `${sentinels}/other`, ...statsOf(node)), /knows no master "other"/);
  await using running = folder.start("import", `${sentinels}/main`, ...statsOf(node));
  await running.prints(CAUGHT_UP);
  await fill(master, [["INCR", "counter"]]);
  await until("the replica has the write", async () => (await replica.call("GET", "counter")).text === "1");
  // The former master stays reachable. The sentinel runs both commands without another one in between.
  await fill(replica, [["REPLICAOF", "NO", "ONE"], ["INCR", "counter"]]);
  await fill(sentinelClient, [["SENTINEL", "REMOVE", "main"], [
    "SENTINEL",
    "MONITOR",
    "main",
    "127.0.0.1",
    second.port,
    2,
  ]]);
  assertEquals(await running.stop("SIGINT"), 0, running.output);
  assertStringIncludes(running.output, `${first.port} is no longer the master`);
  assertEquals((await client.call("GET", "counter")).text, "2");
});

testWith(["redis-server"], "an import isn't a replica for WAIT, FAILOVER or min-replicas-to-write", async () => {
  await using folder = new Folder();
  await using master = await startRedis({ folder: folder.path, args: SOURCE });
  await using node = await startEmbeddedNode();
  using source = await RespClient.connect(master.port);
  using client = await RespClient.connect(node.port);
  await source.call("CONFIG", "SET", "min-replicas-to-write", 1);
  assertMatch(await folder.error("import", urlOf(master), ...statsOf(node), "--once"), /min-replicas-to-write.*--scan/);
  await source.call("CONFIG", "SET", "min-replicas-to-write", 0);
  await using running = folder.start("import", urlOf(master), ...statsOf(node));
  const arrives = (value: string) =>
    running.until(`the cluster has ${value}`, async () => (await client.call("GET", "a")).text === value);
  await running.prints(CAUGHT_UP);
  await source.call("SET", "a", "first");
  await arrives("first");
  assertEquals((await source.call("WAIT", 1, 500)).text, "0");

  const args = [...SOURCE, "--dbfilename", "replica.rdb", "--replicaof", "127.0.0.1", String(master.port)];
  await using replica = await startRedis({ folder: folder.path, args });
  using next = await RespClient.connect(replica.port);
  await until("the replica follows", async () => await infoField(next, "master_link_status") === "up");
  await fill(source, [["FAILOVER"]]);
  await until("the replica is the master", async () => await infoField(next, "role") === "master");
  await next.call("SET", "a", "second");
  await arrives("second");
});

testWith(["redis-server"], "a source that shuts down doesn't wait for an import that has all its writes", async () => {
  await using folder = new Folder();
  await using master = await startRedis({ folder: folder.path, args: [...SOURCE, "--shutdown-timeout", "3600"] });
  await using node = await startEmbeddedNode();
  using source = await RespClient.connect(master.port);
  using client = await RespClient.connect(node.port);
  await using running = folder.start("import", urlOf(master), ...statsOf(node));
  await running.prints(CAUGHT_UP);
  await source.call("SET", "a", "last");
  let hasEnded = false;
  const ended = master.stop("SIGTERM").then(() => hasEnded = true);
  await running.until("the source has ended", () => hasEnded);
  await ended;
  await running.until("the cluster has the key", async () => (await client.call("GET", "a")).text === "last");
});
