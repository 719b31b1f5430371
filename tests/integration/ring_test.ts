/**
 * `dynomite ring plan --apply` with real nodes, while clients count and read. The test is the operator: it does what the
 * command prints. RING_KEYS sets the number of keys; with RING_RACKS=3, all of three racks grow and shrink.
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { freePort, ownCommand, ownEnvironment, Program, runProgram, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const KEYS = Number(Deno.env.get("RING_KEYS") ?? 5000);
const CHANGED_RACKS = Number(Deno.env.get("RING_RACKS") ?? 1);
const VALUE = "v".repeat(100);
/** Sizes of further values. */
const SIZES = [0, 1_100_000, 5_000_000, 20_000_000];
const LIBRARY = "#!lua name=counters\nredis.register_function('up', function(k) return redis.call('INCR', k[1]) end)";

interface Options {
  readonly seeds: "gossip" | "file" | "static";
  readonly hasRedis?: boolean;
  readonly lines?: readonly string[];
}
interface TestNode {
  readonly port: number;
  readonly stats: string;
  readonly servers: string;
  rack: string;
  tokens: string;
  program?: Program;
}

class Cluster extends AsyncDisposableStack {
  readonly folder = Deno.makeTempDirSync({ prefix: "dynomite_ring_" });
  /** By `dyn_listen`. */
  readonly nodes = new Map<string, TestNode>();
  /** What `--apply` has shown while it waited. */
  progress = "";
  readonly #options: Options;
  #seeds: string[] = [];

