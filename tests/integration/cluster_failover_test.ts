/** Clusters of real processes and Redis servers: stored data, and replies to clients while nodes and servers fail. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { waitForReplicas } from "../support/cluster/redis_racks.ts";
import { CommandSource } from "../support/cluster_commands.ts";
import { contentsOf, sortedContents } from "../support/contents.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, type RealServer, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { seed } from "../support/seed.ts";
import { show } from "../support/sim_cluster.ts";

const quorum = ["read_consistency: DC_QUORUM", "write_consistency: DC_QUORUM"];
const HALF = 2 ** 31;
/** A node reconnects to a peer that is up again within 10 seconds. */
const RECONNECT_MS = 20_000;

async function call(client: RespClient, ...args: string[]): Promise<string> {
  return show(await client.call(...args));
}

/** A client that writes and reads pipelined batches until it is stopped, and records the acknowledged writes. */
class Writer {
  readonly acknowledged = new Map<string, string>();
  readonly errors: string[] = [];
  batches = 0;
  readonly #client: RespClient;
  readonly #name: string;
  #stopped = false;
  #done: Promise<void> | undefined;

  constructor(client: RespClient, name: string) {
    this.#client = client;
    this.#name = name;
  }

  start(): void {
    this.#done = this.#run();
    // `stop` throws its error. If the test fails earlier, that error counts.
    this.#done.catch(() => {});
  }
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
    this.#client.close();
  }

  async #run(): Promise<void> {
    for (let value = 0; !this.#stopped; this.batches++) {
      const commands = Array.from({ length: 32 }, () => {
        const key = `${this.#name}:${value % 300}`;
        return ["SET", key, `${key}=${value++}`];
      });
      const reads = commands.map(([, key]) => ["GET", key!]);
      const replies = (await this.#client.pipeline([...commands, ...reads])).map(show);
      for (const [i, [, key, written]] of commands.entries()) {
        if (replies[i] === "OK") this.acknowledged.set(key!, written!);
        else this.errors.push(replies[i]!);
        if (replies[i] === "OK" && replies[commands.length + i] !== written) {
          this.errors.push(`${key}: ${replies[commands.length + i]}`);
        }
      }
    }
  }
}

/** Waits for a replica to have every acknowledged write: a write is acknowledged before it has reached all replicas. */
async function waitForWrites(replica: RespClient, acknowledged: ReadonlyMap<string, string>): Promise<void> {
  const expected = [...acknowledged.values()];
  let values: string[] = [];
  await until("the replica has all acknowledged writes", async () => {
    values = (await replica.pipeline([...acknowledged.keys()].map((key) => ["GET", key]))).map(show);
    return expected.every((value, i) => value === values[i]);
  }).catch(() => assertEquals(values, expected));
}

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "node killed under load at DC_QUORUM: no errors, no lost writes, and the node is used again after a restart",
  async () => {
    await using first = await startRedis();
    await using second = await startRedis();
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: first.port },
      { rack: "r2", tokens: [0], redisPort: second.port },
      { rack: "r3", tokens: [0] },
      // On a busy machine, a write can take seconds.
    ], [...quorum, "timeout: 20000"]);
    await waitForReplicas(cluster);
    const writers = [
      new Writer(await cluster.node(0).connect(), "a"),
      new Writer(await cluster.node(2).connect(), "b"),
    ];
    for (const writer of writers) writer.start();
    const more = (count: number) => {
      const targets = writers.map(({ batches }) => batches + count);
      return until("the clients continue", () => writers.every(({ batches }, i) => batches >= targets[i]!));
    };
    await more(30);
    await cluster.node(1).crash();
    await more(60);
    using atSecond = await RespClient.connect(second.port);
    await cluster.node(1).startFromFile();
    for (const node of [0, 2]) {
      using client = await cluster.node(node).connect();
      let tries = 0;
      await until(`node ${node + 1} uses node 2 again`, async () => {
        const key = `again:${node}:${tries++}`;
        assertEquals(await call(client, "SET", key, "v"), "OK");
        return await call(atSecond, "GET", key) === "v";
      }, RECONNECT_MS);
    }
    await more(30);
    for (const writer of writers) await writer.stop();
    assertEquals(writers.flatMap(({ errors }) => errors), []);
    using atFirst = await RespClient.connect(first.port);
    using atThird = await cluster.node(2).connect();
    assertEquals(await call(atThird, "DYNO_CONFIG:CONN_CONSISTENCY", "DC_ONE"), "OK");
    for (const { acknowledged } of writers) {
      assert(acknowledged.size > 250, `only ${acknowledged.size} keys were written`);
      for (const node of [0, 1, 2]) {
        using client = await cluster.node(node).connect();
        const values = await client.pipeline([...acknowledged.keys()].map((key) => ["GET", key]));
        assertEquals(values.map(show), [...acknowledged.values()], `read at node ${node + 1}`);
      }
      for (const server of [atFirst, atThird]) {
        await waitForWrites(server, acknowledged);
      }
    }
  },
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "Redis server killed at DC_ONE: its node uses the other racks until the server is back",
  async () => {
    const first = await startRedis();
    await using second = await startRedis();
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: first.port },
      { rack: "r2", tokens: [0], redisPort: second.port },
      { rack: "r3", tokens: [0] },
    ], ["replication: leaderless"]);
    const writer = new Writer(await cluster.node(0).connect(), "a");
    writer.start();
    try {
      await until("the client writes", () => writer.batches > 20);
      await first.stop("SIGKILL");
      const { batches } = writer;
      await until("the client continues", () => writer.batches > batches + 40);
      await using again = await startRedis({ port: first.port });
      using server = await RespClient.connect(again.port);
      await until("the server is used again", async () => await call(server, "DBSIZE") !== "0", RECONNECT_MS);
      await writer.stop();
      // The restarted server is empty, so reads may return nil or the value of an earlier batch.
      const wrong = writer.errors.filter((error) => !error.endsWith(": nil") && !/^a:\d+: a:\d+=\d+$/.test(error));
      assertEquals(wrong, []);
      using other = await RespClient.connect(second.port);
      await waitForWrites(other, writer.acknowledged);
    } finally {
      await writer.stop().catch(() => {});
      await first.stop("SIGKILL");
    }
  },
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "Redis server frozen at DC_ONE: no errors, and the server is used again when it continues",
  async () => {
    await using server = await startRedis();
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: server.port },
      { rack: "r2", tokens: [0] },
    ], ["timeout: 300", "server_retry_timeout: 200", "replication: leaderless"]);
    using client = await cluster.node(0).connect();
    const seen: string[] = [];
    const round = async () => seen.push(await call(client, "SET", "k", "v"), await call(client, "GET", "k"));
    await round();
    server.kill("SIGSTOP");
    await until("the node has closed and reopened the connections to the server", async () => {
      await round();
      return (await cluster.node(0).stats()).server_ejects! >= 4;
    });
    server.kill("SIGCONT");
    using direct = await RespClient.connect(server.port);
    await until("the server is used again", async () => {
      await round();
      await call(client, "SET", "again", "v");
      return await call(direct, "GET", "again") === "v";
    });
    assertEquals(new Set(seen), new Set(["OK", "v"]));
  },
);

