/** A large value reaches its replicas in steps, before its request runs. Links take 0.5 s for one value. */
import { assert, assertEquals, assertGreater, assertLess } from "@std/assert";
import { LARGE_BYTES } from "../../core/lib/large_buffers.ts";
import { LogLane } from "../../core/net/log_link.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, show, SimCluster, type SimClusterOptions } from "../support/sim_cluster.ts";
import { nodeOf } from "../support/state_cluster.ts";

const BYTES = LARGE_BYTES + 1000;
const LINK_RATE = 2 * BYTES;
const quorum = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };

/** No two values have the same start, middle or end. */
function valueOf(tag: string): string {
  const half = "v".repeat((BYTES - 3 * tag.length) / 2);
  return tag + half + tag + half + tag;
}

class Scene {
  /** What all replication links have sent. */
  sentBytes = 0;
  readonly primary: number;
  readonly followers: number[];
  readonly #onSent = LogLane.prototype.onSent;

  private constructor(readonly cluster: SimCluster) {
    const indexes = [...cluster.nodes.keys()];
    this.primary = indexes.find((index) => this.leads(index))!;
    this.followers = indexes.filter((index) => index !== this.primary);
    const [onSent, add] = [this.#onSent, (count: number) => this.sentBytes += count];
    LogLane.prototype.onSent = function (count) {
      add(count);
      onSent.call(this, count);
    };
  }
  static async start(options: SimClusterOptions = {}, locations = racks(3)): Promise<Scene> {
    const conf = { ...quorum, ...options.conf };
    const cluster = await SimCluster.start(locations, { delayMs: 1, splitsOnceIn: 1e9, ...options, conf });
    await cluster.ready();
    await cluster.clock.run(3_000);
    return new Scene(cluster);
  }
  async [Symbol.asyncDispose](): Promise<void> {
    LogLane.prototype.onSent = this.#onSent;
    await this.cluster[Symbol.asyncDispose]();
  }

  leads(index: number): boolean {
    return nodeOf(this.cluster, index).logs.report()!.replicaSetsLed > 0;
  }
  get sentValues(): number {
    return Math.round(this.sentBytes / BYTES);
  }
  limit(index: number, bytesPerSecond: number): void {
    this.cluster.network.packets.limit(this.cluster.nodes[index]!.host.name, bytesPerSecond);
  }
  /** Runs the commands at a node, while a client of `other` counts. Returns the replies and its longest wait in ms. */
  async run(at: number, commands: readonly (readonly string[])[], other: number): Promise<[string[], number]> {
    const { cluster, cluster: { clock } } = this;
    const [client, bystander] = [await cluster.connect(at), await cluster.connect(other)];
    const counter = `count ${clock.now()}`;
    let longestMs = 0;
    client.send(commands);
    for (let count = 1; client.arrived.length < commands.length; count++) {
      const sentAt = clock.now();
      assertEquals(await bystander.call("INCR", counter), String(count));
      longestMs = Math.max(longestMs, clock.now() - sentAt);
      assertLess(count, 2_000, "the large write has no reply");
      await clock.run(10);
    }
    client.close();
    bystander.close();
    return [client.arrived.map(show), longestMs];
  }
  /** Checks the key in the datastores of these nodes. */
  async assertStored(value: string, nodes = [...this.cluster.nodes.keys()], read = ["GET", "k"]): Promise<void> {
    await this.cluster.clock.run(200);
    for (const node of nodes) assert(await this.cluster.engine(node, ...read) === value, `node ${node} differs`);
  }
}

Deno.test("small writes pass a large one on slow links, and each replica is sent it once", async () => {
  await using scene = await Scene.start({ hasDisks: true });
  const { primary, followers: [follower, third] } = scene;
  scene.limit(follower!, LINK_RATE);
  scene.limit(third!, LINK_RATE);
  for (const [tag, at] of [["aa", primary], ["bb", follower!]] as const) {
    scene.sentBytes = 0;
    const [replies, longestMs] = await scene.run(at, [["SET", "k", valueOf(tag)]], primary);
    assertEquals(replies, ["OK"]);
    assertLess(longestMs, 300);
    await scene.assertStored(valueOf(tag));
    assertEquals(scene.sentValues, 2);
  }
  assert(scene.leads(primary));
});

const SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])";
const writes: Record<string, (value: string) => [commands: string[][], read?: string[]]> = {
  "a write with an expiry": (value) => [[["SET", "k", value, "EX", "1000"]]],
  "a transaction": (value) => [[["MULTI"], ["SET", "k", value], ["INCR", "n"], ["EXEC"]]],
  "a script": (value) => [[["EVAL", SCRIPT, "1", "k", value]]],
  "a push": (value) => [[["RPUSH", "k", value]], ["LINDEX", "k", "0"]],
  "a write of two values": (value) => [[["MSET", "k", value, "l", valueOf("bb")]]],
  "a write of many fields": (value) => {
    const fields = Array.from({ length: 4 }, (_, i) => [`f${i}`, value.slice(0, BYTES / 4)]);
    return [[["HSET", "h", ...fields.flat()], ["SET", "k", value]]];
  },
};
for (const [name, write] of Object.entries(writes)) {
  Deno.test(`the entry of ${name} doesn't carry the value again`, async () => {
    await using scene = await Scene.start();
    const [commands, read] = write(valueOf("aa"));
    const client = await scene.cluster.connect(scene.followers[0]!);
    // Without a pipeline, each reply is sent before the next command arrives.
    for (const command of commands) assert(!(await client.call(...command)).startsWith("ERR"));
    client.close();
    await scene.assertStored(valueOf("aa"), undefined, read);
    assertEquals(scene.sentValues, Math.round(2 * commands.flat().join("").length / BYTES));
  });
}

