/** `/homes`: lists and changes the rules that give keys a home (docs/internals/homes.md). */
import {
  describeKeys,
  type HomeChange,
  type HomeKeys,
  type HomeOutcome,
  type HomeRule,
  isDatacenter,
  MERGED,
  printableStartOf,
  ruleNameOf,
  successorsOf,
  textOfPrefix,
} from "../contracts/homes.ts";
import { includes, onlyOf } from "../contracts/residency.ts";
import { duration, listOf } from "../lib/amounts.ts";
import { decodeLatin1, encode } from "../lib/bytes.ts";
import type { HomeChangeBody, HomesBody } from "../reports/admin_bodies.ts";
import type { AdminNode } from "./admin_node.ts";
import { badValue, json, parseInteger, text } from "./responses.ts";
import type { AdminCall } from "./router.ts";

/** Longer than all steps of a move, and shorter than the time that the stats port gives a response. */
export const CHANGE_MS = 28_000;
const OVERDUE = { failure: "the change takes long, and may still take effect; see dynomite home --list" };

export function showHomes({ node }: AdminCall): Response {
  const rules = inOrder(node.homes.rules).map((rule) => ({
    ...rule.keys.type === "prefix" && { prefix: textOfPrefix(rule.keys.prefix) },
    ...rule.keys.type === "database" && { db: rule.keys.database },
    home: rule.home || null,
    merged: rule.home === MERGED,
    ...successorsOf(rule).length > 0 && { successors: [...successorsOf(rule)], stale: [...rule.failover!.stale] },
    ...rule.storage?.only && { only: [...rule.storage.only] },
    moving: rule.isMoving,
    skipped: [...rule.skipped],
    time: rule.at,
    text: describeRule(rule, node.homeMoves.awaitedBy(rule)),
  }));
  return json({ rules } satisfies HomesBody);
}

/** Prefixes, databases, and then the rule for all keys. */
export function inOrder(rules: readonly HomeRule[]): HomeRule[] {
  const rank = ({ keys }: HomeRule) => keys.type === "prefix" ? -1 : keys.type === "all" ? 2 ** 31 : keys.database;
  return rules.toSorted((a, b) => rank(a) - rank(b) || (ruleNameOf(a.keys) < ruleNameOf(b.keys) ? -1 : 1));
}

export function describeRule(rule: HomeRule, awaited: readonly string[] = []): string {
  const [{ home, isMoving, closure }, what] = [rule, describeKeys(rule.keys)];
  if (!isMoving) {
    return home === MERGED ? `all datacenters merge ${what}` : `${home} is the home of ${what}${describeTerms(rule)}`;
  }
  if (closure === "frozen") return `the datacenters are choosing the home of ${what}`;
  const wait = awaited.length > 0 ? `; the move waits for ${awaited.join(" and ")}` : "";
  return `the home of ${what} is ${isDatacenter(home) ? `moving to ${home}` : "being removed"}${wait}`;
}

function describeTerms(rule: HomeRule | undefined): string {
  const names = successorsOf(rule).map((name) =>
    rule!.failover!.stale.includes(name) ? `${name} (once it has caught up)` : name
  );
  const only = onlyOf(rule);
  return (names.length === 0 ? "" : `, then ${names.join(", ")}`) + (only ? `; stored only in ${listOf(only)}` : "");
}

export async function changeHome({ node, args: [action], query, client }: AdminCall): Promise<Response> {
  if (!["set", "merge", "remove"].includes(action!)) return badValue("action", action!, "set, merge or remove");
  const [all, datacenter, then] = [keysIn(query, node), query.get("datacenter"), query.get("then")];
  if (all instanceof Response) return all;
  if (action === "set" ? !datacenter : datacenter !== null) {
    return text(`expected ${action === "set" ? "" : "no "}&datacenter=NAME\n`, 400);
  }
  if (action !== "set" && then !== null) return text("expected no &then=, because the keys get no home\n", 400);
  const isForced = query.get("force") ?? "false";
  if (!["", "true", "false"].includes(isForced)) return badValue("force", isForced, "true or false");
  const successors = then === "none" ? [] : then?.split(",").map((name) => name.trim());
  if (successors?.includes("")) return badValue("then", then!, "two datacenters, such as us,ap, or none");
  const only = onlyIn(query, action!);
  if (only instanceof Response) return only;
  const home = action === "merge" ? MERGED : datacenter;
  const changes = all.map((keys) => ({ keys, home, successors, only, isForced: isForced !== "false" }));
  const results = await Promise.all(changes.map((change) => run(change, node, client ?? "the stats port")));
  const [bodies, failures] = [
    results.filter((one) => typeof one !== "string"),
    results.filter((one) => typeof one === "string"),
  ];
  // What all changes have in common comes last.
  const lines = [...new Set(bodies.flatMap(({ lines }) => lines).reverse())].reverse();
  if (failures.length > 0) return text(`${[...new Set(failures), ...lines].join("; ")}\n`, 409);
  return json({ ...bodies[0]!, lines } satisfies HomeChangeBody);
}

function onlyIn(query: URLSearchParams, action: string): HomeChange["only"] | Response {
  const [only, isEverywhere] = [query.get("only"), query.has("everywhere")];
  if (only !== null && (action !== "set" || isEverywhere)) {
    return text(`expected no &only, because the keys ${isEverywhere ? "are stored everywhere" : "get no home"}\n`, 400);
  }
  if (isEverywhere) return action === "remove" ? text("expected no &everywhere with remove\n", 400) : null;
  const names = only === "" ? [] : only?.split(",").map((name) => name.trim());
  return names?.includes("") ? badValue("only", only!, "nothing, or datacenters, such as uk,de") : names;
}

