import { assertEquals, assertMatch } from "@std/assert";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { Engine } from "../../../../../core/storage/embedded/mod.ts";
import { MemcachedExecutor } from "../../../../../protocols/memcached/engine/executor.ts";
import { TextWriter } from "../../../../../protocols/memcached/encode.ts";
import { MemcachedProtocol } from "../../../../../protocols/memcached/mod.ts";
import { bytesOf, textOf } from "../../../../conformance/protocol.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

const DAY_SECONDS = 24 * 60 * 60;

function setUp() {
  const clock = new SimClock();
  const engine = new Engine({ path: ":memory:", clock, random: new SeededRandom(1) });
  const protocol = new MemcachedProtocol();
  const executor = new MemcachedExecutor(engine, {
    commands: protocol.commands,
    writer: new TextWriter(new ByteWriter()),
    itemBytesMax: 1059,
  });
  const parser = protocol.createRequestParser({ maxRequestBytes: 2000 });
  /** Runs valid requests and returns the replies. */
  const run = (text: string) => {
    const bytes = bytesOf(text);
    const out = new ByteWriter();
    for (let offset = 0; offset < bytes.length;) {
      offset = parser.parse(bytes, offset, bytes.length);
      executor.execute(parser.request, 0, out);
      engine.commit();
    }
    return textOf(out.bytes, 0, out.length);
  };
  return { clock, engine, run, [Symbol.dispose]: () => engine.close() };
}

Deno.test("MemcachedExecutor expires items after a delay, at a time, or at once", () => {
  using subject = setUp();
  const { run, clock } = subject;
  const later = Math.floor(clock.wall() / 1000) + 40 * DAY_SECONDS;
  run(
    `set short 0 10 1\r\nx\r\nset long 0 ${
      30 * DAY_SECONDS
    } 1\r\nx\r\nset dated 0 ${later} 1\r\nx\r\nset lasting 0 0 1\r\nx\r\n`,
  );
  const alive = () => ["short", "long", "dated", "lasting"].filter((key) => run(`get ${key}\r\n`) !== "END\r\n");
  assertEquals(alive(), ["short", "long", "dated", "lasting"]);
  clock.advance(9_999);
  assertEquals(run("mg short t\r\n"), "HD t1\r\n");
  clock.advance(1);
  assertEquals(alive(), ["long", "dated", "lasting"]);
  clock.advance(30 * DAY_SECONDS * 1000);
  assertEquals(alive(), ["dated", "lasting"]);
  clock.advance(10 * DAY_SECONDS * 1000);
  assertEquals(alive(), ["lasting"]);
  assertEquals(run("set gone 0 -1 1\r\nx\r\nget gone\r\nadd gone 0 0 1\r\ny\r\n"), "STORED\r\nEND\r\nSTORED\r\n");
  // More than 30 days is a time since 1970, here in the past.
  assertEquals(run(`set gone 0 ${60 * DAY_SECONDS} 1\r\nx\r\nget gone\r\n`), "STORED\r\nEND\r\n");
  assertEquals(
    run("touch lasting 5\r\nmg lasting t\r\ngat 0 lasting\r\nmg lasting t\r\n"),
    "TOUCHED\r\nHD t5\r\nVALUE lasting 0 1\r\nx\r\nEND\r\nHD t-1\r\n",
  );
  assertEquals(
    run("gat -1 lasting\r\nget lasting\r\ntouch lasting 1\r\n"),
    "VALUE lasting 0 1\r\nx\r\nEND\r\nEND\r\nNOT_FOUND\r\n",
  );
});

Deno.test("MemcachedExecutor flushes at once or after a delay, and a later flush replaces a scheduled one", () => {
  using subject = setUp();
  const { run, clock } = subject;
  run("set a 0 0 1\r\nx\r\n");
  assertEquals(run("flush_all 10\r\nget a\r\n"), "OK\r\nVALUE a 0 1\r\nx\r\nEND\r\n");
  clock.advance(5_000);
  run("set b 0 0 1\r\nx\r\n");
  clock.advance(5_000);
  assertEquals(run("get a b\r\nset c 0 0 1\r\nx\r\nget c\r\n"), "END\r\nSTORED\r\nVALUE c 0 1\r\nx\r\nEND\r\n");
  assertEquals(run("flush_all 10\r\nflush_all\r\nget c\r\nset d 0 0 1\r\nx\r\n"), "OK\r\nOK\r\nEND\r\nSTORED\r\n");
  clock.advance(20_000);
  assertEquals(run("get d\r\n"), "VALUE d 0 1\r\nx\r\nEND\r\n");
});

