/** `/owner?key=K`: the nodes that hold a key, where its requests run, and why they fail. */
import type { OwnerBody } from "../reports/admin_bodies.ts";
import { FULL_BACKLOG_REMEDY } from "../reports/datacenter_status.ts";
import { Consistency, consistencyNames } from "../pipeline/consistency.ts";
import { Access } from "../pipeline/request.ts";
import { describeAutomatic } from "../contracts/automatic_groups.ts";
import { describeKeys, type HomeRule, HomeTable, successorsOf } from "../contracts/homes.ts";
import { owningTokenOf } from "../contracts/key_groups.ts";
import type { AdminNode, RingNode } from "./admin_node.ts";
import type { RingView } from "./cluster.ts";
import { describeProblem } from "./home_notices.ts";
import { describeRule } from "./homes.ts";
import { regionViewOf } from "./regions.ts";
import { badValue, json, parseInteger, text } from "./responses.ts";
import { judgeRule, type RuleVerdict } from "./rule_state.ts";
import { includes, onlyOf } from "../contracts/residency.ts";
import { listOf } from "../lib/amounts.ts";

const DATABASE_MAX = 1023;

/** What decides where a key is read and written. */
export interface KeyRules extends Pick<AdminNode, "levels" | "partitioner"> {
  readonly options: Pick<AdminNode["options"], "hash">;
  readonly insight: Pick<AdminNode["insight"], "planKey">;
  /** The key's rule, and its verdict for the key's shard. Undefined if it has no home. */
  homeOf?(key: Uint8Array, database: number, shard: number): { rule: HomeRule; verdict: RuleVerdict } | undefined;
}

export function keyRulesOf(node: AdminNode): KeyRules {
  const { levels, partitioner, options, insight, homes } = node;
  const homeOf: KeyRules["homeOf"] = (key, database, shard) => {
    const rule = new HomeTable(homes.rules).ofKey(key, 0, key.length, database);
    return rule && { rule, verdict: judgeRule(rule, regionViewOf(node, shard)) };
  };
  return { levels, partitioner, options, insight, homeOf };
}

/** `encoding=base64` is for binary keys. */
export function showOwners(query: URLSearchParams, ring: RingView, rules: KeyRules): Response {
  const given = query.get("key");
  if (given === null) return text("key is missing: use /owner?key=K, and &encoding=base64 for a binary key\n", 400);
  const encoding = query.get("encoding") ?? "text";
  if (encoding !== "text" && encoding !== "base64") return badValue("encoding", encoding, "text or base64");
  const key = encoding === "text" ? new TextEncoder().encode(given) : decodeBase64(given);
  if (key === undefined) return badValue("key", given, "base64");
  const database = parseInteger("db", query.get("db") ?? "0", 0, DATABASE_MAX);
  if (database instanceof Response) return database;
  return json({ key: given, ...describeOwners(key, ring, rules, database) } satisfies OwnerBody);
}

function decodeBase64(value: string): Uint8Array | undefined {
  try {
    // An unencoded plus sign in a query arrives as a space.
    return Uint8Array.fromBase64(value.replaceAll(" ", "+"));
  } catch {
    return undefined;
  }
}