/** Resolves with a text if the change fails. */
async function run(change: HomeChange, node: AdminNode, client: string): Promise<HomeChangeBody | string> {
  const find = () => node.homes.rules.find((rule) => ruleNameOf(rule.keys) === ruleNameOf(change.keys));
  const before = find();
  const overdue = Promise.withResolvers<HomeOutcome>();
  const cancel = node.clock.after(CHANGE_MS, () => overdue.resolve(OVERDUE));
  const outcome = await Promise.race([node.homeMoves.change(change, client), overdue.promise]).finally(cancel);
  if ("failure" in outcome) return outcome.failure;
  const [former, { skipped }, after] = [isDatacenter(outcome.former) ? outcome.former : null, outcome, find()];

  // Only the former home has taken writes, unless it got the keys by force itself.
  const isWhole = successorsOf(before).length > 0 && successorsOf(after).length > 0;
  const missing = skipped.filter((name) =>
    !isWhole && (former === null || name === former || before?.skipped.includes(name))
  )
    .map((datacenter) => ({
      datacenter,
      last_contact_ms: node.datacenters.links.find((link) => link.datacenter === datacenter)?.silentMs || null,
    }));
  const result = { home: change.home || null, former, skipped: [...skipped], missing };
  const barring = change.only && after !== undefined ? describeBarring(after, node) : [];
  return { ...result, lines: [...describeChange(change, result, after), ...barring] };
}

function describeBarring(rule: HomeRule, { homes, topology }: AdminNode): string[] {
  const { keys } = rule;
  const isWithin = ({ keys: other }: HomeRule) =>
    keys.type === "prefix"
      ? other.type === "prefix" && other.prefix.startsWith(keys.prefix)
      : other.type === "prefix" || keys.type === "all";
  const isOutside = (name: string) => !includes(onlyOf(rule), name);
  const exceptions = homes.rules.filter((other) => isWithin(other) && (onlyOf(other)?.some(isOutside) ?? true));
  const barred = [...new Set(topology.nodes.map(({ datacenter }) => datacenter))].filter(isOutside).sort();
  return [
    ...inOrder(exceptions).map((other) => `that doesn't apply to ${describeKeys(other.keys)}, because of another rule`),
    ...barred.length > 0
      ? [`the copies in ${listOf(barred)} are being removed; dynomite verify passes when they are gone`]
      : [],
  ];
}

function keysIn(query: URLSearchParams, { options, parts, homes }: AdminNode): readonly HomeKeys[] | Response {
  const [prefix, db, from] = [query.get("prefix"), query.get("db"), query.get("from")];
  if (["prefix", "db", "all", "from"].filter((name) => query.has(name)).length !== 1) {
    return text("expected one of ?prefix=TEXT, ?db=NUMBER, ?all and ?from=DATACENTER\n", 400);
  }
  if (from !== null) {
    const rules = inOrder(homes.rules).filter(({ home }) => isDatacenter(home) && home === from);
    return rules.length > 0
      ? rules.map(({ keys }) => keys)
      : text(`${JSON.stringify(from)} is the home of no keys\n`, 409);
  }
  if (prefix !== null) {
    // Errors and findings name the prefix in a command to paste.
    if (printableStartOf(prefix) !== prefix) return badValue("prefix", prefix, "printable characters in UTF-8");
    return [{ type: "prefix", prefix: decodeLatin1(encode(prefix)) }];
  }
  if (db === null) return [{ type: "all" }];
  if (parts.protocol.name === "memcached") return text("db: Memcached has no databases; use a prefix or --all\n", 400);
  const database = parseInteger("db", db, 0, options.databases - 1);
  return database instanceof Response ? database : [{ type: "database", database }];
}

function describeChange(
  { keys, home, successors, only, isForced }: HomeChange,
  { former, skipped, missing }: Pick<HomeChangeBody, "former" | "skipped" | "missing">,
  rule: HomeRule | undefined,
): string[] {
  const what = describeKeys(keys);
  const done = home === null
    ? `removed the rule for ${what}`
    : home === MERGED
    ? `all datacenters now read, write and merge ${what}`
    : former === null || former === home
    ? `${home} is ${
      former === null ? "now " : isForced || successors !== undefined || only !== undefined ? "" : "already "
    }the home of ${what}${describeTerms(rule)}`
    : `moved the home of ${what} from ${former} to ${home}${describeTerms(rule)}`;
  if (!isForced || (former === home && skipped.length === 0)) return [done];
  if (skipped.length === 0) return [done, "all datacenters took part, so no write is missing"];
  return [
    `${done}, without ${skipped.join(" and ")}`,
    ...missing.length === 0
      ? [
        successorsOf(rule).length > 0
          ? "no write is missing"
          : `the former home ${former} took part, so no write is missing`,
      ]
      : [],
    ...missing.flatMap(({ datacenter, last_contact_ms: ms }) => [
      `may be missing: the writes to these keys that ${datacenter} hadn't sent yet` +
      (ms === null ? "" : ` (last contact ${duration(ms)} ago)`),
      `if ${datacenter} still runs, it may serve these keys until it reconnects; its writes are then merged`,
    ]),
  ];
}
