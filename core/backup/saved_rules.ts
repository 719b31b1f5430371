/** The rules of `dynomite home` and `dynomite merge`, as backups store them. */
import { array, type InferOutput, object, optional, string } from "valibot";
import { type HomeRule, HomeTable, keysOfRule, MERGED, ruleNameOf, successorsOf } from "../contracts/homes.ts";
import { describeOnly, storageIn } from "../contracts/residency.ts";
import { decodeLatin1, encode } from "../lib/bytes.ts";
import type { HomesBody } from "../reports/admin_bodies.ts";

/** `name` is from `ruleNameOf`, and `home` is a datacenter or `MERGED`. */
export const savedRules = array(
  object({ name: string(), home: string(), successors: optional(array(string())), only: optional(array(string())) }),
);
export type SavedRule = InferOutput<typeof savedRules>[number];

interface Rule extends Pick<HomeRule, "keys" | "home"> {
  readonly successors: readonly string[];
  readonly only: readonly string[] | null | undefined;
}

/** A rule that is changing is saved as it will be. */
export function savedRulesOf(rules: readonly HomeRule[]): SavedRule[] {
  return save(rules.map((rule) => ({ ...rule, successors: successorsOf(rule), only: rule.storage?.only })));
}
function save(rules: readonly Rule[]): SavedRule[] {
  return rules.flatMap(({ keys, home, successors, only }) =>
    home === null ? [] : {
      name: ruleNameOf(keys),
      home,
      ...successors.length > 0 && { successors: [...successors] },
      ...only && { only: [...only] },
    }
  ).sort((a, b) => a.name < b.name ? -1 : 1);
}

/** What a backup in this datacenter lacks; undefined if it has all keys. */
export function barredIn(saved: readonly SavedRule[], datacenter: string): BarredFromBackup | undefined {
  const rules = saved.map(({ name, home, only }): HomeRule => (
    { keys: keysOfRule(name), home, isMoving: false, skipped: [], at: 0, storage: only && { only, since: 0 } }
  ));
  const [table, barred] = [new HomeTable(rules), rules.filter((rule) => storageIn(rule, datacenter) === "barred")];
  if (barred.length === 0) return undefined;
  return {
    notice: `${barred.map(describeOnly).join("; ")}, so a backup in ${datacenter} doesn't have them`,
    has: (key, database) => storageIn(table.ofKey(key, 0, key.length, database), datacenter) === "barred",
  };
}
export interface BarredFromBackup {
  readonly notice: string;
  has(key: Uint8Array, database: number): boolean;
}

export function savedRulesIn({ rules }: HomesBody): SavedRule[] {
  return save(rules.map(({ prefix, db, home, merged, successors = [], only }) => ({
    successors,
    only,
    keys: prefix !== undefined
      ? { type: "prefix", prefix: decodeLatin1(encode(prefix)) }
      : db !== undefined
      ? { type: "database", database: db }
      : { type: "all" },
    home: merged ? MERGED : home,
  })));
}
