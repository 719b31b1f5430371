import { assertEquals, assertRejects } from "@std/assert";
import type { AdminClient } from "../../../../../conf/cli/shared/admin_client.ts";
import { StatusError } from "../../../../../conf/cli/shared/admin_client.ts";
import { planRules, prepareRules, type RulesChoice } from "../../../../../conf/cli/transfer/restore_rules.ts";
import { TransferError } from "../../../../../core/backup/errors.ts";
import { MERGED } from "../../../../../core/contracts/homes.ts";

type Rules = Record<string, string>;
const listOf = (rules: Rules) => Object.entries(rules).map(([name, home]) => ({ name, home }));
const EMPTY: RulesChoice = { winner: undefined, isInUse: false };
const IN_USE: RulesChoice = { winner: undefined, isInUse: true };
const [LOCK, JOB, SESSION] = ["prefix lock:", "prefix job:", "prefix session:"];

const cases: readonly [name: string, saved: Rules, own: Rules, RulesChoice, changes: Rules | "refused"][] = [
  ["adds missing rules, homes first", { all: MERGED, [LOCK]: "us" }, {}, EMPTY, { [LOCK]: "us", all: MERGED }],
  ["leaves equal rules, and the cluster's own", { all: "eu" }, { all: "eu", [JOB]: "us" }, EMPTY, {}],
  ["adds a home to a cluster in use", { [LOCK]: "us" }, { all: MERGED }, IN_USE, { [LOCK]: "us" }],
  ["refuses to merge keys of a cluster in use", { [SESSION]: MERGED }, { all: "eu" }, IN_USE, "refused"],
  ["refuses to merge keys that have a home", { all: MERGED }, { all: "eu" }, EMPTY, "refused"],
  ["refuses to leave keys merged that had a home", { all: "eu" }, { all: MERGED }, EMPTY, "refused"],
  ["refuses to move a home", { all: "eu" }, { all: "us" }, EMPTY, "refused"],
  ["replaces rules on request", { all: MERGED }, { all: "eu" }, { ...IN_USE, winner: "backup" }, { all: MERGED }],
  ["changes nothing on request", { all: MERGED, [LOCK]: "us" }, { all: "eu" }, { ...EMPTY, winner: "cluster" }, {}],
  ["gives a missing home's keys to the queried datacenter", { [LOCK]: "ap" }, {}, EMPTY, { [LOCK]: "eu" }],
  ["keeps the keys of a missing home together", { [LOCK]: "ap", all: "ap" }, { all: "us" }, EMPTY, { [LOCK]: "us" }],
  ["doesn't take merging for a missing home", { all: "ap" }, { all: MERGED }, EMPTY, "refused"],
];
for (const [name, saved, own, choice, expected] of cases) {
  Deno.test(`planRules() ${name}`, () => {
    const { changes, conflicts } = planRules(listOf(saved), { rules: listOf(own), datacenters: ["eu", "us"] }, choice);
    assertEquals(conflicts.length > 0 ? "refused" : changes, expected === "refused" ? expected : listOf(expected));
  });
}

Deno.test("planRules() takes keys out of their datacenters only on request, and never lifts --only", () => {
  const [inAp, inEu] = ["ap", "eu"].map((home) => ({ name: LOCK, home, only: [home] }));
  const [cluster, onRequest] = [{ rules: [], datacenters: ["eu", "us"] }, { ...EMPTY, winner: "backup" } as const];
  assertEquals(planRules([inAp!], cluster, EMPTY).conflicts.length, 1);
  assertEquals(planRules([inAp!], cluster, onRequest).changes, [inEu!]);
  assertEquals(planRules(listOf({ [LOCK]: "us" }), { ...cluster, rules: [inEu!] }, onRequest).changes, []);
});

/** Restores a home and a merged prefix into a cluster that refuses homes. */
async function restoreWithoutHomes(datacenters: readonly string[], changes: string[]): Promise<string[]> {
  const racks = [{ name: "r1", nodes: [{ self: true }] }];
  const getObject = (path: string) => {
    if (path === "/topology") return Promise.resolve({ datacenters: datacenters.map((name) => ({ name, racks })) });
    if (path === "/homes") return Promise.resolve({ rules: [] });
    changes.push(path);
    return Promise.reject(new StatusError(409, "homes need replicas"));
  };
  const [admin, lines] = [{ getObject } as unknown as AdminClient, new Array<string>()];
  await (await prepareRules(listOf({ all: MERGED, [LOCK]: "us" }), EMPTY, admin, {
    print: (line) => lines.push(line),
  }))();
  return lines;
}

Deno.test("prepareRules() merges nothing after a refused home, and fails only with several datacenters", async () => {
  const changes: string[] = [];
  const lines = await restoreWithoutHomes(["eu"], changes);
  assertEquals(lines.slice(-2), ["  dynomite home lock: eu", "  dynomite merge --all"]);
  await assertRejects(() => restoreWithoutHomes(["eu", "us"], changes), TransferError, "homes need replicas");
  assertEquals(changes, ["eu", "us"].map((home) => `/homes/set?prefix=lock%3A&datacenter=${home}`));
});
