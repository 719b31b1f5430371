/** Replicas repeat the writes of modules. Vector sets are the module that every Redis 8 has. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { decode } from "../../core/lib/bytes.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { runProgram, until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { type Args, RespClient } from "../support/resp_client.ts";

const add = (name: string, x: number): Args => ["VADD", "v", "VALUES", 3, x, 1, 2, name];
const inTransaction = (args: Args): Args => ["MULTI", 2, args.length, ...args, 2, "INCR", "n"];
const inScript = (args: Args): Args => ["EVAL", "return redis.call(unpack(ARGV))", 1, "v", ...args];

async function open(stack: AsyncDisposableStack, program = REFERENCE) {
  const server = stack.use(await startRedis({ program }));
  return stack.use(await TestRedisReplica.open(server));
}

testWith([REFERENCE], "a module's write is logged as the command", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await open(stack), await open(stack)];
  const writes = [add("a", 1), add("b", 2), [...add("a", 3), "CAS"], ["VSETATTR", "v", "a", "{}"], ["VREM", "v", "b"]];
  for (const form of [(args: Args) => args, inTransaction, inScript]) {
    for (const write of writes) {
      const { effects } = await primary.execute(form(write));
      assertEquals(decode(effects[0]!.bytes).split("\r\n")[2], write[0]);
      assertEquals(effects[0]!.keys, ["v"]);
      assertEquals(await follower.apply(effects), false);
      for (const read of [["VCARD", "v"], ["VEMB", "v", "a"], ["VGETATTR", "v", "a"]]) {
        assertEquals(await follower.read(...read), await primary.read(...read));
      }
    }
  }
});

testWith([REFERENCE], "a follower asks for the value of a key if its module rejects a write", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await open(stack), await open(stack)];
  await follower.execute(["VADD", "v", "VALUES", 1, 1, "of another dimension"]);
  follower.replica.follow!();
  await follower.apply((await primary.execute(inTransaction(add("a", 1)))).effects);
  assertEquals(follower.replica.takeWrongKeys!(0), [{ database: 0, key: "v" }]);
});

testWith([REFERENCE, "redis-server"], "a server without the module applies the rest of a transaction", async () => {
  await using stack = new AsyncDisposableStack();
  const [primary, follower] = [await open(stack), await open(stack, "redis-server")];
  assertEquals(await follower.apply((await primary.execute(inTransaction(add("a", 1)))).effects), false);
  assertEquals(await follower.read("GET", "n"), "$1\r\n1\r\n");
  await until("the log says so", () => follower.logger.lines.some((line) => line.includes("can't store 1 keys")));
});

testWith([REFERENCE, LOOPBACK_ADDRESSES], "verify compares the elements of vector sets, not their graphs", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = [stack.use(await startRedis(REDIS_8_8)), stack.use(await startRedis(REDIS_8_8))];
  const racks = servers.map(({ port }, i) => ({ rack: `r${i}`, tokens: [0], redisPort: port }));
  const cluster = stack.use(await startConfiguredCluster(racks, ["write_consistency: dc_quorum"]));
  for (const i of [0, 1]) {
    await until("it is ready", async () => (await cluster.node(i).fetch("/readyz")).status === 200);
  }
  const client = stack.use(await cluster.node(0).connect());
  const direct = stack.use(await RespClient.connect(servers[1]!.port));
  assertStringIncludes((await client.call("INFO", "modules")).text, "module:name=vectorset");
  await client.pipeline(Array.from({ length: 250 }, (_, i) => add(`élément ${i}`, i)));
  await until("both have them", async () => (await direct.call("VCARD", "v")).text === "250");
  const { host, statsPort } = cluster.node(0);
  const areEqual = async (...flags: string[]) =>
    (await runProgram(["verify", `${host}:${statsPort}`, ...flags], ".")).code === 0;
  assert(await areEqual());
  // This element is in the last part.
  await direct.call(...add("élément 99", -1));
  assert(!await areEqual());
  assert(await areEqual("--repair"));
});
