/** `dynomite home`, and what the other commands say about homes. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { paste } from "./operator.ts";
import { homeCommand } from "../../../core/contracts/homes.ts";
import { decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import { call, testInRegions } from "./regions.ts";

const small = { nodes: { eu: 1, us: 1 }, flags: { copies: "1" } };

testInRegions("dynomite home sets, moves, lists and removes rules", small, async (world) => {
  const home = (line: string) => paste(world.in("us")[0]!, `dynomite home ${line}`);
  const bull = 'the keys that begin with "bull:"';
  const steps = [
    ["--list", "all datacenters merge all keys"],
    ["--all eu", "eu is now the home of all keys"],
    ["--db 1 us", "us is now the home of database 1"],
    ["bull: eu", `eu is now the home of ${bull}`],
    ["bull: eu", `eu is already the home of ${bull}`],
    ["bull: us --force", `moved the home of ${bull} from eu to us\nall datacenters took part, so no write is missing`],
    ["--list", `us is the home of ${bull}\nus is the home of database 1\neu is the home of all keys`],
    ["--undo --db 1", "removed the rule for database 1"],
    ["--all --undo", "removed the rule for all keys"],
    ["--db 1 --undo", "error: there is no rule for database 1"],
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

testInRegions(
  "the command in an error moves all rules of a lost home, and says what is missing",
  small,
  async (world) => {
    const us = world.in("us")[0]!;
    const prefixes = ["größe:", "a  b", "it's \"$", "-x", "y*"];
    for (const prefix of prefixes) {
      await paste(
        us,
        homeCommand({ type: "prefix", prefix: decodeLatin1(encode(prefix)) }, "eu"),
      );
    }
    world.cut("eu");
    await world.sleep(10_000);
    assertMatch(await paste(us, "dynomite home größe: us"), /^error: eu can't be reached.*nothing was changed/);
    const output = await paste(us, Object.values(JSON.parse(await call(us, "INCR -x1"))).join());
    assertMatch(output, /may be missing: .* that eu hadn't sent yet \(last contact \d+ s ago\)\n.*merged/);
    for (const prefix of prefixes) {
      assertStringIncludes(output, `${JSON.stringify(prefix)} from eu to us, without eu\n`);
      assertEquals(await call(us, ["INCR", `${prefix}1`]), "1");
    }
    assertMatch(await paste(us, "dynomite home --all us --force"), /may be missing/);
  },
);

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

testInRegions("status shows the rules, and the way out if a home is unreachable or gone", small, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  const ask = (path: string) => us.adminClient().getText(path);
  const failing = async () => (await us.status()).filter(({ level }) => level === "failing");
  for (const keys of ["a:", "b:"]) await paste(us, `dynomite home ${keys} eu`);
  const text = 'eu is the home of the keys that begin with "a:" and the keys that begin with "b:"; requests run there';
  assertStringIncludes(await ask("/topology"), JSON.stringify(text).slice(0, -1));
  assertMatch(await ask("/metrics"), /\ndynomite_home_rules 2\n[^]*\ndynomite_home_rules_moving 0\n/);
  assertMatch(await ask("/events"), /made eu the home of the keys that begin with/);
  const [homed, other] = [JSON.parse(await ask("/owner?key=a:1")), JSON.parse(await ask("/owner?key=c:1"))];
  assertEquals([homed.home, homed.reads, other.home, other.reads], ["eu", [eu.host], undefined, [us.host]]);
  for (const line of [`remove ${eu.host} --fewer-copies`, "ring plan remove --datacenter eu --apply"]) {
    assertMatch(await paste(us, `dynomite ${line}`), /^error: eu is the home of keys/);
  }

  eu.kill();
  await world.sleep(10_000);
  assertEquals((await failing()).map(({ remedy }) => remedy), ["If eu is lost: dynomite home --from eu us --force"]);
  assertMatch(JSON.parse(await ask("/owner?key=a:1")).write_problem, /^eu, .* is unreachable$/);
  await paste(us, "dynomite home a: us --force");
  assertEquals([await call(us, "INCR a:1"), (await failing()).map(({ text }) => text)], ["1", [
    'requests fail: eu, the home of the keys that begin with "b:", is unreachable',
  ]]);

  assertMatch(await paste(us, "dynomite ring plan remove --datacenter eu --apply --lose-keys"), /eu is the home of/);
  const [gone] = await failing();
  assertMatch(gone!.text, /"b:", isn't in the cluster$/);
  assertMatch(await paste(us, gone!.remedy!), /^moved the home/);
  assertEquals([await call(us, "INCR b:1"), await failing()], ["1", []]);
});

for (const change of ["q us", "q --undo"]) {
  testInRegions(`a stuck move is a finding with a command that ends it (${change})`, small, async (world) => {
    const us = world.in("us")[0]!;
    await paste(us, "dynomite home q eu");
    const moved = paste(us, `dynomite home ${change}`);
    while (!us.node!.homes.ruleNamed("prefix q")!.isMoving) await world.sleep(1);
    world.cut("eu");
    assertMatch(await moved, /^error: the keys are closed, and the move still waits for eu/);
    const { level, text, remedy } = (await us.status())[0]!;
    assertMatch(`${level} ${text}`, /^failing requests fail: the .* "q" began \d+ s ago, and waits for eu$/);
    assertStringIncludes(await call(us, "INCR q"), `dynomite home ${change} --force`);
    assertStringIncludes(await us.adminClient().getText("/metrics"), "\ndynomite_home_rules_moving 1\n");
    assertMatch(await paste(us, remedy!), /may be missing/);
    assertEquals(await call(us, "INCR q"), "1");
  });
}

testInRegions("dynomite merge makes exceptions to a home, in the same table", small, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  const run = (line: string) => paste(us, `dynomite ${line}`);
  const isLocal = async (...commands: string[]) => (await world.timed(() => call(us, ...commands)))[1] < 0.9;
  const sessions = 'the keys that begin with "session:"';
  const steps = [
    ["home --all eu", "eu is now the home of all keys"],
    ["merge session:", `all datacenters now read, write and merge ${sessions}`],
    ["merge --db 1", "all datacenters now read, write and merge database 1"],
    ["home session:lock: eu", 'eu is now the home of the keys that begin with "session:lock:"'],
    ["merge", "error: expected PREFIX"],
    ["merge other: --undo", 'error: there is no rule for the keys that begin with "other:"'],
  ] as const;
  for (const [line, output] of steps) assertEquals(await run(line), output, line);
  assertMatch(
    await run("merge --list"),
    /^all datacenters merge the keys .*\neu .*\nall .* database 1\neu .* all keys$/,
  );
  const [first] = JSON.parse(await run("home --list --json")).rules;
  assertEquals([first.prefix, first.home, first.merged], ["session:", null, true]);
  const reads = [["GET session:1"], ["SELECT 1", "GET a"], ["GET a"], ["SELECT 1", "GET session:lock:1"]];
  assertEquals(await Promise.all(reads.map((commands) => isLocal(...commands))), [true, true, false, false]);

  world.cut("eu");
  await world.sleep(10_000);
  const script = ["EVAL", "return redis.call('INCR', ARGV[1])", "1", "session:1", "session:n"];
  assertEquals([await call(eu, "INCR session:n"), await call(us, script)], ["1", "1"]);
  assertMatch(await call(us, "INCR n"), /the home of all keys, is unreachable/);
  world.cut();
  await world.sleep(15_000);
  assertEquals([await call(eu, "GET session:n"), await call(us, "GET session:n")], ["2", "2"]);

  assertEquals(await run("merge session: --undo"), `removed the rule for ${sessions}`);
  assertEquals(await isLocal("GET session:1"), false);
  await run("home session:lock: --undo");
  await run("merge --all");
  assertEquals([await isLocal("GET a"), us.node!.coordinator.homes], [true, undefined]);
  assertMatch(await run("status"), /\ndatabase 1 +- +- +merged\nall other keys +- +- +merged$/);
});

testInRegions("a lone node keeps a rule that merges keys", { ...small, nodes: { eu: 1 } }, async (world) => {
  const eu = world.in("eu")[0]!;
  assertEquals(await paste(eu, "dynomite merge --all"), "all datacenters now read, write and merge all keys");
  const us = await world.add("us");
  await world.settle();
  assertEquals(await paste(us, "dynomite merge --list"), "all datacenters merge all keys");
});
