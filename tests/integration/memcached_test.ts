/**
 * A node that speaks Memcached, in front of a real memcached and with the embedded engine. Its replies to random
 * requests must be the same as those of a memcached server.
 *
 * `DIFFERENTIAL_SEQUENCES=<count>` makes a run longer. tests/support/seed.ts says how to change the seed.
 */
import { assertEquals, assertMatch, fail } from "@std/assert";
import { decode } from "../../core/lib/bytes.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { CasClient, compare, invalidRequests, RequestGenerator } from "../support/memcached_differential.ts";
import { runProgram, until } from "../support/program.ts";
import { startMemcached, testWith } from "../support/real_servers.ts";
import { seed } from "../support/seed.ts";
import { startCluster, startEmbeddedNode, startEngineNode, startRacks } from "../support/test_node.ts";

const sequences = Number(Deno.env.get("DIFFERENTIAL_SEQUENCES") ?? 4);
const STEPS = 300;

const memcached = { dataStore: "memcached" } as const;

/**
 * Starts a server without background threads, which hold references to items. Arithmetic then copies an item or not by
 * chance.
 */
function startDeterministicMemcached() {
  return startMemcached({ args: ["-o", "no_lru_crawler,no_lru_maintainer"] });
}

interface Mode {
  readonly name: string;
  /** Calls `body` with the port of a node. */
  with(body: (port: number) => Promise<void>): Promise<void>;
}

const modes: readonly Mode[] = [
  {
    name: "in front of memcached",
    async with(body) {
      await using engine = await startDeterministicMemcached();
      await using node = await startEngineNode(engine, memcached);
      await body(node.port);
    },
  },
  {
    name: "with the embedded engine",
    async with(body) {
      await using node = await startEmbeddedNode(memcached);
      await body(node.port);
    },
  },
];

for (const mode of modes) {
  testWith(
    ["memcached"],
    `a node ${mode.name} replies to invalid requests like memcached`,
    () =>
      mode.with(async (port) => {
        await using server = await startDeterministicMemcached();
        using node = await MemcachedClient.connect(port);
        using reference = await MemcachedClient.connect(server.port);
        for (const request of invalidRequests) {
          assertEquals(await node.call(request), await reference.call(request), JSON.stringify(request));
        }
      }),
  );

  testWith(
    ["memcached"],
    `a node ${mode.name} replies to random requests like memcached`,
    () =>
      mode.with(async (port) => {
        await using server = await startDeterministicMemcached();
        using node = await MemcachedClient.connect(port);
        using reference = await MemcachedClient.connect(server.port);
        console.log(`seed ${seed}, ${sequences} sequences of ${STEPS} steps`);
        const generator = new RequestGenerator(new SeededRandom(seed));
        for (let i = 0; i < sequences; i++) {
          assertEquals(await node.call("flush_all\r\n"), await reference.call("flush_all\r\n"));
          const steps = generator.make(STEPS);
          const difference = await compare(new CasClient(node), new CasClient(reference), steps);
          if (difference === undefined) continue;
          const key = difference.requests.split(" ")[1]?.trim() ?? "";
          const before = steps.slice(0, difference.step).filter((step) => step.includes(key)).slice(-12);
          const report = JSON.stringify({ ...difference, before }, null, 1).replace(/(.)\1{20,}/g, "$1...");
          fail(`seed ${seed}, sequence ${i}: ${report}`);
        }
      }),
  );

  testWith(
    ["memcached"],
    `a node ${mode.name} caps expiry times above 32 bits, which memcached would cut`,
    () =>
      mode.with(async (port) => {
        await using server = await startDeterministicMemcached();
        using node = await MemcachedClient.connect(port);
        using reference = await MemcachedClient.connect(server.port);
        const commands = ["set k 0 % 1\r\ny", "touch k % noreply", "gat % k", "ms k 1 T% q F3\r\ny", "mg k T% v"];
        const times = [2n ** 31n, -(2n ** 31n), 2n ** 32n, 2n ** 32n + 5000n, -(2n ** 32n) + 5000n, 2n ** 63n - 1n];
        for (const command of commands) {
          const replyOf = async (client: MemcachedClient, time: bigint) => {
            const reply = await client.call(
              `set k 0 0 1\r\nx\r\n${command.replace("%", String(time))}\r\nmg k t f v\r\n`,
            );
            // The time that is left until 2038 changes between the calls.
            return reply.join("").replace(/ t\d{8,}/, " tLONG");
          };
          for (const time of times) {
            const capped = time < 0n ? -1n : 2n ** 31n - 1n;
            assertEquals(await replyOf(node, time), await replyOf(reference, capped), `${command}: ${time}`);
          }
        }
        assertEquals(await node.call(`touch k ${2n ** 63n}\r\n`), ["CLIENT_ERROR invalid exptime argument\r\n"]);
      }),
  );

  testWith(
    ["memcached", "memccapable"],
    `a node ${mode.name} passes memccapable, in the text and the binary protocol`,
    () => mode.with(assertCapable),
  );
}

