/**
 * Replies in RESP3, converted for a client that speaks RESP2, must be those that Redis gives in RESP2. Writes run
 * on two servers, over a connection of each protocol, and reads on one: examples of every command, then random ones.
 */
import { assertEquals, fail } from "@std/assert";
import { Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import { Access, type Request, Routing } from "../../core/pipeline/request.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { commandMetadata } from "../../protocols/redis/commands/command_metadata.ts";
import type { RedisCommand } from "../../protocols/redis/commands/command_table.ts";
import { Resp2Replies } from "../../protocols/redis/commands/resp2.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { streams } from "../../protocols/redis/oracle/generators/streams.ts";
import { RedisRunner, requestOf, transactionOf } from "../support/effects.ts";
import { effectExamples } from "../support/examples/effects.ts";
import { examples, parse } from "../support/examples/mod.ts";
import { replyExamples } from "../support/examples/replies.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { table } from "../support/redis_requests.ts";
import { type Args, RespClient, showCommand } from "../support/resp_client.ts";
import { parseReply, type RespValue, showValue } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";

const RANDOM_COMMANDS = 5000;

/** Only commands for the datastore get a reply of it. */
function canRun(args: Args): boolean {
  const { command } = requestOf(args);
  return !command.isPlaceholder && command.routing !== Routing.Local && command.routing !== Routing.Refused;
}

/** Compares the replies to a request, and returns the type of Redis' one. */
type Check = (request: Request, title: string, isRead?: boolean) => Promise<string>;

async function withServers(body: (check: Check) => Promise<void>) {
  await using first = await startRedis();
  await using second = await startRedis();
  using resp2 = await RespClient.connect(first.port, 2);
  using resp3 = await RespClient.connect(second.port, 3);
  using reader = await RespClient.connect(first.port, 3);
  const [expecting, converting, reading] = [resp2, resp3, reader].map((client) => new RedisRunner(client));
  const replies = new Resp2Replies(table);
  await body(async (request, title, isRead = request.command.access === Access.Read) => {
    const expected = await expecting!.run(request);
    const { raw, type } = await (isRead ? reading : converting)!.run(request);
    const reply = new Reply().set(raw, 0, raw.length, type === "-" ? ReplyKind.Error : ReplyKind.Value);
    const transaction = request.command.byPrimary === "transaction" ? request : undefined;
    const { bytes, start, end } = replies.convert(request.command, request.argCount, reply, transaction);
    const converted = parseReply(bytes, start, end);
    if (converted === undefined) throw new Error(`${title}: incomplete`);
    const isSame = isExact(request)
      ? showValue(converted) === showValue(expected)
      : formOf(converted) === formOf(expected);
    if (!isSame) fail(`${title}: ${showValue(converted)}, Redis: ${showValue(expected)}`);
    return expected.type;
  });
}

/** Each server has its own random numbers, order of sets, and clock. */
function isExact({ command }: Request): boolean {
  const { metadata: { tips = [] }, effect = "" } = command as RedisCommand;
  return !["transaction", "script", "store"].includes(effect) && !command.unordered &&
    !tips.some((tip) => tip.startsWith("nondeterministic"));
}
/** The types of a reply without its values. */
function formOf({ type, items }: RespValue): string {
  return items === undefined ? type : `${type}[${items.map(formOf).join(" ")}]`;
}

testWith(["redis-server"], "replies to all commands are converted to RESP2 as Redis does", async () => {
  await withServers(async (check) => {
    const answered = new Set<string>();
    const lists = { ...examples, effects: parse(effectExamples), replies: parse(replyExamples) };
    for (const [name, commands] of Object.entries(lists)) {
      if (name === "connection" || name === "databases") continue;
      for (const args of commands.filter(canRun)) {
        const request = requestOf(args);
        // Nodes never let their datastore wait: such commands are sent in a transaction.
        const answer = request.command.byPrimary === "block" ? "*" : await check(request, showCommand(args));
        if (answer !== "-") answered.add(request.command.name);
        const isRead = request.command.access === Access.Read;
        await check(transactionOf([args, ["PING"]]), `MULTI ${showCommand(args)}`, isRead);
      }
      await check(requestOf(["FLUSHALL"]), "FLUSHALL");
    }
    // They wait for a file, or concern a connection.
    for (const name of ["bgrewriteaof", "bgsave", "lastsave", "watch"]) answered.add(name);
    const missing = table.rows.filter(({ name, access, routing, isPlaceholder }) =>
      Object.hasOwn(commandMetadata, name) && isPlaceholder !== true && access !== Access.None &&
      routing !== Routing.Local && routing !== Routing.Refused && !answered.has(name)
    );
    assertEquals(missing.map(({ name }) => name), []);
  });
});

testWith(["redis-server"], "replies to random commands are converted to RESP2 as Redis does", async () => {
  await withServers(async (check) => {
    const choose = new Choose(new SeededRandom(seed));
    const data = Object.entries({ ...generators, streams }).filter(([name]) => name !== "databases");
    for (let i = 0; i < RANDOM_COMMANDS; i++) {
      const args = choose.of(data)[1](choose);
      const request = requestOf(args);
      // The data of both servers must stay equal.
      const isRandom = request.command.access === Access.Write && !isExact(request);
      if (canRun(args) && !isRandom) await check(request, `seed ${seed}, command ${i}: ${showCommand(args)}`);
    }
  });
});
