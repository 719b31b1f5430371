/**
 * Users with random rules may do on a node what they may do on Redis: both get the same ACL SETUSER, ACL GETUSER, ACL
 * DRYRUN, and commands of these users.
 *
 * `RIGHTS_CASES=100000` makes a run longer. tests/support/seed.ts says how to change the seed.
 */
import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { rowOf } from "../../protocols/redis/commands/rows.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { isHarmless, request, rule } from "../support/generators/rights.ts";
import { REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { type RespReply, type RespValue, showValue } from "../support/resp_value.ts";
import { seed } from "../support/seed.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

const isRefused = (name: string) => rowOf(name).refusal !== undefined || rowOf(name).isTest;

const cases = Number(Deno.env.get("RIGHTS_CASES") ?? 4_000);
const REQUESTS_PER_USER = 40;
const SCRIPTS_PER_USER = 10;

const refusal = /^(NOPERM|ERR (BY|GET) option of SORT denied)/;
/** What a command itself replies isn't compared here. */
function refusalOf({ text }: RespValue): string {
  return refusal.test(text) ? text : "allowed";
}
/** Redis words the same commands differently after each change: `+@read` can become a list. */
function rightsOf({ items = [] }: RespValue): string {
  return items.filter((_, i) => items[i - 1]?.text !== "commands").map((item) =>
    item.items?.[0]?.items === undefined ? showValue(item) : item.items.map(rightsOf).join()
  ).join(" ");
}

/**
 * Scripts of a user may do the same as the user. They can't subscribe, and SORT is refused by DRYRUN only when it runs.
 */
async function checkScripts(
  title: string,
  name: string,
  admin: RespClient,
  user: RespClient,
  requests: readonly Args[],
): Promise<void> {
  const isComparable = ([command, sub]: Args) =>
    !isRefused(String(command)) && !isRefused(`${command}|${sub}`) && !/^sort|subscribe/.test(String(command));
  const tried = requests.filter(isComparable).slice(0, SCRIPTS_PER_USER);
  await admin.call("ACL", "SETUSER", name, "+eval");
  const expected = await admin.pipeline(tried.map((one) => ["ACL", "DRYRUN", name, ...one]));
  const code = "return redis.acl_check_cmd(unpack(ARGV)) and 'OK' or ''";
  const found = await user.pipeline(tried.map((one) => ["EVAL", code, "0", ...one]));
  for (const [i, one] of tried.entries()) {
    const isAllowed = expected[i]!.text === "OK";
    assertEquals(found[i]!.text, isAllowed ? "OK" : "", `${title}: in a script, ${one.join(" ")}`);
  }
}

async function compare(nodePort: number, redisPort: number): Promise<void> {
  const choose = new Choose(new SeededRandom(seed));
  console.log(`seed ${seed}, ${cases} cases`);
  const ports = [nodePort, redisPort];
  const admins = await Promise.all(ports.map((port) => RespClient.connect(port)));
  const both = (clients: readonly RespClient[], requests: readonly Args[]): Promise<RespReply[][]> =>
    Promise.all(clients.map((client) => client.pipeline(requests)));
  const check = (what: string, commands: readonly Args[], texts: readonly string[][]) => {
    const [own, expected] = texts as [string[], string[]];
    const different = own.findIndex((text, i) => text !== expected[i]);
    if (different < 0) return;
    assertEquals(own[different], expected[different], `${what}: ${commands[different]!.join(" ")}`);
  };
  for (let done = 0; done < cases; done += REQUESTS_PER_USER) {
    const name = `u${done}`;
    const rules = Array.from({ length: 1 + choose.below(7) }, () => rule(choose));
    const setup: Args[] = [
      ["ACL", "SETUSER", name, "on", "nopass"],
      ...rules.map((one) => ["ACL", "SETUSER", name, one]),
    ];
    const title = `seed ${seed}, rules ${rules.map((one) => `"${one}"`).join(" ")}`;
    check(title, setup, (await both(admins, setup)).map((replies) => replies.map(showValue)));
    const shown = [["ACL", "GETUSER", name]];
    check(title, shown, (await both(admins, shown)).map((replies) => replies.map(rightsOf)));
    // Unlike in Redis, SYNC and PSYNC also need the right to read all keys.
    const requests = Array.from({ length: REQUESTS_PER_USER }, () => request(choose)).filter(([command]) =>
      !/^p?sync$/i.test(String(command))
    );
    const tried = requests.map((one) => ["ACL", "DRYRUN", name, ...one]);
    check(title, tried, (await both(admins, tried)).map((replies) => replies.map(showValue)));
    await both(admins, [["ACL", "SETUSER", name, "on", "nopass"]]);
    const users = await Promise.all(ports.map((port) => RespClient.connect(port)));
    await both(users, [["AUTH", name, "any"]]);
    const harmless = requests.filter(isHarmless);
    check(title, harmless, (await both(users, harmless)).map((replies) => replies.map(refusalOf)));
    await checkScripts(title, name, admins[0]!, users[0]!, requests);
    for (const user of users) user.close();
    await both(admins, [["ACL", "DELUSER", name]]);
  }
  for (const admin of admins) admin.close();
}

testWith([REFERENCE], "users have the same rights on a node as on Redis", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using engine = await startRedis(REDIS_8_8);
  await using node = await startEngineNode(engine);
  await compare(node.port, server.port);
});

testWith([REFERENCE], "users have the same rights with the embedded engine as on Redis", async () => {
  await using server = await startRedis(REDIS_8_8);
  await using node = await startEmbeddedNode();
  await compare(node.port, server.port);
});