Deno.test("MemcachedExecutor changes the CAS value with every write, and refuses a write with an old one", () => {
  using subject = setUp();
  const { run } = subject;
  const currentCas = () => /VALUE a \d+ \d+ (\d+)/.exec(run("gets a\r\n"))![1]!;
  run("set a 0 0 1\r\nx\r\n");
  const first = currentCas();
  assertEquals(run(`cas a 7 0 1 ${first}\r\ny\r\ncas a 0 0 1 ${first}\r\nz\r\n`), "STORED\r\nEXISTS\r\n");
  const casValues = new Set([first, currentCas()]);
  for (
    const write of ["append a 0 0 1\r\n1\r\n", "set a 0 0 1\r\n1\r\n", "incr a 1\r\n", "incr a 100\r\n", "md a I\r\n"]
  ) {
    run(write);
    casValues.add(currentCas());
  }
  assertEquals(casValues.size, 7);
  assertEquals(run("cas none 0 0 1 1\r\nx\r\nmd a C1\r\nma a C1\r\n"), "NOT_FOUND\r\nEX\r\nEX\r\n");
  assertEquals(run(`md a C${currentCas()}\r\n`), "HD\r\n");
});

Deno.test("MemcachedExecutor increments modulo 2^64, decrements to 0, and keeps the length of the value", () => {
  using subject = setUp();
  const { run } = subject;
  run("set n 5 0 20\r\n18446744073709551615\r\n");
  assertEquals(run("incr n 1\r\nget n\r\n"), `0\r\nVALUE n 5 20\r\n0${" ".repeat(19)}\r\nEND\r\n`);
  assertEquals(run("set n 0 0 2\r\n10\r\ndecr n 1\r\nget n\r\n"), "STORED\r\n9\r\nVALUE n 0 2\r\n9 \r\nEND\r\n");
  assertEquals(run("decr n 100\r\nincr n 123\r\nget n\r\n"), "0\r\n123\r\nVALUE n 0 3\r\n123\r\nEND\r\n");
  const refused = "CLIENT_ERROR cannot increment or decrement non-numeric value\r\n";
  for (const value of ["", "x", "-1", "1x", "18446744073709551616"]) {
    assertEquals(run(`set n 0 0 ${value.length}\r\n${value}\r\nincr n 1\r\n`), `STORED\r\n${refused}`);
  }
  assertEquals(run("incr none 1\r\n"), "NOT_FOUND\r\n");
  assertEquals(
    run("ma new N30 J7 v t k Oab\r\nma new D3 v\r\nma new MD D100 v\r\n"),
    "VA 1 t30 knew Oab\r\n7\r\nVA 2\r\n10\r\nVA 1\r\n0\r\n",
  );
  assertEquals(run("ma new T90 t D10000000000\r\nmg new t\r\n"), "HD t90\r\nHD t90\r\n");
});

Deno.test("MemcachedExecutor tells one client to replace an item that is missing, stale or about to expire", () => {
  using subject = setUp();
  const { run, clock } = subject;
  assertEquals(run("mg a v N30 t\r\nmg a v N30\r\nmg a\r\n"), "VA 0 t30 W\r\n\r\nVA 0 Z\r\n\r\nHD Z\r\n");
  assertMatch(run("ms a 1 c T60\r\nx\r\n"), /^HD c\d+\r\n$/);
  assertEquals(
    run("mg a v\r\nmd a I T30\r\nmg a v t\r\nmg a v\r\n"),
    "VA 1\r\nx\r\nHD\r\nVA 1 t30 X W\r\nx\r\nVA 1 Z X\r\nx\r\n",
  );
  const old = /c(\d+)/.exec(run("mg a c\r\n"))![1]!;
  run("md a I\r\n");
  // With flag I, a write with an old CAS value is stored, but marked as stale.
  assertEquals(run(`ms a 1 C${old}\r\ny\r\nms a 1 C${old} I\r\ny\r\nmg a v\r\n`), "EX\r\nHD\r\nVA 1 X W\r\ny\r\n");
  run("ms b 1 T60\r\nx\r\n");
  clock.advance(35_000);
  assertEquals(run("mg b R20\r\nmg b R30\r\nmg b R30\r\n"), "HD\r\nHD W\r\nHD Z\r\n");
});

Deno.test("MemcachedExecutor returns the last access before the request", () => {
  using subject = setUp();
  const { run, clock } = subject;
  run("set a 0 0 1\r\nx\r\n");
  clock.advance(90_000);
  assertEquals(run("mg a h l u\r\nmg a h l\r\nmg a h l\r\n"), "HD h0 l90\r\nHD h0 l90\r\nHD h1 l0\r\n");
  assertMatch(run("me a\r\n"), /^ME a exp=-1 la=0 cas=\d+ fetch=yes cls=0 size=2\r\n$/);
  clock.advance(5_000);
  assertEquals(run("mg a l\r\nmg a l\r\n"), "HD l5\r\nHD l0\r\n");
  assertEquals(run("me none\r\n"), "EN\r\n");
});

