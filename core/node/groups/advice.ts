/** Without automatic groups, proposals aren't applied. Operators get them as rules for `dynomite keep-together`. */
import type { Advice, GroupName } from "../../contracts/key_groups.ts";
import { mayGain } from "./estimate.ts";
import { proposeGroups, rateOf, type Shape, type Use } from "./proposals.ts";

const ADVICE_MAX = 3;
/** A prefix up to its last separator. A shell needs no quotes for it. */
const PLAIN_PREFIX = /^(?!-)[A-Za-z\d:._/-]*[:._/-]/;
const SEVERAL_RANGES = { rangeOf: () => 0, recentMoves: 0 };

/** Returns the rules that would serve these cross-shard requests, highest rate first. Their names are whole keys. */
export function adviceFor(uses: readonly Use[]): Advice[] {
  if (!mayGain(uses, SEVERAL_RANGES)) return [];
  const names = proposeGroups(uses).flatMap(({ shapes }) => ruleFor(shapes[0]!) ?? []);
  // A shorter prefix takes precedence. A database is advised only for the requests that no prefix serves.
  const rankOf = (name: GroupName) => typeof name === "number" ? Number.MAX_SAFE_INTEGER : name.length;
  names.sort((a, b) => rankOf(a) - rankOf(b));
  const served = Map.groupBy(uses, (use) => names.find((name) => serves(name, use)));
  return [...served]
    .flatMap(([name, own]) => name && mayGain(own, SEVERAL_RANGES) ? { name, rate: Math.round(rateOf(own)) } : [])
    .sort((a, b) => b.rate - a.rate).slice(0, ADVICE_MAX);
}

function serves(rule: GroupName, { database, names }: Use): boolean {
  return typeof rule === "number" ? rule === database : names.every((name) => name.startsWith(rule));
}
function ruleFor({ names, prefixes, database }: Shape): GroupName | undefined {
  if (database !== undefined) return database;
  const common = [...names, ...prefixes].reduce((common, text) => {
    while (!text.startsWith(common)) common = common.slice(0, -1);
    return common;
  });
  return PLAIN_PREFIX.exec(common)?.[0];
}
