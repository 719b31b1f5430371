import { assertEquals, assertStringIncludes } from "@std/assert";
import { describeOwners, type KeyRules, showOwners } from "../../../../core/admin/owner.ts";
import { judgeRule } from "../../../../core/admin/rule_state.ts";
import type { NodeReport } from "../../../../core/reports/node_report.ts";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import type { LogReport } from "../../../../core/frontend/node_view.ts";
import { Failure, FailureKind } from "../../../../core/pipeline/reply.ts";
import { Access } from "../../../../core/pipeline/request.ts";
import { Partitioner } from "../../../../core/ring/partitioner.ts";
import { murmur } from "../../../../core/ring/hash/murmur.ts";
import { homeRule, regionView } from "../../../support/home_rules.ts";
import { ringView } from "../../../support/ring_view.ts";

const encode = (text: string) => new TextEncoder().encode(text);
/** Each key is a number, which is also its token. */
const numbered: KeyRules = {
  options: { hash: "murmur" },
  partitioner: {
    automaticGroupOf: () => undefined,
    tagOf: () => undefined,
    tokenOf: (bytes, start, end) => Number(new TextDecoder().decode(bytes.subarray(start, end))),
  },
  levels: { read: Consistency.One, write: Consistency.One },
  insight: { planKey: () => ({ nodes: [0, 2, 3], needed: 1, failure: undefined }) },
};
const view = ringView([
  "a1:1:rack1:dc1:100",
  "a2:1:rack1:dc1:900",
  "b1:1:rack2:dc1:500",
  "c1:1:rack1:dc2:100,600",
], { b1: "DOWN" });

interface Answer {
  readonly token: string;
  readonly owners: readonly Record<string, unknown>[];
  readonly reads: readonly string[];
  readonly read_problem: string | null;
  readonly write_problem: string | null;
  readonly why: string;
}
const owners = (key: string, rules = numbered) => describeOwners(encode(key), view, rules) as Answer;

Deno.test("describeOwners() returns the owner in every rack, nearest first, with its token for the key", () => {
  const { token, owners: [first, ...rest], reads } = owners("100");
  assertEquals(token, "100");
  assertEquals(first, {
    datacenter: "dc1",
    rack: "rack1",
    name: "a1",
    host: "a1",
    port: 1,
    token: "100",
    state: "NORMAL",
    self: true,
    primary: null,
    read_order: 1,
  });
  assertEquals(rest.map(({ name, token, state }) => [name, token, state]), [["b1", "500", "DOWN"], [
    "c1",
    "100",
    "NORMAL",
  ]]);
  assertEquals(reads, ["a1", "b1", "c1"]);
  const byToken = (key: string) => owners(key).owners.map(({ name, token }) => `${name}:${token}`);
  assertEquals(byToken("101"), ["a2:900", "b1:500", "c1:600"]);
  assertEquals(byToken("900"), ["a2:900", "b1:500", "c1:100"]);
  assertEquals(byToken("901"), ["a1:100", "b1:500", "c1:100"]);
});

Deno.test("describeOwners() names the primary of each datacenter, with ordered replication", () => {
  const { id, nearest } = view.topology.replicaSetOf(5);
  const report = (replicaSet: number, primary: number) => ({ replicaSet, primary, isDegraded: false, replicas: [] });
  const replicaSets = [report(id + 1, nearest[0]!), report(id, nearest[1]!), report(id, nearest[2]!)];
  const ordered = { ...view, logs: { replicaSets } as unknown as LogReport };
  const levels = { read: Consistency.Quorum, write: Consistency.One };
  const { owners: all, why } = describeOwners(encode("5"), ordered, { ...numbered, levels }) as Answer;
  assertEquals(all.map(({ name, primary }) => [name, primary]), [["a1", false], ["b1", true], ["c1", true]]);
  assertStringIncludes(
    why,
    "Writes go to the primary of the datacenter, which sends them to the other replicas. Reads at dc_quorum go to the primary",
  );
});

Deno.test("describeOwners() returns what the planner says of reads and writes", () => {
  const failure = new Failure(FailureKind.NoQuorum, "Dynomite", "write needs 2 of 2 racks");
  const answer = owners("5", {
    ...numbered,
    levels: { read: Consistency.Quorum, write: Consistency.Quorum },
    insight: {
      planKey: (_, access) => ({ nodes: [2, 0], needed: 2, failure: access === Access.Write ? failure : undefined }),
    },
  });
  assertEquals(answer.owners.map(({ name, read_order }) => [name, read_order]), [["a1", 2], ["b1", 1], ["c1", null]]);
  assertEquals([answer.reads, answer.read_problem, answer.write_problem], [
    ["b1", "a1"],
    null,
    "Dynomite: write needs 2 of 2 racks",
  ]);
  assertStringIncludes(answer.why, "Reads at dc_quorum go to all replicas listed in reads, and need 2 replies.");
});

Deno.test("describeOwners() says that only writes need the home, if reads are local", () => {
  const rule = homeRule("all", "dc2", { successors: ["us", "ap"] });
  const verdict = judgeRule(rule, regionView("dc1", { dc2: "unreachable" }, { levels: numbered.levels }));
  const insight = { planKey: () => ({ nodes: [0], needed: 1, failure: undefined }) };
  const answer = describeOwners(encode("5"), view, { ...numbered, insight, homeOf: () => ({ rule, verdict }) });
  assertEquals([answer.where, answer.read_problem, answer.write_problem, answer.remedy], [
    "Writes run in dc2, the home of all keys. Its successors are us and ap. Reads use the copy in dc1.",
    null,
    "dc2, the home of all keys, is unreachable",
    "If dc2 is lost, us takes over by itself within five seconds.",
  ]);
});

Deno.test("describeOwners() says that a full backlog refuses the writes of a merged key", () => {
  const report = { links: [{ datacenter: "dc2", backlog: { isFull: true } }] } as unknown as NodeReport;
  const { read_problem, write_problem } = describeOwners(encode("5"), { ...view, reportOf: () => report }, numbered);
  assertEquals([read_problem, write_problem?.split(".")[0]], [null, "the backlog for dc2 is full"]);
});

Deno.test("showOwners() accepts keys as text or base64", async () => {
  const rules: KeyRules = { ...numbered, partitioner: new Partitioner(murmur, "{}") };
  const ask = async (query: Record<string, string>) => {
    const response = showOwners(new URLSearchParams(query), view, rules);
    const body = await response.text();
    return { status: response.status, body, ...(response.status === 200 ? JSON.parse(body) : {}) };
  };
  const tagged = await ask({ key: "a{foo}" });
  assertEquals([tagged.key, tagged.hashed, tagged.token], ["a{foo}", "foo", "3303027599"]);
  const binary = await ask({ key: "Zm9v", encoding: "base64" });
  assertEquals([binary.key, binary.hashed, binary.token], ["Zm9v", null, "3303027599"]);
  assertEquals((await ask({ key: "" })).token, "0");
  for (const query of [{}, { key: "a", encoding: "hex" }, { key: "*", encoding: "base64" }]) {
    const { status, body } = await ask(query as Record<string, string>);
    assertEquals([status, /expected|missing/.test(body)], [400, true]);
  }
});