Deno.test("MemcachedExecutor decodes binary keys, and returns them as they were stored", () => {
  using subject = setUp();
  const { run } = subject;
  const key = btoa("a b\0");
  assertEquals(run(`ms ${key} 1 b k\r\nx\r\nmg ${key} b k v\r\n`), `HD k${key} b\r\nVA 1 k${key} b\r\nx\r\n`);
  assertEquals(run(`ms ${key} 1 b MA k\r\ny\r\nmg ${key} b k v\r\n`), `HD k${key} b\r\nVA 2 k${key} b\r\nxy\r\n`);
  assertMatch(run(`me ${key} b\r\n`), new RegExp(`^ME ${key} `));
  run("set foo 0 0 1\r\nx\r\n");
  assertEquals(
    run(`mg ${btoa("foo")} b v k\r\nmg ${btoa("bar")} b k\r\n`),
    `VA 1 kfoo\r\nx\r\nEN k${btoa("bar")} b\r\n`,
  );
});

Deno.test("MemcachedExecutor refuses flag E and values that are too large", () => {
  using subject = setUp();
  const { run } = subject;
  const unsupported = "CLIENT_ERROR the embedded engine does not support flag E\r\n";
  assertEquals(run("ms a 1 E5\r\nx\r\nmg a E5 N0\r\nmg a\r\n"), `${unsupported}${unsupported}EN\r\n`);
  const half = "x".repeat(600);
  const tooLarge = "SERVER_ERROR object too large for cache\r\n";
  assertEquals(
    run(`set a 0 0 600\r\n${half}\r\nappend a 0 0 600\r\n${half}\r\nms a 600 MP\r\n${half}\r\n`),
    `STORED\r\n${tooLarge}${tooLarge}`,
  );
  assertEquals(run("mg a s\r\nmd a x\r\nmg a s f\r\n"), "HD s600\r\nHD\r\nHD s0 f0\r\n");
  // Otherwise a cache would return the old value.
  assertEquals(run(`set a 0 0 1000\r\n${"x".repeat(1000)}\r\nget a\r\n`), `${tooLarge}END\r\n`);
});

Deno.test("MemcachedExecutor ignores a key of another type, and overwrites it", () => {
  using subject = setUp();
  const { run, engine } = subject;
  engine.dataset(0).strings.set(bytesOf("a"), bytesOf("text"));
  assertEquals(
    run("get a\r\ndelete a\r\nadd a 0 0 1\r\nx\r\nget a\r\n"),
    "END\r\nNOT_FOUND\r\nSTORED\r\nVALUE a 0 1\r\nx\r\nEND\r\n",
  );
  assertEquals(engine.dataset(0).index.size(), 1);
});

Deno.test("MemcachedExecutor evicts items at the memory limit, or refuses new ones", () => {
  using subject = setUp();
  const { run, engine } = subject;
  const set = (name: string) => run(`set ${name} 0 0 100\r\n${"x".repeat(100)}\r\n`);
  for (let i = 0; i < 100; i++) set(`old:${i}`);
  engine.settings.values.maxmemory = engine.arena.usedBytes;
  assertEquals(set("new:0"), "STORED\r\n");
  assertEquals(set("new:1"), "SERVER_ERROR out of memory storing object\r\n");
  engine.setEvictionPolicy("allkeys-lru");
  for (let i = 1; i < 50; i++) assertEquals(set(`new:${i}`), "STORED\r\n");
  assertEquals(engine.keyCount, 150 - engine.eviction.evicted);
});

Deno.test("MemcachedExecutor has the meta flags of Memcached 1.6.47", () => {
  using subject = setUp();
  const { run } = subject;
  assertEquals(run("ms a 2 MP N100 F5 s\r\nab\r\nms a 2 MA N7 s\r\ncd\r\n"), "HD s2\r\nHD s4\r\n");
  const [, cas] = /^VA 4 f5 t100 c(\d+)\r\nabcd\r\n$/.exec(run("mg a v f t c\r\n"))!;
  assertEquals(run(`mg a v C${cas}\r\nmg a v C${cas}1\r\n`), "HD\r\nVA 4\r\nabcd\r\n");
  assertEquals(run("md a x\r\nmg a s f t\r\n"), "HD\r\nHD s0 f0 t-1\r\n");
  assertEquals(run("md a x I F9 T30\r\nmg a f t\r\n"), "HD\r\nHD f9 t30 X W\r\n");
});
