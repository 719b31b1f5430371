/** `dynomite home`, and what the other commands say about homes. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { paste } from "./operator.ts";
import { call, testInRegions } from "./regions.ts";

const small = { nodes: { eu: 1, us: 1 }, flags: { copies: "1" } };

testInRegions("dynomite home sets, moves, lists and removes rules", small, async (world) => {
  const home = (line: string) => paste(world.in("us")[0]!, `dynomite home ${line}`);
  const bull = 'the keys that begin with "bull:"';
  const steps = [
    ["--list", "no keys have a home"],
    ["--all eu", "eu is now the home of all keys"],
    ["--db 1 us", "us is now the home of database 1"],
    ["bull: eu", `eu is now the home of ${bull}`],
    ["bull: eu", `eu is already the home of ${bull}`],
    ["bull: us --force", `moved the home of ${bull} from eu to us\nall datacenters took part, so no write is missing`],
    ["--list", `us is the home of ${bull}\nus is the home of database 1\neu is the home of all keys`],
    ["--undo --db 1", "removed the rule for database 1"],
    ["--all --undo", "removed the rule for all keys"],
    ["--all --undo", "error: there is no rule for all keys"],
    ["bull:", "error: expected DATACENTER"],
    ["bull: mars", 'error: expected a datacenter with replicas (eu, us), got "mars"'],
    ["--db 15 eu", 'error: db: expected an integer from 0 to 14, got "15"'],
    ["--db 1 --all eu", "error: expected only one of --prefix, --db and --all"],
    ["--list --force", "error: --force can't be used with --list"],
    ["'a\tb' eu", 'error: prefix: expected printable characters in UTF-8, got "a\\tb"'],
    [`${"é".repeat(129)} eu`, "error: expected a prefix of 1 to 256 bytes, got 258"],
  ] as const;
  for (const [line, output] of steps) assertEquals(await home(line), output, line);
  assertMatch(await home("'bull:*' eu"), /^error: .*expected a prefix, not a pattern/);
  const { rules: [rule, ...others] } = JSON.parse(await home("--list --json"));
  assertEquals([rule.prefix, rule.home, rule.moving, others], ["bull:", "us", false, []]);
});

testInRegions("the command in an error works for any prefix, and says what is missing", small, async (world) => {
  const us = world.in("us")[0]!;
  const prefixes = { "größe:": "größe:", "a  b": "'a  b'", "it's \"$": `'it'\\''s "$'`, "-x": "-x", "y*": "'y*'" };
  for (const word of Object.values(prefixes)) await paste(us, `dynomite home --prefix=${word} eu`);
  world.cut("eu");
  await world.sleep(10_000);
  assertMatch(await paste(us, "dynomite home größe: us"), /^error: eu can't be reached.*nothing was changed/);
  for (const prefix of Object.keys(prefixes)) {
    const error = Object.values(JSON.parse(await call(us, ["INCR", `${prefix}1`]))).join();
    const output = await paste(us, error);
    assertStringIncludes(output, `${JSON.stringify(prefix)} from eu to us, without eu\n`);
    assertMatch(output, /may be missing: .* that eu hadn't sent yet \(last contact \d+ s ago\)\n.*merged$/);
    assertEquals(await call(us, ["INCR", `${prefix}1`]), "1");
  }
  assertMatch(await paste(us, "dynomite home --all us --force"), /may be missing/);
});

testInRegions("a forced move with the former home misses nothing", {
  ...small,
  nodes: { eu: 1, us: 1, ap: 1 },
}, async (world) => {
  const us = world.in("us")[0]!;
  await paste(us, "dynomite home q eu");
  world.cut("ap");
  await world.sleep(10_000);
  assertMatch(await paste(us, "dynomite home q us --force"), /without ap\nthe former home eu took part, so no write/);
});