testWith(
  [LOOPBACK_ADDRESSES],
  "frozen node: only its requests time out, and succeed when it continues",
  async () => {
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0] },
      { rack: "r1", tokens: [HALF] },
    ], ["timeout: 600", "auto_eject_hosts: false"]);
    const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
    using client = await cluster.node(0).connect();
    await client.pipeline(keys.map((key) => ["SET", key, key]));
    using frozen = await cluster.node(1).connect();
    cluster.node(1).kill("SIGSTOP");
    const replies = (await client.pipeline(keys.map((key) => ["GET", key]))).map(show);
    cluster.node(1).kill("SIGCONT");
    const timedOut = replies.filter((reply, i) => reply !== keys[i]);
    assert(timedOut.length > 5 && timedOut.length < 35, `${timedOut.length} of ${keys.length} timed out`);
    for (const reply of timedOut) {
      assertMatch(reply, /^-ERR Peer: Peer Node did not answer within 800 ms \(127\.0\.0\.2:\d+\)$/);
    }
    assertEquals((await client.pipeline(keys.map((key) => ["GET", key]))).map(show), keys);
    assertEquals((await frozen.pipeline(keys.map((key) => ["GET", key]))).map(show), keys);
  },
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  `random commands in two datacenters: every rack stores the same data (seed ${seed})`,
  async () => {
    const random = new SeededRandom(seed);
    const rows = [["dc1", "r1"], ["dc1", "r1"], ["dc1", "r2"], ["dc1", "r2"], ["dc2", "r1"]] as const;
    await using stack = new AsyncDisposableStack();
    const servers: RealServer[] = [];
    for (let i = 0; i < rows.length; i++) servers.push(stack.use(await startRedis()));
    await using cluster = await startConfiguredCluster(
      rows.map(([datacenter, rack], i) => ({
        datacenter,
        rack,
        tokens: Array.from({ length: 2 }, () => random.below(2 ** 32)),
        redisPort: servers[i]!.port,
      })),
      ["hash_tag: '{}'", "write_consistency: DC_SAFE_QUORUM", "replication: leaderless"],
    );
    using model = new EmbeddedRedis();
    for (let round = 0; round < 6; round++) {
      for (let node = 0; node < rows.length; node++) {
        const source = new CommandSource(`c${round}x${node}`, random, model);
        const expected = Array.from({ length: 60 }, () => source.next());
        using client = await cluster.node(node).connect();
        const replies = (await client.pipeline(expected.map(({ args }) => args))).map(show);
        for (const [i, { args, description, matches }] of expected.entries()) {
          assert(matches(replies[i]!), `node ${node + 1}: ${args.join(" ")} -> ${replies[i]}, not ${description}`);
        }
      }
    }
    const wanted = sortedContents(await contentsOf((...args) => Promise.resolve(model.args(...args))));
    const rackContents = async (name: string) => {
      const stored = new Map<string, string>();
      for (const [i, [datacenter, rack]] of rows.entries()) {
        if (`${datacenter}/${rack}` !== name) continue;
        using server = await RespClient.connect(servers[i]!.port);
        for (const [key, value] of await contentsOf((...args) => call(server, ...args))) {
          assert(!stored.has(key), `${key} is on two nodes of ${name}`);
          stored.set(key, value);
        }
      }
      return sortedContents(stored);
    };
    for (const name of ["dc1/r1", "dc1/r2", "dc2/r1"]) {
      // Replication of the last writes may not have finished.
      let stored: [string, string][] = [];
      await until(`${name} has all data`, async () => {
        stored = await rackContents(name);
        return JSON.stringify(stored) === JSON.stringify(wanted);
      }).catch(() => {});
      assertEquals(stored, wanted, name);
    }
  },
);

