/** No command has a worse complexity than in Redis: in steps, in bytes of the data file, or in bytes to replicas. */
import { assert, assertEquals } from "@std/assert";
import { Access, Routing } from "../../core/pipeline/request.ts";
import { type Argument, docsOf } from "../../protocols/redis/commands/command_docs.ts";
import { type Case, cases, isLinear } from "../support/complexity/cases.ts";
import { commandOf, findExcesses, type Form, type Subject } from "../support/complexity/check.ts";
import type * as enginePair from "../support/complexity/engine_pair.ts";
import { StepCounter } from "../support/complexity/steps.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { protocol } from "../support/redis_request.ts";
import { RespClient } from "../support/resp_client.ts";
import type { RespValue } from "../support/resp_value.ts";
import { SimClock } from "../support/sim_clock.ts";

const pattern = new RegExp(Deno.env.get("CASES") ?? "");
const chosen = cases.filter(({ text }) => pattern.test(text));

const withoutCase: Readonly<Record<string, string>> = {
  watch: "it belongs to a connection, and reads no value",
  "object|freq": "it needs another eviction policy than OBJECT IDLETIME, which reads the same field",
};
const keyRoutings: readonly Routing[] = [Routing.Owner, Routing.SameOwner, Routing.Split];
const names = [...protocol.table.byName.values()]
  .filter(({ name, routing, isOfModule }) => keyRoutings.includes(routing) && !isOfModule && !(name in withoutCase))
  .map(({ name }) => name);
const casesByName = Map.groupBy(cases, (tested) => commandOf(tested).name);

function missingOptions(name: string, options: readonly string[]): string[] {
  const used = new Set(casesByName.get(name)?.flatMap(({ words }) => words));
  return options.filter((option) => !used.has(option.toUpperCase())).map((option) => `${name} ${option}`);
}
function assertNone(excesses: readonly string[]): void {
  assert(excesses.length === 0, `these grow faster than in Redis:\n${excesses.join("\n")}`);
}

Deno.test("every command with keys has a case, and so has each of its options", () => {
  const optionsOf = (args: readonly Argument[]): string[] =>
    args.flatMap((arg) => [...arg.token === undefined ? [] : [arg.token], ...optionsOf(arg.arguments)]);
  assertEquals(names.filter((name) => !casesByName.has(name)), []);
  assertEquals(names.flatMap((name) => missingOptions(name, optionsOf(docsOf(name)?.arguments ?? []))), []);
});

testWith([REFERENCE], "every option that Redis documents for these commands has a case", async () => {
  await using server = await startRedis(REDIS_8_8);
  using client = await RespClient.connect(server.port);
  const optionsOf = ({ items = [] }: RespValue): string[] =>
    items.flatMap((item, i) => i % 2 === 1 && items[i - 1]!.text === "token" ? [item.text] : optionsOf(item));
  const docs = await client.pipeline(names.map((name) => ["COMMAND", "DOCS", name]));
  assertEquals(names.flatMap((name, i) => missingOptions(name, optionsOf(docs[i]!))), []);
});

Deno.test("on the embedded engine", async (t) => {
  await using stack = new AsyncDisposableStack();
  const dir = stack.adopt(await Deno.makeTempDir(), (dir) => Deno.remove(dir, { recursive: true }));
  const counter = stack.use(new StepCounter());
  const { EnginePair } = await counter.load<typeof enginePair>("tests/support/complexity/engine_pair.ts", dir);
  const forms: Form[] = ["plain", "MULTI", "script", "undone", "datacenters"];
  const check = async (cases: readonly Case[], size: number, runs: number) => {
    await using pair = new EnginePair(await Deno.makeTempDir({ dir }), new SimClock(), counter);
    return await findExcesses(pair, cases, { size, forms, runs });
  };

  await t.step("what takes constant or logarithmic time in Redis isn't linear", async () => {
    assertNone(await check(chosen.filter((tested) => !isLinear(tested)), 40, 3));
  });
  await t.step("what is linear in Redis isn't quadratic, and a small change is logged as such", async () => {
    assertNone(await check(chosen.filter(isLinear), 6, 1));
  });
  await t.step("the check notices loops, copied bytes, and bytes in files and to replicas", async () => {
    const understated = cases.filter(({ text }) => /^(GET @string|LPOS @list absent|.*SPOP t .*)$/.test(text))
      .map((tested): Case => ({ ...tested, inRedis: "O(1)", bulk: undefined }));
    const excesses = await check(understated, 10, 1);
    assertEquals(excesses.map((line) => line.match(/plain, /g)?.length), [1, 1, 5]);
  });
});

testWith([REFERENCE], "in front of Redis, replicas get a small change as such", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using primary = await TestRedisReplica.open(server);
  primary.effects.usesLaterCommands = true;
  const subject: Subject = {
    run: (command, hasDatacenters) =>
      new Promise((resolve, reject) => {
        primary.effects.logsAbsent = hasDatacenters;
        primary.replica.execute(command, {
          executed: (reply, { byteCount }) =>
            resolve({ reply: reply!.copyBytes(), counts: { "bytes to replicas": byteCount } }),
          failed: () => reject(new Error("the server is down")),
        });
      }),
  };
  const writes = chosen.filter((tested) => commandOf(tested).access === Access.Write && !tested.isOfValkey);
  const forms: Form[] = ["plain", "MULTI", "script", "datacenters"];
  assertNone(await findExcesses(subject, writes, { size: 20, forms, runs: 1 }));
});