async function assertCapable(port: number): Promise<void> {
  const { stdout } = await new Deno.Command("memccapable", { args: ["-h", "127.0.0.1", "-p", String(port)] }).output();
  const lines = new TextDecoder().decode(stdout).trim().split("\n");
  assertEquals(lines.filter((line) => line.includes("[pass]")).length, 2 * 27, lines.join("\n"));
}

// The servers count their CAS values alike here, because all get the same writes from the start.
testWith(["memcached", "memccapable"], "three racks of memcached pass memccapable", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await Promise.all([0, 1, 2].map(async () => stack.use(await startDeterministicMemcached())));
  const nodes = await startRacks(servers.map((server) => [server]), memcached);
  for (const node of nodes) stack.use(node);
  await assertCapable(nodes[0]!.port);
});

testWith(["memccapable"], "three racks with the embedded engine pass memccapable", async () => {
  await using stack = new AsyncDisposableStack();
  const nodes = await startCluster(
    [0, 1, 2].map((rack) => ({ rack: `rack${rack}`, tokens: [0], settings: memcached })),
  );
  for (const node of nodes) stack.use(node);
  await assertCapable(nodes[0]!.port);
});

Deno.test("stats counts the commands, and the hits of the embedded engine, by memcached's names", async () => {
  await using node = await startEmbeddedNode(memcached);
  using client = await MemcachedClient.connect(node.port);
  await client.call("set a 0 0 1\r\n1\r\nadd a 0 0 1\r\n2\r\nget a b c\r\ntouch a 0\r\n");
  const [text] = await client.call("stats\r\n");
  const names = ["total_connections", "cmd_set", "cmd_get", "get_hits", "get_misses", "cmd_touch", "curr_items"];
  assertEquals(names.map((name) => Number(new RegExp(`STAT ${name} (\\d+)`).exec(text!)?.[1])), [1, 2, 3, 1, 2, 1, 1]);
  await client.call("stats reset\r\n");
  const [after] = await client.call("stats\r\n");
  assertEquals(names.map((name) => Number(new RegExp(`STAT ${name} (\\d+)`).exec(after!)?.[1])), [0, 0, 0, 0, 0, 0, 1]);
});

testWith(["memcached"], "stats has memcached's outcomes of commands, also in front of a server", async () => {
  await using reference = await startMemcached();
  await using server = await startMemcached();
  await using proxy = await startEngineNode(server, memcached);
  await using embedded = await startEmbeddedNode(memcached);
  const [expected, ...ours] = await Array.fromAsync([reference, embedded, proxy], async ({ port }) => {
    using client = await MemcachedClient.connect(port);
    await client.call("stats reset\r\n");
    await client.call("set a 0 0 1\r\n1\r\ncas a 0 0 1 987\r\n2\r\ncas b 0 0 1 987 noreply\r\n2\r\n");
    const [, cas] = /(\d+)\r/.exec((await client.call("gets a\r\n"))[0]!)!;
    await client.call(`cas a 0 0 1 ${cas}\r\n5\r\nincr a 1\r\nincr b 1\r\nma a MD\r\ntouch a 0\r\ngat 0 a b\r\n`);
    await client.call("delete a\r\nmd a\r\ndelete a\r\n");
    assertEquals((await client.call("stats settings\r\n"))[0]!.match(/^STAT \S+ ?\r/gm), null);
    return (await client.call("stats\r\n"))[0]!.match(/^STAT ((cas|delete|incr|decr|touch)_\w+|cmd_set) \d+/gm)!.sort();
  });
  assertEquals(ours, [expected, expected]);
});

