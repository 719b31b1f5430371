/**
 * `dynomite ring plan --apply` with real nodes, while clients count and read. The test is the operator: it does what the
 * command prints. RING_KEYS sets the number of keys; with RING_RACKS=3, all of three racks grow and shrink.
 */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { describeRing } from "../../conf/cli/status/describe.ts";
import { newAddress, OperatedCluster } from "../support/cluster/operated.ts";
import { runProgram, until } from "../support/program.ts";
import { testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const KEYS = Number(Deno.env.get("RING_KEYS") ?? 5000);
const CHANGED_RACKS = Number(Deno.env.get("RING_RACKS") ?? 1);
const VALUE = "v".repeat(100);
/** Sizes of further values. */
const SIZES = [0, 1_100_000, 5_000_000, 20_000_000];
const LIBRARY = "#!lua name=counters\nredis.register_function('up', function(k) return redis.call('INCR', k[1]) end)";

/** Fills the cluster, runs `body` while a client counts and reads, and then checks all keys. */
async function underLoad(cluster: OperatedCluster, body: () => Promise<void>): Promise<void> {
  using client = await RespClient.connect(cluster.first.port);
  const batches = Array.from({ length: KEYS / 1000 }, (_, i) => Array.from({ length: 1000 }, (_, j) => `k${i}:${j}`));
  for (const keys of batches) {
    assertEquals((await client.call("MSET", ...keys.flatMap((key) => [key, VALUE]))).text, "OK");
  }
  for (const size of SIZES) assertEquals((await client.call("SET", `size${size}`, new Uint8Array(size))).text, "OK");
  await client.call("FUNCTION", "LOAD", LIBRARY);
  const counters = Array.from({ length: 20 }, (_, i) => `counter${i * 7919}`);
  let [rounds, slowestMs, isDone] = [0, 0, false];
  const load = (async () => {
    for (; !isDone; await new Promise((resolve) => setTimeout(resolve, 5))) {
      const reads = batches[rounds++ % batches.length]!.slice(rounds % 50 * 20).slice(0, 20).map((key) => ["GET", key]);
      const writes = counters.map((key, i) => i % 2 === 0 ? ["INCR", key] : ["FCALL", "up", 1, key]);
      const begunAt = performance.now();
      const replies = await client.pipeline([...writes, ...reads]);
      slowestMs = Math.max(slowestMs, performance.now() - begunAt);
      assertEquals(replies.map(({ text }) => text), [...writes.map(() => `${rounds}`), ...reads.map(() => VALUE)]);
    }
  })();
  for (const result of await Promise.allSettled([load, body().finally(() => isDone = true)])) {
    if (result.status === "rejected") throw result.reason;
  }
  for (const keys of batches) {
    assertEquals(new Set((await client.call("MGET", ...keys)).items!.map(({ text }) => text)), new Set([VALUE]));
  }
  for (const size of SIZES) assertEquals((await client.call("STRLEN", `size${size}`)).text, `${size}`);
  const count = `${KEYS + counters.length + SIZES.length}`;
  await until("each key is counted once", async () => (await client.call("DBSIZE")).text === count, 30_000);
  if (Deno.env.has("RING_KEYS")) {
    console.log(`${40 * rounds} requests; the slowest 40 took ${Math.round(slowestMs)} ms\n${cluster.progress}`);
  }
}

/** The racks grow to three nodes, one node is replaced, and they shrink again. */
async function growAndShrink(cluster: OperatedCluster, racks: readonly string[]): Promise<void> {
  const added: string[] = [];
  for (const rack of [...racks, ...racks]) added.push(await cluster.addTo(rack));
  const { stdout } = await runProgram(["describe", "--timeout=20000", cluster.first.statsAddress], ".");
  assertEquals(stdout.match(/owns +33\.33%/g)?.length, 3 * racks.length, stdout);
  added.push(newAddress());
  await cluster.apply("replace", "--node", added.shift()!, "--new", added.at(-1)!);
  for (const address of added) await cluster.apply("remove", "--node", address);
}

Deno.test("a single node grows to three, has one replaced, and shrinks again, by gossip", async () => {
  await using cluster = new OperatedCluster({ seeds: "gossip" });
  await cluster.begin(["rack1", "0"]);
  await underLoad(cluster, () => growAndShrink(cluster, ["rack1"]));
});

testWith(["redis-server"], "a single rack of Redis servers does the same with a seeds file", async () => {
  await using cluster = new OperatedCluster({ seeds: "file", hasRedis: true });
  await cluster.begin(["rack1", "0"]);
  await underLoad(cluster, () => growAndShrink(cluster, ["rack1"]));
  assertEquals((await Deno.readTextFile(`${cluster.folder}/seeds.txt`)).split("\n").length, 3);
});

Deno.test("three racks grow, have a node replaced, and shrink again", async () => {
  await using cluster = new OperatedCluster({ seeds: "gossip" });
  const racks = ["rack1", "rack2", "rack3"];
  await cluster.begin(...racks.map((rack) => [rack, "0"] as const));
  await underLoad(cluster, () => growAndShrink(cluster, racks.slice(0, CHANGED_RACKS)));
  const { code, stdout } = await runProgram(["verify", "--rate=100000", cluster.first.statsAddress], ".");
  assertEquals(code, 0, stdout);
});

Deno.test("a rack with dyn_seeds is rebalanced, and gets a second rack", async () => {
  await using cluster = new OperatedCluster({ seeds: "static" });
  await cluster.begin(["rack1", "0"], ["rack1", "1000"]);
  await underLoad(cluster, async () => {
    await cluster.apply("rebalance", "--rack", "rack1");
    await cluster.addTo("rack2");
  });
  const { stdout } = await runProgram(["describe", cluster.first.statsAddress], ".");
  assertEquals(stdout.match(/owns +50\.00%/g)?.length, 2, stdout);
});

const onLinux = { ignore: Deno.build.os !== "linux" };

Deno.test("a rack with workers gets another machine, and loses it", onLinux, async () => {
  await using cluster = new OperatedCluster({ seeds: "gossip", workers: 2 });
  await cluster.begin(["rack1", "0"]);
  await underLoad(cluster, async () => {
    const added = await cluster.addTo("rack1");
    const { stdout } = await runProgram(["describe", cluster.first.statsAddress], ".");
    assertEquals(stdout.match(/owns +25\.00%/g)?.length, 4, stdout);
    await cluster.apply("remove", "--node", added);
  });
});

Deno.test("a machine of three racks changes its number of workers, and keeps its files", onLinux, async () => {
  await using cluster = new OperatedCluster({ seeds: "gossip", workers: 1 });
  const [, , last] = await cluster.begin(["rack1", "0"], ["rack2", "0"], ["rack3", "0"]);
  await underLoad(cluster, async () => {
    for (const workers of [3, 2, 1]) await cluster.apply("workers", "--node", last!, "--workers", `${workers}`);
  });
  const { code, stdout } = await runProgram(["verify", "--rate=100000", cluster.first.statsAddress], ".");
  assertEquals(code, 0, stdout);
});

Deno.test("the only machine of a cluster with gossip changes its number of workers", onLinux, async () => {
  await using cluster = new OperatedCluster({ seeds: "gossip", workers: 1 });
  const [address] = await cluster.begin(["rack1", "0"]);
  const keys = Array.from({ length: 500 }, (_, i) => `k${i * 7919}`);
  for (const [round, workers] of [2, 3, 1, undefined].entries()) {
    {
      using client = await RespClient.connect(cluster.first.port);
      const replies = await client.pipeline(keys.map((key) => ["INCR", key]));
      assertEquals(new Set(replies.map(({ text }) => text)), new Set([`${round + 1}`]));
    }
    if (workers !== undefined) await cluster.apply("workers", "--node", address!, "--workers", `${workers}`);
  }
});

Deno.test("describe shows a move at the speed of copy_rate, and a dead node is given up only on request", async () => {
  await using cluster = new OperatedCluster({ seeds: "gossip", lines: ["copy_rate: 30kb"] });
  await cluster.begin(["rack1", "0"]);
  using client = await RespClient.connect(cluster.first.port);
  await client.pipeline(Array.from({ length: 3000 }, (_, i) => ["SET", `k${i}`, VALUE]));
  const address = newAddress();
  await cluster.start(address, "rack1", "2147483648");
  const describe = async () => (await fetch(`http://${cluster.first.statsAddress}/topology`)).text();
  let moving = "";
  await until("the rate is known", async () => (moving = await describe()).includes("bytes_per_second"), 30_000);
  // The move could end before another process has started.
  const text = describeRing(JSON.parse(moving)).join("\n");
  assert(/no tokens +copying keys: [\d,]+ of 1,\d{3}, [\d.]+ KB\/s, [\d.]+ s left/.test(text), text);
  const remove = ["ring", "plan", "remove", "--node", address, "--apply", cluster.first.statsAddress];
  await until("the keys have moved", async () => !(await describe()).includes("the ring is changing"), 60_000);
  await cluster.stop(address, "SIGKILL");
  await until("it is down", async () => (await describe()).includes("DOWN"), 30_000);
  const refused = await runProgram(remove, ".");
  assertStringIncludes(refused.stdout, "WITHOUT their keys");
  assertStringIncludes(refused.stderr, "start the node again, or add --lose-keys");
  assertEquals((await runProgram([...remove, "--lose-keys"], ".")).code, 0);
  const replies = await client.pipeline(Array.from({ length: 20 }, (_, i) => ["SET", `k${i}`, "new"]));
  assertEquals(new Set(replies.map(({ text }) => text)), new Set(["OK"]));
});

Deno.test("a datacenter is added with all keys, and removed while it runs and after it was lost", async () => {
  await using cluster = new OperatedCluster({ seeds: "file" });
  await cluster.begin(["rack1", "0"], ["rack2", "0"]);
  const add = async () => {
    const address = newAddress();
    await cluster.apply("add", "--datacenter", "west", "--rack", "rack1", "--new", address);
    using client = await RespClient.connect(cluster.at(address).port);
    assertEquals((await client.call("GET", "k0:7")).text, VALUE);
    return address;
  };
  await underLoad(cluster, async () => {
    await add();
    await cluster.apply("remove", "--datacenter", "west");
    await cluster.stop(await add(), "SIGKILL");
    const plan = ["ring", "plan", "remove", "--datacenter", "west", cluster.first.statsAddress];
    await until("it is down", async () => (await runProgram(plan, ".")).stdout.includes("This may LOSE"), 30_000);
    assertStringIncludes((await runProgram([...plan, "--apply"], ".")).stderr, "add --lose-keys");
    await cluster.apply("remove", "--datacenter", "west", "--lose-keys");
  });
  assertEquals((await Deno.readTextFile(`${cluster.folder}/seeds.txt`)).includes("west"), false);
});

for (const hasRedis of [false, true]) {
  const name = `a plan is refused if the node that gets the keys has no room (${hasRedis ? "Redis" : "embedded"})`;
  testWith(hasRedis ? ["redis-server"] : [], name, async () => {
    await using cluster = new OperatedCluster({ seeds: "gossip", hasRedis });
    const [, second, third] = await cluster.begin(["rack1", "0"], ["rack1", "1000"], ["rack1", "4000000000"]);
    using client = await RespClient.connect(cluster.first.port);
    await client.pipeline(Array.from({ length: 800 }, (_, i) => ["SET", `k${i}`, "v".repeat(10_000)]));
    assertEquals((await client.call("CONFIG", "SET", "maxmemory", "5mb")).text, "OK");
    // The first node gets the keys. The command asks another one, which has to find that out.
    const remove = ["ring", "plan", "remove", "--node", third!, "--apply", cluster.at(second!).statsAddress];
    const warning = /gets at least [\d.]+ MB, and has [\d.]+ MB left below maxmemory/;
    await until("the plan warns", async () => warning.test((await runProgram(remove.toSpliced(5, 1), ".")).stdout));
    assertMatch((await runProgram(remove, ".")).stderr, warning);
  });
}
