import { assert, assertEquals } from "@std/assert";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { Engine } from "../../../../../core/storage/embedded/engine.ts";
import { SLOW_COST } from "../../../../../core/storage/embedded/slow_reads.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { CostEstimator } from "../../../../../protocols/redis/commands/cost_estimator.ts";
import { RedisExecutor } from "../../../../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { buildRequest } from "../../../../../protocols/redis/wire/build_request.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

Deno.test("CostEstimator", async (test) => {
  const random = new SeededRandom(1);
  const engine = new Engine({ path: ":memory:", clock: new SimClock(), random, synchronous: "off", databases: 2 });
  const protocol = new RedisProtocol();
  const executor = new RedisExecutor(engine, protocol);
  const parse = (text: string) => {
    const request = buildRequest(protocol.table.unknown, ...text.split(" "));
    protocol.table.resolve(request);
    return request;
  };
  const run = (text: string) => executor.execute(parse(text), 0, new ByteWriter());
  for (let first = 0; first < 110_000; first += 1000) {
    const numbers = Array.from({ length: 1000 }, (_, i) => first + i);
    run(`SADD set ${numbers.join(" ")}`);
    run(`RPUSH list ${numbers.join(" ")}`);
    run(`ZADD zset ${numbers.map((n) => `${n} ${n}`).join(" ")}`);
  }
  for (let i = 1; i <= 35_000; i++) run(`XADD stream ${i} a b`);
  ["SADD few 1", "SETRANGE text 20000000 a", "XGROUP CREATE stream old 0", "XGROUP CREATE stream new $"].forEach(run);
  [`RPUSH long ${"x".repeat(3_000_000)}`, "SETRANGE huge 60000000 a"].forEach(run);
  ["COPY stream pending", "XREADGROUP GROUP old c STREAMS pending >"].forEach(run);

  await test.step("tells slow uses of a large key from quick ones", () => {
    for (
      const pair of [
        ["SMEMBERS set", "SMEMBERS few"],
        ["SORT_RO list LIMIT 0 1", "SORT_RO missing"],
        ["SUNIONSTORE to few set", "SINTERSTORE to few set"],
        ["SDIFF set few", "SDIFF few set"],
        ["COPY set to", "DEL set"],
        ["SRANDMEMBER few -1000000", "SRANDMEMBER few 1000000"],
        ["SSCAN set 0 COUNT 1000000", "SSCAN set 0"],
        ["LRANGE list 0 -1", "LRANGE list -10 -1"],
        ["LTRIM list 0 9", "LTRIM list 1 -1"],
        ["ZRANGE zset +inf 0 BYSCORE REV", "ZRANGE zset +inf 0 BYSCORE REV LIMIT 0 9"],
        ["ZREMRANGEBYSCORE zset -inf +inf", "ZREMRANGEBYSCORE zset -inf (50"],
        ["GEORADIUS zset -180 -85 100 km", "GEORADIUS zset 10 50 100 km"],
        ["GEORADIUS zset -180 -85 100 km COUNT 2", "GEORADIUS zset -180 -85 100 km COUNT 2 ANY"],
        ["XRANGE stream - +", "XREVRANGE stream + 34000"],
        ["ZDIFFSTORE to 2 zset few", "ZDIFF 2 few zset"],
        ["XGROUP DESTROY pending old", "XGROUP DESTROY pending new"],
        ["XGROUP DELCONSUMER pending old c", "XGROUP DELCONSUMER pending old other"],
        ["DUMP pending", "DUMP stream"],
        ["XREAD STREAMS stream 0", "XREAD STREAMS stream $"],
        ["XREADGROUP GROUP old c STREAMS stream >", "XREADGROUP GROUP new c STREAMS stream >"],
        [`KEYS *${"a".repeat(20_000)}`, "KEYS *"],
        ["BITCOUNT text", "BITCOUNT text 0 99"],
        ["SORT list BY w* LIMIT 0 3", "SORT list BY nosort LIMIT 0 3"],
        ["MGET text text text", "MGET text few missing"],
        ["LMOVE long long LEFT LEFT", "LMOVE list list LEFT LEFT"],
        ["SET huge a NX GET", "SET huge a NX"],
        ["LCS text text", "LCS text missing"],
      ]
    ) assertEquals(pair.map((text) => executor.costOf(parse(text)) > SLOW_COST), [true, false], pair.join(", "));
  });

  await test.step("allows for a key that an earlier command of the batch creates", () => {
    executor.costOf(parse("COPY set to"));
    assert(executor.costOf(parse("SORT to"), true) > SLOW_COST);
  });

  await test.step("returns a number for any arguments, and changes nothing", () => {
    const state = () => [engine.changeCount, engine.usage.hits, engine.usage.misses];
    const before = state();
    const words =
      "set list zset stream text no 0 1 2 -1 1e999 99999999 - + $ > ~ = [a count limit streams maxlen minid bylex km"
        .split(" ");
    const ofServer = new CostEstimator(protocol.table);
    for (const { name, arity } of protocol.table.rows.filter(({ cost }) => cost !== undefined)) {
      for (let i = 0; i < 300; i++) {
        const args = name.split("|");
        for (const count = arity > 0 ? arity : random.below(4) - arity; args.length < count;) {
          args.push(words[random.below(words.length)]!);
        }
        const request = parse(args.join(" "));
        assert(executor.costOf(request) >= 0 && ofServer.costOf(request) >= 0, args.join(" "));
      }
    }
    assertEquals(state(), before);
  });
  await engine.close();
});