testWith(
  ["memcdump"],
  "dumps list the items of all shards, and replicas store what max_item_bytes allows",
  async () => {
    await using stack = new AsyncDisposableStack();
    const nodes = await startCluster([0, 1].flatMap((rack) =>
      [0, 2 ** 31].map((token) => ({
        rack: `rack${rack}`,
        tokens: [token],
        settings: { ...memcached, maxItemBytes: 4 * 1024 ** 2 },
      }))
    ));
    for (const node of nodes) stack.use(node);
    using client = await MemcachedClient.connect(nodes[0]!.port);
    const keys = Array.from({ length: 2500 }, (_, i) => `${i}:key`).sort();
    await client.call(keys.map((key) => `set ${key} 7 2000000000 1\r\nx\r\n`).join(""));
    const dumped = await new Deno.Command("memcdump", { args: [`--servers=127.0.0.1:${nodes[1]!.port}`] }).output();
    assertEquals(decode(dumped.stdout).trim().split("\n").sort(), keys);
    const sizes = [2_000_000, 5_000_000];
    assertEquals(
      await client.call(sizes.map((size) => `set ${size} 0 0 ${size}\r\n${"x".repeat(size)}\r\n`).join("")),
      [
        "STORED\r\n",
        "SERVER_ERROR object too large for cache\r\n",
      ],
    );
    await client.send("lru_crawler metadump all\r\nquit\r\n");
    const lines = await client.readToEnd();
    assertEquals(lines.match(/^key=\d+%3Akey exp=2000000000 cas=\d+ cls=1 size=\d+ flags=7$/gm)!.length, keys.length);
    assertMatch(lines, /^key=2000000 exp=-1 .*size=2000007 .*\n(.*\n)*END\r\n$/m);
  },
);

