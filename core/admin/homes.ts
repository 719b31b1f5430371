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
  textOfPrefix,
} from "../contracts/homes.ts";
import { duration } from "../lib/amounts.ts";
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

export function describeRule({ keys, home, isMoving }: HomeRule, awaited: readonly string[] = []): string {
  const what = describeKeys(keys);
  if (!isMoving) return home === MERGED ? `all datacenters merge ${what}` : `${home} is the home of ${what}`;

  const wait = awaited.length > 0 ? `; the move waits for ${awaited.join(" and ")}` : "";
  return `the home of ${what} is ${isDatacenter(home) ? `moving to ${home}` : "being removed"}${wait}`;
}

export async function changeHome({ node, args: [action], query, client }: AdminCall): Promise<Response> {
  if (!["set", "merge", "remove"].includes(action!)) return badValue("action", action!, "set, merge or remove");
  const [keys, datacenter] = [keysIn(query, node), query.get("datacenter")];
  if (keys instanceof Response) return keys;
  if (action === "set" ? !datacenter : datacenter !== null) {
    return text(`expected ${action === "set" ? "" : "no "}&datacenter=NAME\n`, 400);
  }
  const home = action === "merge" ? MERGED : datacenter;

  const isForced = query.get("force") ?? "false";
  if (!["", "true", "false"].includes(isForced)) return badValue("force", isForced, "true or false");
  const change = { keys, home, isForced: isForced !== "false" };
  const before = node.homes.rules.find((rule) => ruleNameOf(rule.keys) === ruleNameOf(keys));
  const overdue = Promise.withResolvers<HomeOutcome>();
  const cancel = node.clock.after(CHANGE_MS, () => overdue.resolve(OVERDUE));
  const outcome = await Promise.race([node.homeMoves.change(change, client ?? "the stats port"), overdue.promise])
    .finally(cancel);
  if ("failure" in outcome) return text(`${outcome.failure}\n`, 409);
  const [former, { skipped }] = [isDatacenter(outcome.former) ? outcome.former : null, outcome];

  // Only the former home has taken writes, unless it got the keys by force itself.
  const missing = skipped.filter((name) => former === null || name === former || before?.skipped.includes(name))
    .map((datacenter) => ({
      datacenter,
      last_contact_ms: node.datacenters.links.find((link) => link.datacenter === datacenter)?.silentMs || null,
    }));
  const result = { home: datacenter, former, skipped: [...skipped], missing };
  return json({ ...result, lines: describeChange(change, result) } satisfies HomeChangeBody);
}

function keysIn(query: URLSearchParams, { options, parts }: AdminNode): HomeKeys | Response {
  const [prefix, db] = [query.get("prefix"), query.get("db")];
  if (["prefix", "db", "all"].filter((name) => query.has(name)).length !== 1) {
    return text("expected one of ?prefix=TEXT, ?db=NUMBER and ?all\n", 400);
  }
  if (prefix !== null) {
    // Errors and findings name the prefix in a command to paste.
    if (printableStartOf(prefix) !== prefix) return badValue("prefix", prefix, "printable characters in UTF-8");
    return { type: "prefix", prefix: decodeLatin1(encode(prefix)) };
  }
  if (db === null) return { type: "all" };
  if (parts.protocol.name === "memcached") return text("db: Memcached has no databases; use a prefix or --all\n", 400);
  const database = parseInteger("db", db, 0, options.databases - 1);
  return database instanceof Response ? database : { type: "database", database };
}

function describeChange(
  { keys, home, isForced }: HomeChange,
  { former, skipped, missing }: Pick<HomeChangeBody, "former" | "skipped" | "missing">,
): string[] {
  const what = describeKeys(keys);
  const done = home === null
    ? `removed the rule for ${what}`
    : home === MERGED
    ? `all datacenters now read, write and merge ${what}`
    : former === null || former === home
    ? `${home} is ${former === null ? "now" : "already"} the home of ${what}`
    : `moved the home of ${what} from ${former} to ${home}`;
  if (!isForced) return [done];
  if (skipped.length === 0) return [done, "all datacenters took part, so no write is missing"];
  return [
    `${done}, without ${skipped.join(" and ")}`,
    ...missing.length === 0 ? [`the former home ${former} took part, so no write is missing`] : [],
    ...missing.flatMap(({ datacenter, last_contact_ms: ms }) => [
      `may be missing: the writes to these keys that ${datacenter} hadn't sent yet` +
      (ms === null ? "" : ` (last contact ${duration(ms)} ago)`),
      `if ${datacenter} still runs, it may serve these keys until it reconnects; its writes are then merged`,
    ]),
  ];
}
