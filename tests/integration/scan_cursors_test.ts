/** In front of Redis servers, a scan misses no element: each server has its own order of them. */
import { assert, assertEquals } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { startEngineNode, startRacks } from "../support/test_node.ts";

const COUNT = 1000;
const names = Array.from({ length: COUNT }, (_, i) => `e${i}`);
const writes: readonly Args[] = [
  ...names.map((name) => ["SET", name, 1]),
  ["SADD", "set", ...names],
  ["HSET", "hash", ...names.flatMap((name) => [name, 1])],
  ["ZADD", "zset", ...names.flatMap((name) => [1, name])],
];

class Scan {
  cursor = "0";
  isDone = false;
  readonly found: string[] = [];

  constructor(readonly command: Args) {}

  static all(): Scan[] {
    return [["SCAN"], ["SSCAN", "set"], ["HSCAN", "hash"], ["ZSCAN", "zset"]].map((command) => new Scan(command));
  }
  /** Sends requests until it has `count` elements, each to the next client. Repeats those that fail. */
  async run(clients: readonly RespClient[], count = Infinity): Promise<void> {
    for (let turn = 0; !this.isDone && this.found.length < count; turn++) {
      assert(turn < 500, `${this.command[0]} doesn't end`);
      await until("a node answers", async () => {
        const { items } = await clients[turn % clients.length]!.call(...this.command, this.cursor, "COUNT", 70);
        if (items === undefined) return false;
        this.cursor = items[0]!.text;
        this.found.push(...items[1]!.items!.map(({ text }) => text).filter((text) => /^e\d/.test(text)));
        return true;
      });
      // The form of SCAN's cursors depends on the cluster version.
      assert(Number(this.cursor) < 2 ** (this.command[0] === "SCAN" ? 53 : 31), this.cursor);
      this.isDone = this.cursor === "0";
    }
  }
}

for (const replication of ["ordered", "leaderless"] as const satisfies Conf["replication"][]) {
  testWith(["redis-server"], `a scan continues at any node, also if its own stops: ${replication}`, async () => {
    await using stack = new AsyncDisposableStack();
    const servers = await Promise.all(Array.from({ length: 6 }, async () => stack.use(await startRedis())));
    const nodes = await startRacks([servers.slice(0, 2), servers.slice(2, 4), servers.slice(4)], { replication });
    for (const node of nodes) stack.use(node);
    const clients = await Promise.all(nodes.map(async ({ port }) => stack.use(await RespClient.connect(port))));
    const direct = await Promise.all(servers.map(async ({ port }) => stack.use(await RespClient.connect(port))));
    await until("the cluster takes writes", async () => (await clients[0]!.call("DEL", ...names)).text === "0");
    await clients[0]!.pipeline(writes);
    await until("each rack has all keys", async () => {
      const sizes = await Promise.all(direct.map(async (client) => Number((await client.call("DBSIZE")).text)));
      return sizes.reduce((sum, size) => sum + size) === 3 * (COUNT + 3);
    });
    for (const scan of Scan.all()) {
      await scan.run(clients);
      assertEquals(new Set(scan.found).size, COUNT, String(scan.command));
    }

    const scans = Scan.all();
    for (const scan of scans) await scan.run([clients[0]!], 0.7 * COUNT);
    await Promise.all(nodes.slice(0, 2).map(({ running }) => running.stop()));
    for (const scan of scans) {
      await scan.run(clients.slice(2));
      assertEquals(new Set(scan.found).size, COUNT, String(scan.command));
    }
  });
}

testWith(["redis-server"], "a scan starts again when its server has restarted", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const server = stack.use(await startRedis({ folder }));
  const node = stack.use(await startEngineNode(server));
  const client = stack.use(await RespClient.connect(node.port));
  await client.pipeline(writes);
  const scans = Scan.all();
  for (const scan of scans) await scan.run([client], COUNT / 2);
  assertEquals((await stack.use(await RespClient.connect(server.port)).call("SAVE")).text, "OK");
  await server.stop();
  stack.use(await startRedis({ folder, port: server.port }));
  for (const scan of scans) {
    await scan.run([client]);
    assertEquals(new Set(scan.found).size, COUNT, String(scan.command));
  }
});

testWith(["redis-server"], "a transaction can continue a scan", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server);
  using client = await RespClient.connect(node.port);
  await client.pipeline(writes);
  for (const scan of Scan.all()) {
    await scan.run([client], COUNT / 2);
    const replies = await client.pipeline([["MULTI"], [...scan.command, scan.cursor, "COUNT", 9 * COUNT], ["EXEC"]]);
    const [cursor, rest] = replies[2]!.items![0]!.items!;
    const found = [...scan.found, ...rest!.items!.map(({ text }) => text).filter((text) => /^e\d/.test(text))];
    assertEquals([cursor!.text, new Set(found).size], ["0", COUNT], String(scan.command));
  }
});