testWith(["memcached"], "a node connects to memcached over a unix socket, and reconnects after a restart", async () => {
  const folder = await Deno.makeTempDir();
  const socketPath = `${folder}/engine.sock`;
  try {
    const engine = await startMemcached({ socketPath });
    await using node = await startEngineNode({ socketPath }, memcached);
    using client = await MemcachedClient.connect(node.port);
    assertEquals(await client.call("set a 5 0 1\r\nx\r\nget a b\r\n"), ["STORED\r\n", "VALUE a 5 1\r\nx\r\nEND\r\n"]);
    await engine.stop();
    await until(
      "the node reports the failure",
      async () => (await client.call("get a\r\n"))[0]!.startsWith("SERVER_ERROR Storage: "),
    );
    // A request with noreply doesn't get the failure either.
    assertEquals(await client.call("set a 0 0 1 noreply\r\nx\r\n"), []);
    await Deno.remove(socketPath).catch(() => {});
    await using _restarted = await startMemcached({ socketPath });
    await until("the node has reconnected", async () => (await client.call("get a\r\n"))[0] === "END\r\n");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

testWith(
  ["memcached"],
  "a node answers stats, version, quit and the binary protocol itself",
  async () => {
    await using engine = await startMemcached();
    await using node = await startEngineNode(engine, memcached);
    using client = await MemcachedClient.connect(node.port);
    assertMatch((await client.call("version\r\n"))[0]!, /^VERSION 1\.6\.\d+-dynomite-\d+\.\d+\.\d+\r\n$/);
    const [stats] = await client.call("stats\r\n");
    for (const name of ["pid", "uptime", "time", "version", "curr_connections", "cmd_read", "bytes_read"]) {
      assertMatch(stats!, new RegExp(`^STAT ${name} \\S+\r$`, "m"));
    }
    assertMatch((await client.call("stats settings\r\n"))[0]!, /^STAT maxconns \d+\r$/m);
    assertMatch((await client.call("stats dynomite\r\n"))[0]!, /^STAT datastore_up 1\r$/m);
    assertMatch((await client.call("stats conns\r\n"))[0]!, /^STAT 1:addr 127\.0\.0\.1:\d+\r$/m);
    assertEquals(await client.call("stats reset\r\nstats items\r\nstats x\r\n"), ["RESET\r\n", "END\r\n", "ERROR\r\n"]);
    assertMatch((await client.call("lru_crawler crawl all\r\n"))[0]!, /^CLIENT_ERROR lru_crawler acts on one server/);
    await client.send("get a\r\nquit\r\nget a\r\n");
    assertEquals(await client.readToEnd(), "END\r\n");
    using binary = await MemcachedClient.connect(node.port);
    await binary.send("get a\r\n\x80\0\0\x01a");
    assertEquals(
      await binary.readToEnd(),
      "END\r\nCLIENT_ERROR binary protocol request on a text protocol connection\r\n",
    );
    using browser = await MemcachedClient.connect(node.port);
    await browser.send("GET /index.html HTTP/1.1\r\n\r\n");
    assertEquals(await browser.readToEnd(), "");
  },
);

testWith(
  ["memcached"],
  "a value above max_request_bytes or above the engine's limit is refused and skipped",
  async () => {
    await using engine = await startMemcached();
    await using node = await startEngineNode(engine, { ...memcached, maxRequestBytes: 3_000_000 });
    using client = await MemcachedClient.connect(node.port);
    const tooLarge = "SERVER_ERROR object too large for cache\r\n";
    const set = (bytes: number, rest = "") => `set a 0 0 ${bytes}${rest}\r\n${"x".repeat(bytes)}\r\n`;
    // memcached's own limit is a megabyte.
    assertEquals(await client.call(set(1_100_000) + set(1)), [tooLarge, "STORED\r\n"]);
    assertEquals(await client.call(set(4_000_000) + set(4_000_000, " noreply") + set(1)), [tooLarge, "STORED\r\n"]);
    // The old value is removed, as in memcached.
    assertEquals(await client.call(set(1) + set(4_000_000) + "get a\r\n"), ["STORED\r\n", tooLarge, "END\r\n"]);
    assertEquals(await client.call(set(1) + set(1_100_000) + "get a\r\n"), ["STORED\r\n", tooLarge, "END\r\n"]);
    assertEquals(await client.call(set(900_000)), ["STORED\r\n"]);
    assertEquals((await client.call("get a\r\n"))[0]!.length, 900_000 + "VALUE a 0 900000\r\n\r\nEND\r\n".length);
  },
);

testWith(["memcached"], "a client gets its replies in order while another one sends invalid requests", async () => {
  await using engine = await startMemcached();
  await using node = await startEngineNode(engine, memcached);
  using good = await MemcachedClient.connect(node.port);
  using bad = await MemcachedClient.connect(node.port);
  const random = new SeededRandom(seed);
  const count = 20_000;
  const disturbance = (async () => {
    for (let i = 0; i < 200; i++) {
      await bad.call(Array.from({ length: 20 }, () => invalidRequests[random.below(invalidRequests.length)]).join(""));
    }
  })();
  let requests = "";
  for (let i = 0; i < count; i++) {
    requests += `set key${i} ${i} 0 1 ${i % 2 === 0 ? "noreply" : ""}\r\nx\r\nget key${i}\r\n`;
  }
  const replies = await good.call(requests);
  await disturbance;
  let index = 0;
  for (let i = 0; i < count; i++) {
    if (i % 2 === 1) assertEquals(replies[index++], "STORED\r\n");
    assertEquals(replies[index++], `VALUE key${i} ${i} 1\r\nx\r\nEND\r\n`);
  }
  assertEquals(index, replies.length);
});

Deno.test("the embedded engine keeps items in a file across restarts, and never reuses a CAS value", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const server = { kind: "embedded", path: `${folder}/node.db`, name: "embedded" } as const;
    const runAfterRestart = async (requests: string) => {
      await using node = await startEmbeddedNode({ ...memcached, server });
      using client = await MemcachedClient.connect(node.port);
      return await client.call(requests);
    };
    const [, item] = await runAfterRestart("set a 7 0 1\r\nx\r\ngets a\r\n");
    const cas = /^VALUE a 7 1 (\d+)\r\n/.exec(item!)![1]!;
    assertEquals(await runAfterRestart("gets a\r\ndelete a\r\nset a 0 0 1\r\ny\r\n"), [
      item!,
      "DELETED\r\n",
      "STORED\r\n",
    ]);
    assertEquals(await runAfterRestart(`cas a 0 0 1 ${cas}\r\nz\r\nget a\r\n`), [
      "EXISTS\r\n",
      "VALUE a 0 1\r\ny\r\nEND\r\n",
    ]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("dynomite status points out a Memcached node that has a memory limit and doesn't evict", async () => {
  for (const maxMemoryPolicy of ["noeviction", "allkeys-lru"] as const) {
    await using node = await startEmbeddedNode({ ...memcached, maxMemoryBytes: 1 << 24, maxMemoryPolicy });
    const { code, stdout } = await runProgram(["status", new URL(node.statsUrl).host], ".");
    assertEquals([code, stdout.includes("a full node refuses writes")], [0, maxMemoryPolicy === "noeviction"], stdout);
  }
});
