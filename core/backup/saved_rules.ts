/** The rules of `dynomite home` and `dynomite merge`, as backups store them. */
import { array, type InferOutput, object, optional, string } from "valibot";
import { type HomeRule, MERGED, ruleNameOf, successorsOf } from "../contracts/homes.ts";
import { decodeLatin1, encode } from "../lib/bytes.ts";
import type { HomesBody } from "../reports/admin_bodies.ts";

/** `name` is from `ruleNameOf`, and `home` is a datacenter or `MERGED`. */
export const savedRules = array(object({ name: string(), home: string(), successors: optional(array(string())) }));
export type SavedRule = InferOutput<typeof savedRules>[number];

/** A rule that is changing is saved as it will be. */
export function savedRulesOf(rules: readonly HomeRule[]): SavedRule[] {
  return save(rules.map((rule) => ({ ...rule, successors: successorsOf(rule) })));
}
function save(rules: readonly (Pick<HomeRule, "keys" | "home"> & { successors: readonly string[] })[]): SavedRule[] {
  return rules.flatMap(({ keys, home, successors }) =>
    home === null ? [] : { name: ruleNameOf(keys), home, ...successors.length > 0 && { successors: [...successors] } }
  ).sort((a, b) => a.name < b.name ? -1 : 1);
}

export function savedRulesIn({ rules }: HomesBody): SavedRule[] {
  return save(rules.map(({ prefix, db, home, merged, successors = [] }) => ({
    successors,
    keys: prefix !== undefined
      ? { type: "prefix", prefix: decodeLatin1(encode(prefix)) }
      : db !== undefined
      ? { type: "database", database: db }
      : { type: "all" },
    home: merged ? MERGED : home,
  })));
}