  constructor(options: Options) {
    super();
    this.#options = options;
    this.defer(() => Deno.remove(this.folder, { recursive: true }));
  }
  get first(): TestNode {
    return this.nodes.values().next().value!;
  }
  /** A node in each of these racks, with these tokens. */
  async begin(...places: (readonly [rack: string, tokens: string])[]): Promise<string[]> {
    const addresses = places.map(() => newAddress());
    this.#seeds = places.map(([rack, tokens], i) => `${addresses[i]}:${rack}:localdc:${tokens}`);
    await Deno.writeTextFile(`${this.folder}/seeds.txt`, `# all nodes\n${this.#seeds.join("\n")}\n`);
    await Promise.all(places.map(([rack, tokens], i) => this.start(addresses[i]!, rack, tokens)));
    return addresses;
  }
  async start(address: string, rack: string, tokens: string): Promise<void> {
    const known = this.nodes.get(address);
    const redis = known === undefined && this.#options.hasRedis ? this.use(await startRedis()) : undefined;
    const servers = redis ? `127.0.0.1:${redis.port}:1` : `embedded:${this.folder}/${address.split(":")[1]}.db`;
    const node = known ?? { port: freePort(), stats: newAddress(), servers, rack, tokens };
    this.nodes.set(address, Object.assign(node, { rack, tokens }));
    node.program = this.use(await Program.start(["-c", this.#writeConf(address)], this.folder));
  }
  async stop(address: string, signal: Deno.Signal = "SIGTERM"): Promise<void> {
    const node = this.nodes.get(address)!;
    node.program?.kill(signal);
    await node.program?.ended();
    delete node.program;
  }
  #writeConf(address: string): string {
    const { port, stats, servers, rack, tokens } = this.nodes.get(address)!;
    const { seeds, lines = [] } = this.#options;
    const others = this.#seeds.filter((seed) => !seed.startsWith(`${address}:`));
    const path = `${this.folder}/${port}.yml`;
    const options = [
      ...[`listen: 127.0.0.1:${port}`, `dyn_listen: ${address}`, `stats_listen: ${stats}`, `servers: [${servers}]`],
      ...[`rack: ${rack}`, `tokens: "${tokens}"`, "gos_interval: 500", `enable_gossip: ${seeds === "gossip"}`],
      ...["read_consistency: dc_quorum", "write_consistency: dc_quorum", ...lines],
      ...seeds === "file" ? ["dyn_seed_provider: file_provider", `dyn_seed_file: ${this.folder}/seeds.txt`] : [],
      ...seeds === "file" || others.length === 0 ? [] : [`dyn_seeds: ${JSON.stringify(others)}`],
    ];
    Deno.writeTextFileSync(path, `dyn_o_mite:\n${options.map((line) => `  ${line}\n`).join("")}`);
    return path;
  }

  /** Runs `ring plan --apply`, and follows its instructions. */
  async apply(...args: string[]): Promise<void> {
    const [program, ...prefix] = ownCommand;
    const file = this.#options.seeds === "file" ? ["--seeds-file", `${this.folder}/seeds.txt`] : [];
    await using child = new Deno.Command(program!, {
      args: [...prefix, "ring", "plan", ...args, "--apply", "--timeout=20000", ...file, this.first.stats],
      env: { ...ownEnvironment },
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const stderr = new Response(child.stderr).text();
    let [isApplying, address, rack] = [false, "", ""];
    for await (const line of createInterface({ input: Readable.from(child.stdout) })) {
      const [word, value = ""] = line.trim().replace(/\.$/, "").split(" ");
      isApplying ||= word === "Applying";
      if (!isApplying) continue;
      if (word === "Stop" || word === "Restart") await this.stop(value);
      if (word === "Start" || word === "Restart") [address, rack] = [value, this.nodes.get(value)?.rack ?? ""];
      else if (word === "rack:") rack = value;
      else if (word === "tokens:") await this.start(address, rack, value);
      else if (word === "add" || word === "remove") {
        this.#seeds = word === "add" ? [...this.#seeds, value] : this.#seeds.filter((seed) => seed !== value);
        for (const [address, { program }] of this.nodes) if (program) this.#writeConf(address), program.kill("SIGHUP");
      }
    }
    this.progress += await stderr;
    assertEquals((await child.status).code, 0, this.progress);
  }
  async add(rack: string): Promise<string> {
    const address = newAddress();
    await this.apply("add", "--rack", rack, "--new", address);
    return address;
  }
}

function newAddress(): string {
  return `127.0.0.1:${freePort()}`;
}

/** Fills the cluster, runs `body` while a client counts and reads, and then checks all keys. */
async function underLoad(cluster: Cluster, body: () => Promise<void>): Promise<void> {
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
async function growAndShrink(cluster: Cluster, racks: readonly string[]): Promise<void> {
  const added: string[] = [];
  for (const rack of [...racks, ...racks]) added.push(await cluster.add(rack));
  const { stdout } = await runProgram(["describe", "--timeout=20000", cluster.first.stats], ".");
  assertEquals(stdout.match(/owns +33\.33%/g)?.length, 3 * racks.length, stdout);
  added.push(newAddress());
  await cluster.apply("replace", "--node", added.shift()!, "--new", added.at(-1)!);
  for (const address of added) await cluster.apply("remove", "--node", address);
}

Deno.test("a single node grows to three, has one replaced, and shrinks again, by gossip", async () => {
  await using cluster = new Cluster({ seeds: "gossip" });
  await cluster.begin(["rack1", "0"]);
  await underLoad(cluster, () => growAndShrink(cluster, ["rack1"]));
});

testWith(["redis-server"], "a single rack of Redis servers does the same with a seeds file", async () => {
  await using cluster = new Cluster({ seeds: "file", hasRedis: true });
  await cluster.begin(["rack1", "0"]);
  await underLoad(cluster, () => growAndShrink(cluster, ["rack1"]));
  assertEquals((await Deno.readTextFile(`${cluster.folder}/seeds.txt`)).split("\n").length, 3);
});

Deno.test("three racks grow, have a node replaced, and shrink again", async () => {
  await using cluster = new Cluster({ seeds: "gossip" });
  const racks = ["rack1", "rack2", "rack3"];
  await cluster.begin(...racks.map((rack) => [rack, "0"] as const));
  await underLoad(cluster, () => growAndShrink(cluster, racks.slice(0, CHANGED_RACKS)));
  const { code, stdout } = await runProgram(["verify", "--rate=100000", cluster.first.stats], ".");
  assertEquals(code, 0, stdout);
});

Deno.test("a rack with dyn_seeds is rebalanced, and gets a second rack", async () => {
  await using cluster = new Cluster({ seeds: "static" });
  await cluster.begin(["rack1", "0"], ["rack1", "1000"]);
  await underLoad(cluster, async () => {
    await cluster.apply("rebalance", "--rack", "rack1");
    await cluster.add("rack2");
  });
  const { stdout } = await runProgram(["describe", cluster.first.stats], ".");
  assertEquals(stdout.match(/owns +50\.00%/g)?.length, 2, stdout);
});

Deno.test("describe shows a move at the speed of copy_rate, and a dead node is given up only on request", async () => {
  await using cluster = new Cluster({ seeds: "gossip", lines: ["copy_rate: 30kb"] });
  await cluster.begin(["rack1", "0"]);
  using client = await RespClient.connect(cluster.first.port);
  await client.pipeline(Array.from({ length: 3000 }, (_, i) => ["SET", `k${i}`, VALUE]));
  const address = newAddress();
  await cluster.start(address, "rack1", "2147483648");
  const describe = async () => (await fetch(`http://${cluster.first.stats}/topology`)).text();
  await until("the rate is known", async () => (await describe()).includes("bytes_per_second"), 30_000);
  const { stdout } = await runProgram(["describe", cluster.first.stats], ".");
  assert(/no tokens +copying keys: [\d,]+ of 1,\d{3}, [\d.]+ KB\/s, [\d.]+ s left/.test(stdout), stdout);
  const remove = ["ring", "plan", "remove", "--node", address, "--apply", cluster.first.stats];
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