Deno.test("compaction keeps a large value and its entry, even if the key is written meanwhile", async () => {
  await using scene = await Scene.start({ hasDisks: true });
  const { cluster, primary } = scene;
  for (const key of ["k", "l"]) assertEquals(await cluster.call(primary, "SET", key, valueOf("aa")), "OK");
  const segments = () => cluster.disks[primary]!.files.list("/").filter((name) => /\.\d+$/.test(name));
  await cluster.engine(primary, "BGREWRITEAOF");
  const old = segments();
  assertGreater(old.length, 0);
  assertEquals(await cluster.call(primary, "SET", "l", "short"), "OK");
  await cluster.clock.until(() => !segments().some((name) => old.includes(name)), 30_000);
  await cluster.crash(primary);
  await cluster.restart(primary);
  await scene.assertStored(valueOf("aa"));
  await scene.assertStored("short", undefined, ["GET", "l"]);
});

Deno.test("a pipeline keeps its order around large writes", async () => {
  await using scene = await Scene.start();
  const head = ["GETRANGE", "k", "0", "1"];
  const commands = [["SET", "k", "00"], ["SET", "k", valueOf("aa")], head, ["SET", "k", valueOf("bb")], head];
  assertEquals((await scene.run(scene.followers[0]!, commands, scene.primary))[0], ["OK", "OK", "aa", "OK", "bb"]);
  await scene.assertStored(valueOf("bb"));
});

Deno.test("large replies of a follower stay intact while they are sent", async () => {
  await using scene = await Scene.start();
  const { cluster, followers: [follower] } = scene;
  const tags = ["aa", "bb"];
  for (const tag of tags) assertEquals(await cluster.call(follower!, "SET", tag, valueOf(tag)), "OK");
  scene.limit(follower!, LINK_RATE);
  const clients = await Promise.all(tags.map(() => cluster.connect(follower!)));
  for (const [i, tag] of tags.entries()) clients[i]!.send([["GET", tag]]);
  await cluster.clock.until(() => clients.every(({ arrived }) => arrived.length > 0), 10_000);
  assertEquals(tags.map((tag, i) => show(clients[i]!.arrived[0]!) === valueOf(tag)), [true, true]);
  for (const client of clients) client.close();
});

const SPARSE = `aa${"\0".repeat(BYTES - 4)}aa`;
/** Three nodes in front of Redis, whose followers get large replies from the primary. The key `k` is `SPARSE`. */
async function startWithLargeKey(): Promise<Scene> {
  const scene = await Scene.start({ hasRedis: true });
  for (const offset of [0, BYTES - 2]) await scene.cluster.call(scene.primary, "SETRANGE", "k", String(offset), "aa");
  await scene.cluster.clock.run(200);
  scene.limit(scene.followers[0]!, LINK_RATE);
  scene.sentBytes = 0;
  return scene;
}

Deno.test("small replies pass a large one on its way to a follower, which is sent once", async () => {
  await using scene = await startWithLargeKey();
  const follower = scene.followers[0]!;
  const [replies, longestMs] = await scene.run(follower, [["GET", "k"], ["STRLEN", "k"]], follower);
  assertEquals([replies[0] === SPARSE, replies[1], scene.sentValues], [true, String(BYTES), 1]);
  assertLess(longestMs, 300);
});

