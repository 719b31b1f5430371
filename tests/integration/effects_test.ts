/**
 * The effect of a write must do to a second engine what the write did to the first one. Each command runs on a Redis
 * server and its effect on another one, or on the embedded engine, and then both must have the same data and the same
 * expiry times: first the examples of each command, then random sequences (tests/support/seed.ts).
 */
import { assert, assertEquals, fail } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { type CommandMetadata, commandMetadata } from "../../protocols/redis/commands/command_metadata.ts";
import {
  EffectPair,
  effects,
  EmbeddedRunner,
  keysOf,
  RedisRunner,
  requestOf,
  transactionOf,
} from "../support/effects.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { effectExamples } from "../support/examples/effects.ts";
import { examples, parse } from "../support/examples/mod.ts";
import { Choose, withMistake } from "../../protocols/redis/oracle/generators/choose.ts";
import { type Generator, generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient, showCommand } from "../support/resp_client.ts";
import type { RespValue } from "../support/resp_value.ts";
import { table } from "../support/redis_requests.ts";
import { seed } from "../support/seed.ts";

const sequences = Number(Deno.env.get("DIFFERENTIAL_SEQUENCES") ?? 2);
const COMMANDS_PER_SEQUENCE = 300;

/**
 * Commands that this node answers or refuses, or that change the connection, have no effect. For scripts, see
 * replicated_scripts_test.ts.
 */
function canRun(args: Args): boolean {
  const request = requestOf(args);
  const { command } = request;
  return !command.isPlaceholder && command.access !== 0 && command.name !== "swapdb" && !effects.runsScript(request);
}

async function withRedisPair(protocol: 2 | 3, body: (pair: EffectPair, reset: () => Promise<void>) => Promise<void>) {
  await using primary = await startRedis();
  await using replica = await startRedis();
  using first = await RespClient.connect(primary.port, protocol);
  using second = await RespClient.connect(replica.port);
  using reader = await RespClient.connect(primary.port);
  const [runner, ...others] = [first, second, reader].map((client) => new RedisRunner(client));
  await body(new EffectPair(runner!, others[0]!, others[1]), async () => {
    await Promise.all([first.call("FLUSHALL"), second.call("FLUSHALL")]);
  });
}

/** Runs commands, and compares the keys of each after it. */
async function check(pair: EffectPair, commands: readonly Args[], title: string): Promise<void> {
  const done: string[] = [];
  for (const args of commands) {
    done.push(showCommand(args));
    const request = requestOf(args);
    let difference: string | undefined;
    try {
      await pair.run(request);
      difference = await pair.compare(keysOf(request));
    } catch (error) {
      difference = String(error);
    }
    if (difference === undefined) continue;
    fail(`${title}: ${difference}\nafter ${done.slice(-12).join("\n      ")}\nwith the effect ${pair.lastEffect}`);
  }
  assertEquals(await pair.compare(), undefined, title);
}

for (const protocol of [2, 3] as const) {
  testWith(
    ["redis-server"],
    `the effects of all example commands keep Redis copies equal, RESP${protocol}`,
    async () => {
      await withRedisPair(protocol, async (pair, reset) => {
        for (const [name, commands] of Object.entries({ ...examples, effects: parse(effectExamples) })) {
          if (name === "connection" || name === "databases") continue;
          await reset();
          await check(pair, commands.filter(canRun), name);
        }
      });
    },
  );

  testWith(["redis-server"], `the effects of random commands keep Redis copies equal, RESP${protocol}`, async () => {
    const data = Object.entries(generators).filter(([name]) => name !== "databases");
    const any: Generator = (choose) => choose.of(data)[1](choose);
    await withRedisPair(protocol, async (pair, reset) => {
      const choose = new Choose(new SeededRandom(seed));
      for (const [name, generator] of [...data, ["all", any] as const]) {
        const mixed: Generator = (choose) => (choose.onceIn(4) ? any : generator)(choose);
        for (let i = 0; i < sequences; i++) {
          await reset();
          const commands = Array.from(
            { length: COMMANDS_PER_SEQUENCE },
            () => withMistake(choose, mixed(choose), 25),
          );
          await check(pair, commands.filter(canRun), `seed ${seed}, ${name}, sequence ${i}`);
        }
      }
    });
  });

  testWith(
    ["redis-server"],
    `the effects of random transactions keep Redis copies equal, RESP${protocol}`,
    async () => {
      const data = Object.entries(generators).filter(([name]) => name !== "databases");
      await withRedisPair(protocol, async (pair, reset) => {
        const choose = new Choose(new SeededRandom(seed));
        for (let i = 0; i < sequences; i++) {
          await reset();
          for (let j = 0; j < COMMANDS_PER_SEQUENCE; j++) {
            const commands = choose.some(1, 5, () => choose.of(data)[1](choose)).filter(canRun);
            if (commands.length === 0) continue;
            await pair.run(transactionOf(commands));
            const difference = await pair.compare();
            if (difference === undefined) continue;
            fail(`seed ${seed}, sequence ${i}: ${difference}\nafter ${commands.map(showCommand).join("\n      ")}
with the effect ${pair.lastEffect}`);
          }
        }
      });
    },
  );
}

testWith(
  [REFERENCE],
  "the effects of random commands on Redis give the embedded engine the same data",
  async () => {
    await using primary = await startRedis(REDIS_8_8);
    using client = await RespClient.connect(primary.port);
    const choose = new Choose(new SeededRandom(seed));
    const data = Object.entries(generators).filter(([name]) => name !== "databases");
    for (let i = 0; i < 2 * sequences; i++) {
      await client.call("FLUSHALL");
      using replica = new EmbeddedRedis();
      replica.clock.jumpWall(Date.now() - replica.clock.wall());
      const pair = new EffectPair(new RedisRunner(client), new EmbeddedRunner(replica));
      const commands = Array.from({ length: COMMANDS_PER_SEQUENCE }, () => choose.of(data)[1](choose));
      await check(pair, commands.filter(canRun), `seed ${seed}, sequence ${i}`);
    }
  },
);

testWith(
  ["redis-server"],
  "each write of a Redis server has a rule for its effect, and the flags of the table",
  async () => {
    await using server = await startRedis({ program: "redis-server" });
    using client = await RespClient.connect(server.port);
    const writes: string[] = [];
    const visit = ({ items }: RespValue, metadata: CommandMetadata | undefined) => {
      const [name, , flags] = items!;
      const own = metadata ?? commandMetadata[name!.text]!;
      assertEquals(flags!.items!.map(({ text }) => text).sort(), [...own.flags].sort(), name!.text);
      if (own.flags.includes("write")) writes.push(name!.text);
      for (const sub of items![9]!.items!) visit(sub, own.subcommands![sub.items![0]!.text.split("|")[1]!]!);
    };
    for (const command of (await client.call("COMMAND")).items!) visit(command, undefined);
    assert(writes.length > 100);
    const withoutRule = writes.filter((name) => table.find(name)!.effect === undefined);
    assertEquals(withoutRule.sort(), ["migrate", "pfdebug", "restore-asking"], "refused by Dynomite");
  },
);
