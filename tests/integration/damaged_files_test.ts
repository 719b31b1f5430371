/** Real nodes and files that are damaged, or behind a symbolic link. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { encode } from "../../core/lib/bytes.ts";
import { makeCold } from "../../core/storage/embedded/file/key_state.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { until } from "../support/until.ts";

const HEALTHY = "healthy: dc1 has 3 nodes and 3 copies of each key";
const KEYS = 200;
const valueOf = (i: number) => `value${i}=`.padEnd(2000, ".");

async function fill(machine: Machine): Promise<void> {
  using client = await machine.connect();
  for (let i = 0; i < KEYS; i++) assertEquals((await client.call("SET", `key${i}`, valueOf(i))).text, "OK");
}
async function countIntact(machine: Machine): Promise<number> {
  using client = await machine.connect();
  let count = 0;
  for (let i = 0; i < KEYS; i++) if ((await client.call("GET", `key${i}`)).text === valueOf(i)) count++;
  return count;
}
/** Changes a byte wherever the file has this text. Returns a function that undoes it. */
function damage(path: string, text: string): () => void {
  const found = [...new TextDecoder("latin1").decode(Deno.readFileSync(path)).matchAll(new RegExp(text, "g"))];
  assert(found.length > 0);
  const write = (letter: string) => {
    using file = Deno.openSync(path, { write: true });
    for (const { index } of found) {
      file.seekSync(index, Deno.SeekMode.Start);
      file.writeSync(encode(letter));
    }
  };
  write("?");
  return () => write(text[0]!);
}

Deno.test("members heal themselves; if all are damaged, they wait for --lose-keys", async () => {
  await using machines = new RealCluster();
  const all = [..."abc"].map((letter) => machines.get(letter));
  const [a, b, c] = all as [Machine, Machine, Machine];
  await machines.explain(async () => {
    const flags = "--data node.db --join a.example,b.example,c.example --secret a-secret-of-this-test";
    const memoryOf = (node: Machine) => ` --set data_store_maxmemory=${node === c ? 100_000 : 0}`;
    const healthy = new RegExp(`^${HEALTHY}\n- nodes differ in data_store_maxmemory: .*\n.*\n$`);
    await Promise.all(all.map((node) => node.start(`--host ${node.name} ${flags}${memoryOf(node)}`).ready()));
    await a.reports(healthy);
    await fill(a);

    await b.stop();
    damage(`${b.disk}/node.db`, "value100=");
    await b.start("--data node.db").says("moved the data files to node.db-damaged/1");
    await b.reports(healthy);

    damage(`${c.disk}/node.db`, "value");
    await c.says("moved the data files to node.db-damaged/1");
    await c.reports(healthy);
    await a.succeed("verify");
    assertEquals(await countIntact(c), KEYS);

    using client = await a.connect();
    await client.call("SET", "last", "the last write");
    await a.succeed("verify");
    await Promise.all(all.map((node) => node.stop()));
    for (const node of all) damage(`${node.disk}/node.db`, "the last write");
    await Promise.all(all.map((node) => node.start("--data node.db").says("restart with --lose-keys")));
    await Promise.all(all.map((node) => node.stop()));
    await Promise.all(all.map((node) => node.start("--data node.db --lose-keys").ready()));
    await a.reports(healthy);
    assertEquals(await countIntact(b), KEYS);
  });
});

Deno.test("a lone node follows a symbolic link, and names the damage and the way out", async () => {
  await using machines = new RealCluster();
  const a = machines.get("a");
  await machines.explain(async () => {
    Deno.mkdirSync(`${a.disk}/volume`);
    Deno.symlinkSync("volume/real.db", `${a.disk}/node.db`);
    await a.start("--host a.example --data node.db --new-cluster").ready();
    using client = await a.connect();
    const { ino } = Deno.statSync(`${a.disk}/node.db`);
    await client.call("BGREWRITEAOF");
    await until(
      "the compaction has ended",
      async () => /aof_rewrite_in_progress:0/.test((await client.call("INFO")).text),
    );
    assert(Deno.statSync(`${a.disk}/node.db`).ino !== ino);
    await fill(a);
    await a.stop();
    assertEquals([...Deno.readDirSync(a.disk)].filter(({ isFile }) => isFile), []);

    damage(`${a.disk}/node.db`, "value150=");
    assertEquals(await a.start("--data node.db").ended, 1);
    assertStringIncludes(a.output, "volume/real.db is damaged at offset");
    assertStringIncludes(a.output, "--lose-keys");
    await a.start("--data node.db --lose-keys").ready();
    assertEquals(await countIntact(a), 150);
  });
});

const CREATE = [
  "SET str% 1-VALUE",
  "RPUSH list% VALUE b",
  "SADD set% VALUE b",
  "HSET hash% a VALUE b 1",
  "ZADD zset% 1 VALUE 2 b",
  "XADD stream% 1-1 a VALUE",
];
const COMMANDS =
  `APPEND str x; SETRANGE str 1 x; SETBIT str 1 1; GETSET str x; GETDEL str; GETEX str EX 9; SET str x GET;
  RENAME str str2; RENAME list list2; COPY str str2 REPLACE; COPY set new; BITOP AND str2 str str2;
  LPUSH list x; LPOP list; LSET list 0 x; LTRIM list 0 0; LREM list 0 b; LINSERT list BEFORE b x;
  LMOVE list new LEFT LEFT; LMOVE list2 list LEFT LEFT; SORT list ALPHA STORE list2;
  SADD set x; SREM set b; SPOP set; SPOP set 2; SMOVE set new b; SMOVE set2 set b; SUNIONSTORE set2 set2 set;
  HSET hash c 1; HDEL hash b; HINCRBY hash b 1; HEXPIRE hash 9 FIELDS 1 b;
  ZADD zset 3 c; ZREM zset b; ZPOPMIN zset; ZREMRANGEBYRANK zset 0 0; ZRANGESTORE zset2 zset 0 0;
  ZUNIONSTORE zset2 2 zset2 zset; XADD stream 2-1 a b; XDEL stream 1-1; XTRIM stream MAXLEN 0; XGROUP CREATE stream g 0`
    .split(/;\s+/);

Deno.test("a command that needs an unreadable value fails, and changes nothing", async () => {
  const folder = Deno.makeTempDirSync();
  try {
    await using redis = new EmbeddedRedis(`${folder}/node.db`);
    for (const line of CREATE) {
      for (const suffix of ["", "2"]) redis.run(line.replace("%", suffix).replace("VALUE", valueOf(0)));
    }
    const { engine } = redis;
    const { keyspace, listing, index } = engine.dataset(0);
    const dump = () => [...listing.keys()].map((key) => redis.args("DUMP", key));
    const before = dump();
    for (const line of CREATE) makeCold(keyspace, index.idOf(encode(/(\w+)%/.exec(line)![1]!)));
    engine.commit();
    const [undo, { bytes }] = [damage(`${folder}/node.db`, "value"), engine.file!.segments];
    for (const line of COMMANDS) {
      assertStringIncludes(redis.run(line), "-ERR the value can't be read", line);
      assertEquals(engine.file!.segments.bytes, bytes, line);
    }
    undo();
    assertEquals(dump(), before);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});
