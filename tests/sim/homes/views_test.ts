/** What `dynomite status`, the metrics and the key lookup show of several datacenters. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { renderMetrics } from "../../../core/admin/metrics.ts";
import { ownerBody } from "../../../core/reports/admin_bodies.ts";
import { parseMetrics, valueOf } from "../../support/prometheus_text.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { call, testInRegions } from "./regions.ts";

const three = { nodes: { eu: 1, us: 1, ap: 1 }, flags: { copies: "1" }, isExact: true };

const lookUp = (machine: Machine, key: string) => machine.adminClient().getObject(`/owner?key=${key}`, ownerBody);
const problemsAt = async (machine: Machine) => (await machine.status()).filter(({ level }) => level !== "healthy");
function failingAt({ node }: Machine): (number | undefined)[] {
  const families = parseMetrics(renderMetrics(node!));
  return ["read", "write"].map((name) => valueOf(families, "dynomite_requests_failing", { class: name }));
}

testInRegions("status shows each datacenter, its links and the rules, also when one is lost", three, async (world) => {
  const [eu, us, ap] = [world.in("eu")[0]!, world.in("us")[0]!, world.in("ap")[0]!];
  for (const line of ["merge session:", "home bull: eu", "home --db 1 us"]) await paste(us, `dynomite ${line}`);
  const tables = async () =>
    (await paste(us, "dynomite status")).split("\n\n").slice(1).join("\n").replaceAll(/ of [\d.]+ [MG]B/g, "")
      .replaceAll(/6\d ms/g, "60 ms").split("\n");
  await world.sleep(6000);
  const idle = "is connected; lag: 0.0 s; backlog: 0 writes, 0 B";
  const settled = `${idle}; unsettled keys: 0; conflicts: 0`;
  assertEquals(await tables(), [
    "us (here): 1 of 1 node up",
    `  ap ${settled}`,
    `  eu ${settled}`,
    "ap: 1 of 1 node up, round trip 60 ms",
    `  us ${idle}`,
    `  eu ${idle}`,
    "eu: 1 of 1 node up, round trip 60 ms",
    `  us ${idle}`,
    `  ap ${idle}`,
    "KEYS               HOME  SUCCESSORS  STATE",
    'prefix "bull:"     eu    -           up',
    'prefix "session:"  -     -           merged',
    "database 1         us    -           up",
    "all other keys     eu    -           up",
  ]);
  assertEquals([await us.status(), failingAt(us)], [[], [0, 0]]);
  assertStringIncludes(renderMetrics(us.node!, true), 'dynomite_rules{keys="prefix \\"bull:\\"",home="eu",');
  assert(!renderMetrics(us.node!).includes("bull"));
  assertEquals((await lookUp(us, "bull:1")).where, 'Requests run in eu, the home of the keys that begin with "bull:".');
  assertMatch((await lookUp(us, "session:1")).where!, /^Requests run here in us/);
  assertEquals((await lookUp(ap, "k&db=1")).where, "Requests run in us, the home of database 1.");

  eu.kill();
  await call(ap, "SET session:1 x");
  await world.sleep(10_000);
  assertMatch(
    (await tables()).join("\n"),
    /\nap: .*\n.*\n {2}eu can't be reached; 1 write waits .*\neu: unreachable, 0 of 1 node up\nKEYS.*\n.* unreachable\n/,
  );
  const remedy = "If eu is lost: dynomite home --from eu ap --force";
  for (const machine of [us, ap]) {
    assertEquals((await problemsAt(machine)).filter(({ level }) => level === "failing"), [{
      level: "failing",
      text: 'requests fail: eu, the home of the keys that begin with "bull:" and all keys, is unreachable',
      remedy,
    }]);
    const [homed, merged] = [await lookUp(machine, "k"), await lookUp(machine, "session:1")];
    assertEquals([homed.read_problem, homed.remedy], ["eu, the home of all keys, is unreachable", remedy]);
    assertEquals([merged.write_problem, merged.remedy, failingAt(machine)], [null, undefined, [1, 1]]);
  }
  for (const keys of ["bull:", "--all"]) await paste(ap, `dynomite home ${keys} ap --force`);
  assertEquals([failingAt(us), failingAt(ap)], [[0, 0], [0, 0]]);
});

for (const survivor of ["primary", "follower"]) {
  testInRegions(`a home with only its ${survivor} left fails requests in other datacenters`, {
    nodes: { eu: 3, us: 1 },
    isExact: true,
  }, async (world) => {
    const us = world.in("us")[0]!;
    const primary = (await lookUp(us, "k")).owners.find((owner) => owner.datacenter === "eu" && owner.primary)!;
    const kept = world.in("eu").find(({ host }) => (host === primary.host) === (survivor === "primary"));
    const [first, second] = world.in("eu").filter((machine) => machine !== kept);
    first!.kill();
    await world.sleep(10_000);
    assertEquals([await call(us, "INCR k"), failingAt(us), (await lookUp(us, "k")).write_problem], ["1", [0, 0], null]);

    second!.kill();
    await world.sleep(10_000);
    for (const command of ["GET k", "INCR k"]) assertStringIncludes(await call(us, command), "In datacenter eu");
    const reason = "eu, the home of all keys, has no quorum";
    assertEquals([failingAt(us), (await lookUp(us, "k")).write_problem], [[1, 1], reason]);
    assertEquals((await problemsAt(us))[0]!.text, `requests fail: ${reason}`);
    assertMatch((await lookUp(kept!, "k")).write_problem!, /needs 2 of 3/);
  });
}
