/**
 * Scripts that run on copies must reply like the datastore, and leave the same values. They loop over random commands,
 * on small and large collections. `SCRIPT_LOOPS=<count>` makes a run longer, and runs all commands at the largest
 * size beside each version.
 */
import { assertEquals, assertLess } from "@std/assert";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { LOOP, loopArguments } from "../../protocols/redis/oracle/requests.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { ELEMENTS_MAX } from "../../protocols/redis/spanning/fetched_keys.ts";
import { redisPackages } from "../support/conda_packages.ts";
import { isComparable } from "../support/random_replies.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { startRacks, untilReady } from "../support/test_node.ts";
import { type Args, RespClient, showCommand } from "../support/resp_client.ts";
import { showValue } from "../support/resp_value.ts";
import { FILLED_KEYS, filling, ScriptLoops } from "../support/script_loops.ts";
import { seed } from "../support/seed.ts";

const wanted = Deno.env.get("SCRIPT_LOOPS");
const rounds = Number(wanted ?? 30);
/** No guard can check a script that uses `_G`, so it runs on copies. */
const ON_COPIES = "local _ = _G";
const DIALECT = `local all = {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.SERVER_NAME or '',
    (pcall(function() return server.call('PING') end)), (pcall(function() return os.clock() + 1 end)),
    string.match(redis.call('INFO', 'server'), 'redis_version:%S+')}
  for _, n in ipairs{19.99, -0.1, 1.7987e18, 5e18, 2^63, 1e21, 1e-6, 1e-7, 1.2345678e-4, 12345.1234567891, 1/0} do
    redis.call('SET', 'number', n) redis.call('ZADD', 'scores', n, 'm')
    all[#all + 1] = {redis.call('GET', 'number'), redis.call('ZSCORE', 'scores', 'm')}
  end
  return all`;
const LONG_LOOPS = [
  "for i = 1, 600 do sum = sum + redis.call('LPOP', 'l') + redis.call('ZPOPMAX', 'z')[2] end",
  "for i = 1, 600 do sum = sum + redis.call('HINCRBY', 'h', i * 97, 1) + redis.call('HGET', 'h', i * 89) end",
  "for i = 1, 600 do sum = sum + redis.call('SADD', 't', redis.call('SPOP', 't')) end",
];

for (const program of ["redis-server", ...Object.keys(redisPackages)]) {
  testWith([program], `scripts on copies give the results of ${program}`, async () => {
    await using stack = new AsyncDisposableStack();
    const args = ["--enable-debug-command", "yes"];
    const servers = await Promise.all([0, 1, 2].map(async () => stack.use(await startRedis({ program, args }))));
    const nodes = (await startRacks([servers.slice(1)])).map((node) => stack.use(node));
    await untilReady(nodes);
    const [client, redis, ...owners] = await Promise.all(
      [nodes[0]!, ...servers].map(async ({ port }) => stack.use(await RespClient.connect(port))),
    ) as [RespClient, RespClient, ...RespClient[]];
    const compare = async (script: string, commands: readonly Args[] = []) => {
      const call = ["EVAL", `${ON_COPIES} ${script}`, 0, ...loopArguments(commands)];
      const [actual, expected] = (await Promise.all([client.call(...call), redis.call(...call)])).map((reply) =>
        showValue(reply)
      );
      assertEquals(actual, expected, `seed ${seed}: ${commands.map(showCommand).join("; ") || script}`);
    };
    const digestsOf = async (...clients: RespClient[]) =>
      (await Promise.all(clients.map((one) => one.call("DEBUG", "DIGEST-VALUE", ...FILLED_KEYS))))
        .flatMap(({ items }) => items!.map(({ text }, i) => `${FILLED_KEYS[i]} ${text}`))
        .filter((text) => !/ 0+$/.test(text)).sort();
    const sentBytes = async () =>
      (await Promise.all(owners.map((owner) => owner.call("INFO", "stats"))))
        .reduce((sum, { text }) => sum + Number(/total_net_output_bytes:(\d+)/.exec(text)![1]), 0);
    const fill = (size: number) =>
      Promise.all([client, redis].map(async (one) => {
        for (const command of [["FLUSHALL"], ...filling(size)]) await one.call(...command);
      }));
    const choose = new Choose(new SeededRandom(seed));

    if (wanted !== undefined || program.endsWith("8.8")) {
      const loops = new ScriptLoops(choose, 100_000, false);
      // A single rack starts its logs with its first script on copies, so these writes aren't logged.
      await fill(loops.size);
      for (const loop of LONG_LOOPS) await compare(`local sum = 0 ${loop} return sum`);
      for (let i = 0; i < rounds; i++) {
        const [commands, before] = [loops.narrow().filter(([, key]) => key !== "s"), await sentBytes()];
        await compare(LOOP, commands);
        assertLess(await sentBytes() - before, 200_000, commands.map(showCommand).join("; "));
      }
      assertEquals(await digestsOf(...owners), await digestsOf(redis));
    }
    await compare(DIALECT);
    for (const size of [10, ELEMENTS_MAX + 20, ...wanted === undefined ? [] : [100_000]]) {
      const loops = new ScriptLoops(choose, size, program.endsWith("8.8"));
      for (let i = 0; i < rounds; i++) {
        if (i % 15 === 0) await fill(size);
        const commands = loops.mixed(true).filter(isComparable);
        // Lua returns the fields of a map in any order.
        const hasMap = commands.some(([name]) => /^x(info|read)/i.test(String(name)));
        await compare(i % 5 === 0 && !hasMap ? `redis.setresp(3) ${LOOP}` : LOOP, commands);
        // The digests of the largest collections take seconds.
        if (size > 1000 && i % 15 < 14 && i < rounds - 1) continue;
        assertEquals(await digestsOf(...owners), await digestsOf(redis), commands.map(showCommand).join("; "));
      }
    }
  });
}