testWith(
  [LOOPBACK_ADDRESSES, "redis-server"],
  "scripts: loaded on all nodes, routed by key, and a replica without the script counts as a missed write",
  async () => {
    await using stack = new AsyncDisposableStack();
    const servers: RealServer[] = [];
    for (let i = 0; i < 3; i++) servers.push(stack.use(await startRedis()));
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: servers[0]!.port },
      { rack: "r1", tokens: [HALF], redisPort: servers[1]!.port },
      { rack: "r2", tokens: [0], redisPort: servers[2]!.port },
    ], ["replication: leaderless", "hash_tag: '{}'"]);
    using client = await cluster.node(0).connect();
    const script = "return redis.call('INCRBY', KEYS[1], ARGV[1])";
    const sha = await call(client, "SCRIPT", "LOAD", script);
    assertMatch(sha, /^[0-9a-f]{40}$/);
    assertEquals(await call(client, "SCRIPT", "EXISTS", sha, "0".repeat(40)), "[1 0]");
    for (let i = 0; i < 20; i++) assertEquals(await call(client, "EVALSHA", sha, "1", `n${i}`, "5"), "5");
    const crossNodeError =
      "-CROSSSLOT Dynomite: Keys in the request cannot span multiple nodes; a common hash tag keeps them together (option hash_tag)";
    const replies = new Set<string>();
    for (let i = 0; i < 20; i++) {
      replies.add(await call(client, "EVAL", "return 'done'", "2", "a", `b${i}`));
      assertEquals(
        await call(client, "EVALSHA", sha, "2", `{t}${i}`, "{t}b", "1"),
        "1",
      );
    }
    assertEquals([...replies].sort(), [crossNodeError, "done"]);
    replies.clear();
    for (let i = 0; i < 20; i++) replies.add(await call(client, "EVALSHA", sha, "2", "a", `b${i}`, "0"));
    assertEquals([...replies].sort(), [crossNodeError, "0"].sort());
    using other = await RespClient.connect(servers[2]!.port);
    for (let i = 0; i < 20; i++) assertEquals(await call(other, "GET", `n${i}`), "5");
    // Without the script in the other rack, the client still gets a reply, and a missed write is counted.
    assertEquals(await call(other, "SCRIPT", "FLUSH"), "OK");
    const { missed_writes: before } = await cluster.node(0).stats();
    assertEquals(await call(client, "EVALSHA", sha, "1", "n0", "1"), "6");
    await until(
      "the missed write is counted",
      async () => (await cluster.node(0).stats()).missed_writes === before! + 1,
    );
    assertEquals(await call(client, "DYNO_CONFIG:CONN_CONSISTENCY", "DC_QUORUM"), "OK");
    assertMatch(await call(client, "EVALSHA", sha, "1", "n0", "1"), /^-NOSCRIPT /);
    // Clients fall back to EVAL, which loads the script on the replicas of the key.
    assertMatch(await call(client, "EVAL", script, "1", "n1", "1"), /^6$/);
    assertMatch(await call(client, "EVALSHA", sha, "1", "n1", "1"), /^7$/);
  },
);

testWith(
  [LOOPBACK_ADDRESSES],
  "a node that listens on all interfaces recognizes its own line in dyn_seeds",
  async () => {
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [5], dynListenHost: "0.0.0.0" },
      { rack: "r2", tokens: [5] },
      { rack: "r2", tokens: [HALF] },
    ]);
    for (let i = 0; i < 20; i++) {
      using client = await cluster.node(i % 3).connect();
      // A node that took itself for a peer would count twice.
      assertEquals(await call(client, "INCR", `n${i}`), "1");
      assertEquals(await call(client, "GET", `n${i}`), "1");
    }
    using client = await cluster.node(0).connect();
    assertEquals(await call(client, "DBSIZE"), "20");
    assertEquals((await cluster.node(0).stats()).peer_connections, 2, "the node has itself as a peer");
  },
);