Deno.test("a large reply whose link is replaced is read again, before the next write of its pipeline", async () => {
  await using scene = await startWithLargeKey();
  const { cluster, followers: [follower] } = scene;
  const client = await cluster.connect(follower!);
  client.send([["GET", "k"], ["SET", "k", "short"]]);
  await cluster.clock.until(() => scene.sentBytes > BYTES / 2);
  cluster.resetLinks(follower!);
  await cluster.clock.until(() => client.arrived.length === 2, 10_000);
  assertEquals([show(client.arrived[0]!) === SPARSE, show(client.arrived[1]!)], [true, "OK"]);
  client.close();
});

Deno.test("a value isn't sent again when its primary fails, and is written once", async () => {
  await using scene = await Scene.start();
  const { cluster, primary, followers } = scene;
  const client = await cluster.connect(followers[0]!);
  assertEquals([await client.call("MULTI"), await client.call("APPEND", "k", valueOf("aa"))], ["OK", "QUEUED"]);
  for (const follower of followers) cluster.cut(primary, follower);
  assertEquals(await client.call("EXEC"), `[${BYTES}]`);
  await scene.assertStored(valueOf("aa"), followers);
  assertEquals(scene.sentValues, 2);
  for (const follower of followers) cluster.heal(primary, follower);
  await cluster.ready();
  await cluster.clock.run(2_000);
  await scene.assertStored(valueOf("aa"));
  client.close();
});

const faults: Record<string, (scene: Scene, node: number) => Promise<void> | void> = {
  "loses its connections": ({ cluster }, node) => cluster.resetLinks(node),
  "restarts": async ({ cluster }, node) => {
    await cluster.crash(node);
    await cluster.restart(node);
  },
};
for (const [name, inject] of Object.entries(faults)) {
  for (const moment of ["arrives", "is held"]) {
    Deno.test(`a follower that ${name} while a value ${moment} gets it from the log`, async () => {
      await using scene = await Scene.start({ hasDisks: true });
      const { cluster, primary, followers: [follower] } = scene;
      scene.limit(follower!, LINK_RATE);
      const client = await cluster.connect(primary);
      client.send([["MULTI"], ["SET", "k", valueOf("aa")]]);
      await cluster.clock.until(() => moment === "arrives" ? scene.sentBytes > 1.5 * BYTES : client.arrived.length > 1);
      assertEquals(client.arrived.length > 1, moment !== "arrives");
      await inject(scene, follower!);
      client.send([["EXEC"]]);
      await cluster.clock.until(() => client.arrived.length === 3, 10_000);
      assertEquals(client.arrived.map(show), ["OK", "QUEUED", "[OK]"]);
      await cluster.clock.run(3_000);
      await scene.assertStored(valueOf("aa"));
      client.close();
    });
  }
}

Deno.test("a slow follower doesn't hold up a large write, and its link counts as alive", async () => {
  await using scene = await Scene.start();
  const { cluster, cluster: { clock }, primary, followers: [slow] } = scene;
  scene.limit(slow!, BYTES / 4);
  const sentAt = clock.now();
  assertEquals(await cluster.call(primary, "SET", "k", valueOf("aa")), "OK");
  assertLess(clock.now() - sentAt, 1_000);
  await clock.run(6_000);
  await scene.assertStored(valueOf("aa"));
  // A new connection would have begun the entry again.
  assertLess(scene.sentBytes, 2.6 * BYTES);
  assert(scene.leads(primary));
});

Deno.test("another datacenter's small writes pass a large value on its way to their followers", async () => {
  const locations = [...racks(1), ...racks(3, 1, "dc2")];
  await using scene = await Scene.start({}, locations);
  const { cluster, cluster: { clock } } = scene;
  const primary = [1, 2, 3].find((index) => scene.leads(index))!;
  for (const follower of [1, 2, 3]) if (follower !== primary) scene.limit(follower, LINK_RATE);
  const [client, bystander] = [await cluster.connect(0), await cluster.connect(primary)];
  client.send([["SET", "k", valueOf("aa")], ["APPEND", "k", "!"]]);
  for (let count = 1; count <= 100; count++) {
    const sentAt = clock.now();
    assertEquals(await bystander.call("INCR", "n"), String(count));
    assertLess(clock.now() - sentAt, 300);
    await clock.run(20);
  }
  await scene.assertStored(`${valueOf("aa")}!`);
  assertEquals(scene.sentValues, 3);
  client.close();
  bystander.close();
});
