import { assertEquals, assertMatch } from "@std/assert";
import { noticesOfRules } from "../../../../core/admin/home_notices.ts";
import { conditionOfShards, describeRules } from "../../../../core/admin/regions.ts";
import { judgeRule, type RegionView } from "../../../../core/admin/rule_state.ts";
import { type HomeRule, MERGED } from "../../../../core/contracts/homes.ts";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import { homeRule, regionView } from "../../../support/home_rules.ts";

type Row = readonly [rule: HomeRule, view: RegionView, verdict: string, remedy?: RegExp];

function check(rows: readonly Row[]): void {
  for (const [i, [rule, view, expected, pattern = /^$/]] of rows.entries()) {
    const { state, fails, remedy = "" } = judgeRule(rule, view);
    assertEquals([state, ...fails].join(" "), expected, `row ${i}`);
    assertMatch(remedy, pattern);
  }
}

const lost = "unreachable";
const successors = ["us", "ap"];
const localReads = { levels: { read: Consistency.One, write: Consistency.Quorum } };
const noQuorums = { levels: { read: Consistency.One, write: Consistency.One } };

Deno.test("judgeRule() says which requests a home fails, and advises the same successor everywhere", () => {
  const rule = homeRule("all", "eu");
  const force = /^If eu is lost: dynomite home --from eu ap --force$/;
  check([
    [homeRule("all", MERGED), regionView("us", { eu: lost }), "merged"],
    [rule, regionView("us", { ap: lost }), "up"],
    [rule, regionView("eu", { us: lost, ap: lost }), "up"],
    [rule, regionView("us", { eu: lost }), "unreachable reads writes", force],
    [rule, regionView("ap", { eu: lost }), "unreachable reads writes", force],
    [rule, regionView("us", { eu: lost }, localReads), "unreachable writes", force],
    [rule, regionView("us", { eu: lost, ap: lost }), "unreachable reads writes", /us is cut off.* eu ap --force$/],
    [rule, regionView("us", { eu: "no-quorum" }), "no-quorum reads writes", /^Start its nodes.* eu ap --force$/],
    [rule, regionView("us", { eu: "no-quorum" }, localReads), "no-quorum writes", /^Start/],
    [rule, regionView("us", { eu: "no-quorum" }, noQuorums), "no-quorum", /^Start/],
    [rule, regionView("us", { eu: "no-replica" }, noQuorums), "no-replica writes", /^Start/],
    [homeRule("db 1", "mars"), regionView("us"), "absent reads writes", /: dynomite home --db 1 ap$/],
  ]);
});

Deno.test("judgeRule() advises no force while two of a rule's three datacenters are up", () => {
  const rule = homeRule("all", "eu", { successors });
  const stale = (...stale: string[]) => homeRule("all", "eu", { successors, stale });
  const cuts = (...links: string[]) => ({ isCut: (from: string, to: string) => links.includes(`${from} ${to}`) });
  const takesOver = (name: string) => new RegExp(`If eu is lost, ${name} takes over by itself within five seconds.$`);
  check([
    [rule, regionView("ap"), "up"],
    [rule, regionView("ap", { eu: lost }), "unreachable reads writes", takesOver("us")],
    [rule, regionView("ap", { eu: "no-quorum" }), "no-quorum reads writes", takesOver("us")],
    [stale("us"), regionView("ap", { eu: lost }), "unreachable reads writes", takesOver("ap")],
    [
      stale("us", "ap"),
      regionView("ap", { eu: lost }),
      "unreachable reads writes",
      /--from eu us --then none --force$/,
    ],
    [
      rule,
      regionView("us", { eu: lost, ap: lost }),
      "unreachable reads writes",
      /eu and ap are lost: .* eu us --then none --force$/,
    ],
    [
      rule,
      regionView("ap", { eu: lost, us: lost }),
      "unreachable reads writes",
      /ap is cut off.* eu us --then none --force$/,
    ],
    [rule, regionView("eu", { ap: lost }), "at-risk", /^Bring ap back.* if eu or us is lost\.$/],
    [rule, regionView("us", { ap: "no-quorum" }), "at-risk", /^Bring ap back/],
    [rule, regionView("us", { ap: lost }, cuts("eu ap")), "at-risk", /^Bring ap back/],
    [rule, regionView("us", { ap: lost }, cuts("us ap")), "up"],
    [stale("us"), regionView("eu"), "at-risk", /catches up by itself/],
    [
      rule,
      regionView("eu", { us: lost, ap: lost }),
      "isolated reads writes",
      /dynomite home --from eu eu --then none --force$/,
    ],
    [rule, regionView("af", { af: "up" }, cuts("eu us", "eu ap")), "isolated reads writes", /by themselves/],
  ]);
});

