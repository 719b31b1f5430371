/** The part of `dynomite status` that shows each datacenter with its links, and the table of rules. */
import { amount } from "../../../core/lib/amounts.ts";
import type { Region, RuleRow } from "../../../core/reports/admin_bodies.ts";
import type { StatusBody } from "../../../core/reports/status.ts";
import { type Column, formatTable, truncate } from "../shared/text_table.ts";

const RULES_SHOWN = 20;
const KEYS_WIDTH = 50;

/** Empty for a cluster of one datacenter. */
export function regionLines({ regions, rules = [] }: Pick<StatusBody, "regions" | "rules">): string[] {
  if (regions === undefined) return [];
  return ["", ...regions.flatMap(describeRegion), "", ...tableOfRules(rules)];
}

function describeRegion({ name, self, state, nodes, nodes_up, round_trip_ms, links }: Region): string[] {
  const facts = [
    ...state === "up" ? [] : [state],
    `${nodes_up} of ${amount(nodes, "node")} up`,
    ...round_trip_ms === null ? [] : [`round trip ${round_trip_ms} ms`],
  ];
  return [`${name}${self ? " (here)" : ""}: ${facts.join(", ")}`, ...links.map(({ text }) => `  ${text}`)];
}

const columns: readonly Column<RuleRow>[] = [
  { title: "KEYS", cell: ({ keys }) => truncate(keys, KEYS_WIDTH) },
  { title: "HOME", cell: ({ home, only }) => (home ?? "-") + (only ? ` (only in ${only.join(", ")})` : "") },
  { title: "SUCCESSORS", cell: ({ successors }) => successors.join(", ") || "-" },
  { title: "STATE", cell: ({ state }) => state },
];

/** A long table keeps the rule for all keys, and prefers the rules that need attention. */
function tableOfRules(rules: readonly RuleRow[]): string[] {
  const rank = ({ type, state }: RuleRow) => type === "all" ? 0 : state === "up" || state === "merged" ? 2 : 1;
  const shown = new Set(rules.toSorted((a, b) => rank(a) - rank(b)).slice(0, RULES_SHOWN));
  const more = rules.length - shown.size;
  return [
    ...formatTable(columns, rules.filter((rule) => shown.has(rule))),
    ...more > 0 ? [`and ${amount(more, "more rule")}: dynomite home --list`] : [],
  ];
}
