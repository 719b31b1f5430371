/** The guard of a try on each server version: it takes back any writes, and otherwise changes nothing about a script. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { LOOP, loopArguments } from "../../protocols/redis/oracle/requests.ts";
import { hashByName } from "../../core/ring/hash/mod.ts";
import { Partitioner } from "../../core/ring/partitioner.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { guardArguments, guardOf } from "../../protocols/redis/spanning/key_guard.ts";
import { GuardFlag } from "../../protocols/redis/spanning/key_guard_runtime.ts";
import { redisPackages } from "../support/conda_packages.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { protocol, redisRequest } from "../support/redis_request.ts";
import { type Args, RespClient, showCommand } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { filling, ScriptLoops } from "../support/script_loops.ts";
import { seed } from "../support/seed.ts";

/** All keys are here, except those that begin with `far`. */
const placement = new Partitioner(hashByName.murmur, undefined, ["far", ""]);

function guarded(script: string, args: Args = [], flags: string = GuardFlag.Final): Args {
  const request = redisRequest(
    "EVAL",
    script,
    "1",
    "k",
    ...args.map((arg) => arg instanceof Uint8Array ? arg : String(arg)),
  );
  const guard = guardOf([protocol.effects.scripts.learn(request, 1)], protocol.table);
  return ["EVAL", guard, ...guardArguments([request], () => 1, [], flags, { tags: placement })];
}
const STATE: readonly Args[] = [
  ["DEBUG", "DIGEST"],
  ["DUMP", "x"],
  ...["l", "z", "s", "h"].map((key) => ["PEXPIRETIME", key]),
];
const UNDONE = /CROSSSLOT The script was undone at the key "far"/;

for (const program of ["redis-server", ...Object.keys(redisPackages)]) {
  testWith([program], `a guard undoes any commands, or runs them as they are, in ${program}`, async () => {
    await using server = await startRedis({ program, args: ["--enable-debug-command", "yes"] });
    await using other = await startRedis({ program });
    using client = await RespClient.connect(server.port);
    using plain = await RespClient.connect(other.port);
    const stateOf = async () => (await client.pipeline(STATE)).map(showValue);
    const loops = new ScriptLoops(new Choose(new SeededRandom(seed)), 150, program.endsWith("8.8"));
    for (let i = 0; i < 40; i++) {
      if (i % 10 === 0) {
        for (const one of [client, plain]) await one.pipeline([["FLUSHALL"], ...filling(loops.size)]);
      }
      const script = i % 4 === 0 ? `redis.setresp(3) ${LOOP}` : LOOP;
      const extra = ["XADD x MAXLEN ~ 99 * f v", "SPOP t 3", "SPOP t", "MOVE l 1", "COPY h h DB 1", "SELECT 1", "PING"];
      const undone = [loops.choose.of(extra).split(" "), ...loops.mixed(false), ["GET", "far"], ["DEL", "h"]];
      const before = await stateOf();
      const shown = (commands: Args[]) => `seed ${seed}: ${commands.map(showCommand).join("; ")}`;
      assertMatch((await client.call(...guarded(script, loopArguments(undone)))).text, UNDONE, shown(undone));
      assertEquals(await stateOf(), before, shown(undone));
      const kept = loops.mixed(true);
      assertEquals(
        showValue(await client.call(...guarded(script, loopArguments(kept)))),
        showValue(await plain.call("EVAL", script, 0, ...loopArguments(kept))),
        shown(kept),
      );
    }

    await client.pipeline(filling(loops.size));
    const added = ["XADD x * f 1", "XADD x MAXLEN ~ 99 * f 2", "XTRIM x MAXLEN 2", "XLEN x"];
    const { items } = await client.call(...guarded(LOOP, loopArguments(added.map((line) => line.split(" ")))));
    const ids = (await client.call("XRANGE", "x", "-", "+")).items!.map(({ items }) => items![0]!.text);
    assertEquals(items!.map(({ text }) => text), [...ids, "97", "2"]);

    const assertUndone = async (script: string, error = UNDONE, flags?: string) => {
      const before = await stateOf();
      assertMatch((await client.call(...guarded(`${script} redis.call('GET', 'far')`, [], flags))).text, error);
      assertEquals(await stateOf(), before, script);
    };
    await assertUndone("table.remove(redis.call('SPOP', 't', 3))");
    // Only in Redis 7.0 does time pass during a script.
    await assertUndone(`redis.call('PEXPIRE', 'h', 100) redis.call('HSET', 'h', 1, 2)
      while redis.REDIS_VERSION_NUM < 0x70200 and redis.call('PTTL', 'h') > 0 do end`);
    await client.call("ACL", "SETUSER", "default", "-restore");
    await assertUndone("redis.call('LPOP', 'l') redis.call('DEL', 'h')", /was undone at DEL/, "");
    await client.call("ACL", "SETUSER", "default", "+restore");

    const far = "function() redis.call('INCR', 'n') redis.call('GET', 'far') end";
    for (const call of [`pcall(${far})`, `xpcall(${far}, type)`, `coroutine.resume(coroutine.create(${far}))`]) {
      assertMatch((await client.call(...guarded(`KEYS[1] = 'far' repeat until ${call}`))).text, UNDONE);
    }
    assertEquals((await client.call("EXISTS", "n")).text, "0");
    for (
      const failing of ["\nredis.call('INCR', 'h')\nreturn 1", "\n\nreturn redis.call('INCR', 'h')", "\nerror('x')"]
    ) {
      const [actual, expected] = await client.pipeline([guarded(failing), ["EVAL", failing, 0]]);
      // Valkey names no hash.
      const isEqual = actual!.text.startsWith(
        program.startsWith("valkey") ? expected!.text.split(" script:")[0]! : expected!.text,
      );
      assert(isEqual, `${actual!.text}\n${expected!.text}`);
    }
  });
}
