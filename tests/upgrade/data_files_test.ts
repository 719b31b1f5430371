/** The data files of earlier releases, and ours in their hands. */
import { assertEquals } from "@std/assert";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { PREVIOUS_RELEASE, RELEASE_0_5, testWithRelease } from "../support/releases.ts";
import type { RespValue } from "../support/resp_value.ts";
import { until } from "../support/until.ts";

const KEYS_PER_RUN = 25;
const valueOf = (i: number) => `${i}=`.padEnd(200_000, ".");

testWithRelease(
  "56150d35",
  [],
  "both versions open the segments that the other one has written",
  async ({ program }) => {
    await using machines = new RealCluster();
    const a = machines.get("a");
    const countSegments = () => [...Deno.readDirSync(a.disk)].filter(({ name }) => /\.\d+$/.test(name)).length;
    await machines.explain(async () => {
      let count = 0;
      for (const [run, version] of [program, undefined, program, undefined].entries()) {
        await a.start("--host a.example --data node.db", version).ready();
        using client = await a.connect();
        assertEquals(Number((await client.call("LLEN", "list")).text), count);
        for (let i = 0; i < count; i++) assertEquals((await client.call("GET", `key${i}`)).text, valueOf(i));
        const segments = countSegments();
        for (const end = count + KEYS_PER_RUN; count < end; count++) {
          await client.call("SET", `key${count}`, valueOf(count));
          await client.call("RPUSH", "list", `${count}`);
        }
        await until("another segment has begun", () => countSegments() > segments);
        await a.stop(run === 2 ? "SIGKILL" : "SIGTERM");
      }
    });
  },
);

/** `%` is the size of the collection, `#` an index, and `@` an element. */
const WRITES = ["HSET h% @ #", "SADD i% #", "SADD s% @", "ZADD z% #.5 @", "RPUSH l% @", "XADD x% #-1 a @ b #"];
const LAST_WRITES = ["HPEXPIREAT h% 4000000000000 FIELDS 1 -1", "XDEL x% 1-1", "XGROUP CREATE x% g 0"];
const READS = [
  "HGETALL h%",
  "HPEXPIRETIME h% FIELDS 3 0 -1 02",
  "SORT i%",
  "SORT s% ALPHA",
  "ZRANGE z% 0 -1 WITHSCORES",
  "LRANGE l% 0 -1",
  "XRANGE x% - +",
  "XPENDING x% g",
];
const SIZES = [3, 128, 129, 512, 513];
const elementOf = (i: number) => [`${i}`, `-${i}`, `0${i}`, `${2n ** 63n - 9n + BigInt(i)}`][i % 4]!;
const forSizes = (lines: (size: number) => string[]) =>
  SIZES.flatMap((size) => lines(size).map((line) => line.replace("%", `${size}`).split(" ")));
const flatten = (reply: RespValue): string[] => reply.items?.flatMap(flatten) ?? [reply.text];

for (const commit of [RELEASE_0_5, PREVIOUS_RELEASE]) {
  testWithRelease(commit, [], `this release and ${commit} find the same collections in a file`, async (release) => {
    await using machines = new RealCluster();
    const a = machines.get("a");
    const readAfter = async (program: typeof release.program | undefined, writes: string[][] = []) => {
      await a.start(`--host a.example --data node.db${program ? "" : " --hold-upgrade"}`, program).ready();
      using client = await a.connect();
      const replies = await client.pipeline([...writes, ...forSizes(() => READS)]);
      assertEquals(replies.filter(({ type }) => type === "-"), []);
      await a.stop("SIGTERM");
      return replies.slice(writes.length).map(flatten);
    };
    await machines.explain(async () => {
      const fill = (i: number) => WRITES.map((line) => line.replace("@", elementOf(i)).replaceAll("#", `${i}`));
      const writes = forSizes((
        size,
      ) => [...Array(size).keys().flatMap(fill), ...LAST_WRITES, "XREADGROUP GROUP g c STREAMS x% >"]);
      const expected = await readAfter(release.program, writes);
      assertEquals(await readAfter(undefined), expected);
      {
        // This version writes each key again, and undoes the removal of a field.
        await using redis = new EmbeddedRedis(`${a.disk}/node.db`);
        for (const [key] of forSizes(() => [..."hiszlx"].map((type) => `${type}%`))) {
          redis.check([[`COPY ${key} copy`, "1"], [`RENAME copy ${key}`, "OK"]]);
        }
        const savepoint = redis.engine.undo.open();
        redis.check([["HDEL h3 0", "1"]]);
        redis.engine.undo.rollBack(savepoint);
        redis.engine.undo.close();
        redis.engine.commit();
      }
      assertEquals(await readAfter(undefined), expected);
      const [fields, ...others] = await readAfter(release.program);
      assertEquals([fields!.sort(), others], [expected[0]!.toSorted(), expected.slice(1)]);
    });
  });
}