export function describeOwners(key: Uint8Array, view: RingView, rules: KeyRules, database = 0) {
  const { topology, stateOf, logs } = view;
  const placed = rules.partitioner.tokenOf(key, 0, key.length, database);
  const token = owningTokenOf(topology.groups, placed);
  const { id, nearest } = topology.replicaSetOf(placed);
  const primaries = logs?.replicaSets.filter(({ replicaSet }) => replicaSet === id).map(({ primary }) => primary);
  const ringOf = new Map(
    topology.datacenters.flatMap(({ racks }) => racks).flatMap(({ nodes, ring }) =>
      nodes.map((node) => [node, ring] as const)
    ),
  );
  const owningToken = (node: RingNode) => {
    const tokens = [...ringOf.get(node)!.tokens];
    return tokens.find((own) => own >= token) ?? tokens[0]!;
  };
  const { rule, verdict } = rules.homeOf?.(key, database, id) ?? {};
  const homeProblem = verdict?.fails.length ? describeProblem([rule!], verdict) : undefined;
  const isStoredAt = (node: number) => includes(onlyOf(rule), topology.nodes[node]!.datacenter);
  const planOf = (access: Access) => {
    const { nodes, needed, failure } = rules.insight.planKey(key, access, database);
    const isWrite = access === Access.Write;
    if (rule === undefined || (!isWrite && rules.levels.read === Consistency.One && isStoredAt(0))) {
      const refusal = isWrite ? findFullBacklog(nodes.map((index) => topology.nodes[index]!), view) : undefined;
      return { nodes, needed, problem: failure?.toString() ?? refusal };
    }
    const problem = verdict!.fails.includes(isWrite ? "writes" : "reads") ? homeProblem : undefined;
    const there = nearest.filter((index) => topology.nodes[index]!.datacenter === rule.home);
    const isHere = rule.home === topology.local.datacenter || nodes.some((index) => there.includes(index));
    return isHere ? { nodes, needed, problem: failure?.toString() ?? problem } : { nodes: there, needed, problem };
  };
  const [reads, writes] = [planOf(Access.Read), planOf(Access.Write)];
  const tag = rules.partitioner.tagOf(key, database);
  const group = rules.partitioner.automaticGroupOf(key, database);
  const part = tag === undefined ? "" : tag.length > 0 ? "'s hash tag" : "'s database";
  const origin = group === undefined
    ? `The ${rules.options.hash} hash of the key${part} is the token ${token}`
    : `The automatic group ${describeAutomatic(group)} gives the key the token ${token}`;
  return {
    hashed: tag === undefined ? null : new TextDecoder().decode(tag),
    token: String(token),
    owners: nearest.filter(isStoredAt).map((index) => {
      const node = topology.nodes[index]!;
      const position = reads.nodes.indexOf(index);
      return {
        datacenter: node.datacenter,
        rack: node.rack,
        name: node.name,
        host: node.host,
        port: node.port,
        token: String(owningToken(node)),
        state: stateOf(node),
        self: node === topology.local,
        primary: primaries?.includes(index) ?? null,
        read_order: position < 0 ? null : position + 1,
      };
    }),
    ...rule?.home && { home: rule.home },
    ...(rule || topology.datacenters.length > 1) && { where: describeWhere(rule, topology.local.datacenter, rules) },
    ...homeProblem && { remedy: verdict!.remedy },
    reads: reads.nodes.map((index) => topology.nodes[index]!.name),
    read_problem: reads.problem ?? null,
    write_problem: writes.problem ?? null,
    why: explain(origin, primaries !== undefined, reads.needed, rules, rule),
  };
}

/** Why a primary refuses writes to merged keys; undefined if it doesn't. */
function findFullBacklog(primaries: readonly RingNode[], { reportOf }: RingView): string | undefined {
  const full = primaries.flatMap((node) => reportOf?.(node)?.links ?? []).find(({ backlog }) => backlog?.isFull);
  return full && `the backlog for ${full.datacenter} is full. ${FULL_BACKLOG_REMEDY}`;
}

function describeWhere(rule: HomeRule | undefined, own: string, { levels }: KeyRules): string {
  if (rule === undefined) return `Requests run here in ${own}: each datacenter writes this key, and merges the writes.`;
  if (rule.isMoving) return `Requests wait, because ${describeRule(rule)}.`;
  const readsHere = levels.read === Consistency.One && rule.home !== own && includes(onlyOf(rule), own);
  const successors = successorsOf(rule);
  return `${readsHere ? "Writes" : "Requests"} run in ${rule.home}, the home of ${describeKeys(rule.keys)}.` +
    (successors.length > 0 ? ` Its successors are ${successors.join(" and ")}.` : "") +
    (rule.storage?.only ? ` The key is stored only in ${listOf(rule.storage.only)}.` : "") +
    (readsHere ? ` Reads use the copy in ${own}.` : "");
}

function explain(origin: string, hasPrimary: boolean, needed: number, { levels }: KeyRules, rule?: HomeRule): string {
  const reads = levels.read === Consistency.One
    ? `go to the ${
      hasPrimary ? "first replica listed in reads" : "nearest replica"
    } that is up, and to the next one if it fails or is slow`
    : hasPrimary
    ? "go to the primary, too"
    : `go to all replicas listed in reads, and need ${needed} replies`;
  const datacenter = rule?.home ? `${rule.home} (the home of ${describeKeys(rule.keys)})` : "the datacenter";
  const writes = hasPrimary ? `the primary of ${datacenter}, which sends them to the other replicas` : "every replica";
  return `${origin}. In each rack, the replica is ` +
    "the node with the first token at or after it, or the lowest token if there is none. " +
    `Writes go to ${writes}. Reads at ${consistencyNames[levels.read]} ${reads}.`;
}