Deno.test("judgeRule() calls a move stuck once its requests fail", () => {
  const move = (home: string | null, movingMs = 5000) => homeRule("prefix q", home, { movingMs });
  const failover = homeRule("all", "us", { successors: ["ap", "eu"], movingMs: 5000 });
  check([
    [move("us", 4999), regionView("us"), "moving"],
    [move("us"), regionView("ap", { eu: lost }), "stuck reads writes", /: dynomite home q us --force$/],
    [move("eu"), regionView("us", { eu: lost }), "stuck reads writes", /: dynomite home q ap --force$/],
    [move(null), regionView("us", {}, localReads), "stuck writes", /: dynomite home q --undo --force$/],
    [move(MERGED), regionView("us"), "stuck reads writes", /: dynomite merge q --force$/],
    [failover, regionView("us", { eu: lost }), "stuck reads writes", /^It ends by itself/],
    [failover, regionView("us", { eu: lost, ap: lost }), "stuck reads writes", /--force$/],
  ]);
});

Deno.test("noticesOfRules() has one notice for all rules of a lost home, before the warnings", () => {
  const rules = [
    homeRule("prefix a:", "us", { successors: ["eu", "ap"] }),
    ...["prefix b:", "db 1", "db 2", "db 3", "db 4", "all"].map((name) => homeRule(name, "eu")),
  ];
  const notices = noticesOfRules(rules, regionView("us", { eu: lost }, { isCut: (_, to) => to === "eu" }));
  assertEquals(notices.map(({ about, text }) => `${about}: ${text}`), [
    'homes: requests fail: eu, the home of the keys that begin with "b:", database 1, database 2, database 3 and 2 ' +
    "more (dynomite home --list), is unreachable",
    'home-risk: us, the home of the keys that begin with "a:", has lost its successor eu, so only two of the three ' +
    "datacenters are left",
  ]);
  assertEquals(noticesOfRules(rules.slice(1), regionView("eu", { eu: "no-quorum" })), []);
  const absent = Array.from({ length: 9 }, (_, i) => homeRule(`db ${i}`, "mars"));
  assertEquals(noticesOfRules(absent, regionView("us")).slice(4).map(({ text }) => text), [
    "the rules have 5 more problems; see dynomite home --list",
  ]);
});

Deno.test("describeRules() ends with the keys that no rule names", () => {
  const view = regionView("us", {}, { awaitedBy: () => ["ap"] });
  const rowsOf = (...rules: HomeRule[]) =>
    describeRules(rules, view).map(({ keys, home, successors, state, text }) => [keys, home, successors, state, text]);
  assertEquals(rowsOf(), [["all keys", null, [], "merged", null]]);
  assertEquals(rowsOf(homeRule("all", "eu", { successors })), [["all keys", "eu", successors, "up", null]]);
  assertEquals(rowsOf(homeRule("db 1", "us", { movingMs: 1 }), homeRule("prefix \xc3\xa9:", MERGED)), [
    ['prefix "é:"', null, [], "merged", null],
    ["database 1", "us", [], "moving", "the move waits for ap"],
    ["all other keys", null, [], "merged", null],
  ]);
});

Deno.test("conditionOfShards() believes a primary that is up, and otherwise counts the replicas", () => {
  const replicas = [{ node: 0 }, { node: 1 }, { node: 2 }];
  const rows = [
    [[0], 0, false, "up"],
    [[0, 1, 2], 0, true, "no-quorum"],
    [[1, 2], 0, true, "up"],
    [[1], 0, false, "no-quorum"],
    [[1], undefined, false, "no-quorum"],
    [[], 0, false, "no-replica"],
  ] as const;
  for (const [i, [up, primary, isDegraded, expected]] of rows.entries()) {
    const healthy = { replicaSet: 1, primary: 3, isDegraded: false, replicas: [{ node: 3 }] };
    const shards = [healthy, { replicaSet: 0, primary, isDegraded, replicas }];
    assertEquals(conditionOfShards(shards, (node) => [3, ...up].includes(node)), expected, `row ${i}`);
  }
});

Deno.test("judgeRule() says that a home waits for an answer after its start", () => {
  const [rule, isUnasked] = [homeRule("all", "eu"), true];
  check([
    [rule, regionView("eu", {}, { isUnasked }), "isolated reads writes", /: dynomite home --from eu eu --force$/],
    [rule, regionView("us", {}, { isUnasked }), "up"],
  ]);
});
