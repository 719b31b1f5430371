/** What commands on long strings compute, and how much of a string they read and record. */
import { assert, assertEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { makeCold } from "../../../../../core/storage/embedded/file/key_state.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { SimDisk } from "../../../../support/sim_disk.ts";

const valueOf = (redis: EmbeddedRedis, key: string) => redis.engine.dataset(0).strings.get(encode(key));
const elements = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i).join(" ");

Deno.test("BITCOUNT and BITPOS agree with a loop over the bits", () => {
  using redis = new EmbeddedRedis();
  const random = new SeededRandom(1);
  for (let round = 0; round < 90; round++) {
    const bytes = new Uint8Array(1 + random.below(round < 9 ? 200_000 : 300)).fill(round % 2 * 255);
    for (let i = round % 3 || bytes.length; i > 0; i--) bytes[random.below(bytes.length)] = random.below(256);
    redis.args("SET", "k", bytes);
    const [from, last] = [random.below(bytes.length), 8 * bytes.length - 1 - random.below(bytes.length)];
    const bits = new Uint8Array(last + 1 - from).map((_, i) => bytes[from + i >> 3]! >> 7 - (from + i) % 8 & 1);
    redis.check([[`BITCOUNT k ${from} ${last} BIT`, String(bits.reduce((a, b) => a + b))]]);
    for (const bit of [0, 1]) {
      redis.check([[
        `BITPOS k ${bit} ${from} ${last} BIT`,
        String(bits.includes(bit) ? from + bits.indexOf(bit) : -1),
      ]]);
    }
  }
});

Deno.test("BITOP combines long strings of different lengths", () => {
  using redis = new EmbeddedRedis();
  const random = new SeededRandom(1);
  const sources = [9001, 20_003, 8192].map((length) => new Uint8Array(length).map(() => random.below(256)));
  sources.forEach((bytes, i) => redis.args("SET", `k${i}`, bytes));
  const operations: Record<string, (a: number, b: number, c: number) => number> = {
    AND: (a, b, c) => a & b & c,
    OR: (a, b, c) => a | b | c,
    XOR: (a, b, c) => a ^ b ^ c,
    DIFF: (a, b, c) => a & ~(b | c),
    DIFF1: (a, b, c) => ~a & (b | c),
    ANDOR: (a, b, c) => a & (b | c),
    ONE: (a, b, c) => (a ^ b ^ c) & ~(a & b & c),
  };
  for (const [name, operation] of Object.entries(operations)) {
    redis.check([[`BITOP ${name} t k0 k1 k2`, "20003"], ["TTL t", "-1"], ["EXPIRE t 9", "1"]]);
    redis.check([["COPY k0 own REPLACE", "1"], [`BITOP ${name} own own k1 k2`, "20003"]]);
    assertEquals(valueOf(redis, "own"), valueOf(redis, "t"));
    assertEquals(
      valueOf(redis, "t"),
      sources[1]!.map((b, i) => operation(sources[0]![i] ?? 0, b, sources[2]![i] ?? 0)),
    );
  }
});

Deno.test("a small change of a long string adds little to the file, and survives a restart", async () => {
  const disk = new SimDisk(new SeededRandom(1));
  const redis = new EmbeddedRedis("/data", 1, disk.files);
  for (const line of ["SETRANGE b 99999 x", "BITOP NOT t b", `PFADD p ${elements(0, 5000)}`]) redis.run(line);
  for (let i = 0; i < 1500; i++) redis.run(`PFADD sparse ${i}`);
  for (const line of ["BITFIELD b INCRBY i13 77 5 SET u8 #100005 1", "BITOP NOT t b", "PFADD q a b", "PFMERGE p q"]) {
    const before = redis.engine.file!.segments.bytes;
    redis.run(line);
    assert(redis.engine.file!.segments.bytes - before < 600, line);
  }
  const read = (redis: EmbeddedRedis) => ["b", "t", "p", "sparse"].map((key) => valueOf(redis, key));
  const expected = read(redis);
  await redis.engine.close();
  await using restarted = new EmbeddedRedis("/data", 1, disk.files);
  assertEquals(read(restarted), expected);
});

Deno.test("a command that needs a part of a long cold string leaves it in the file", async () => {
  await using redis = new EmbeddedRedis("/data", 1, new SimDisk(new SeededRandom(1)).files);
  const { keyspace } = redis.engine.dataset(0);
  redis.run("SETRANGE b 300000 abc");
  makeCold(keyspace, keyspace.find(encode("b")));
  redis.check([
    ["GETRANGE b -2 -1", "bc"],
    ["GETBIT b 2400001", "1"],
    ["BITFIELD_RO b GET u16 #150001", `[${99 * 256}]`],
    ["BITCOUNT b -3 -2", "6"],
    ["BITPOS b 1", "2400001"],
    ["SET b x IFEQ y", "nil"],
    ["INCR b", "-ERR value is not an integer or out of range"],
    ["INCRBYFLOAT b 1", "-ERR value is not a valid float"],
  ]);
  assert(keyspace.records.isCold(keyspace.find(encode("b"))));
});

Deno.test("the undo log doesn't copy a long string", () => {
  using redis = new EmbeddedRedis();
  const { undo } = redis.engine;
  redis.run("SETRANGE b 99999 x");
  const before = valueOf(redis, "b");
  const savepoint = undo.open();
  redis.check([["BITFIELD b INCRBY u8 3 1 SET u8 #100005 1", "[1 0]"], ["SET b short", "OK"]]);
  assert(undo.offset < 100);
  undo.rollBack(savepoint);
  undo.close();
  assertEquals(valueOf(redis, "b"), before);
});

Deno.test("PFCOUNT remembers its result outside the string, until that changes", () => {
  for (const size of [20, 5000]) {
    using redis = new EmbeddedRedis();
    const { undo } = redis.engine;
    const { keyspace } = redis.engine.dataset(0);
    const check = () => {
      const before = valueOf(redis, "p");
      const count = redis.run("PFCOUNT p none");
      redis.check([["PFCOUNT p", count], ["PFCOUNT p", count], ["OBJECT ENCODING p", "raw"]]);
      assertEquals(keyspace.records.memoOf(keyspace.find(encode("p"))), Number(count));
      assertEquals(valueOf(redis, "p"), before);
    };
    redis.run(`PFADD p ${elements(0, size)}`);
    redis.run(`PFADD q ${elements(9000, size)}`);
    for (const change of [["PFADD", "p", ..."abcdef"], ["PFMERGE", "p", "q"], ["BITOP", "OR", "p", "q"]]) {
      const savepoint = undo.open();
      check();
      redis.args(...change);
      check();
      undo.rollBack(savepoint);
      undo.close();
      check();
    }
    redis.run("SETRANGE p 0 x");
    redis.check([["PFCOUNT p", "-WRONGTYPE Key is not a valid HyperLogLog string value."]]);
  }
});
