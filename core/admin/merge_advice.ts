/** What `dynomite status` and the dashboard say about the requests for keys with a home (node/homes/traffic.ts). */
import type { HomeTrafficReport } from "../contracts/home_traffic.ts";
import {
  describeKeys,
  homeCommand,
  type HomeKeys,
  isDatacenter,
  keysOfRule,
  MERGED,
  ruleNameOf,
} from "../contracts/homes.ts";
import type { HomeRule, HomeTable } from "../contracts/homes.ts";
import { amount } from "../lib/amounts.ts";
import type { Notice } from "../reports/admin_bodies.ts";

/** Fewer requests say too little about a prefix, and cost too little. */
const REQUESTS_MIN = 20;

export type ReportedTraffic = HomeTrafficReport & { readonly datacenter: string };

/** The prefixes with distant clients that have only been used like a cache, the busiest first. */
export function adviseMerging(reported: readonly ReportedTraffic[], table: HomeTable): Notice[] {
  const exact = reported.flatMap(({ exact }) => exact);
  const isSafe = (prefix: string) =>
    /[:/|#]$/.test(prefix) && !exact.some((other) => other.startsWith(prefix) || prefix.startsWith(other));
  const uses = reported.flatMap(({ datacenter, distant }) =>
    distant.filter(([key]) =>
      isSafe(key) && ![undefined, datacenter].includes(table.ofName({ key, database: 0 })?.home!)
    )
      .map(([prefix, requests]) => ({ prefix, requests, datacenter }))
  );
  const sums = [...Map.groupBy(uses, ({ prefix }) => prefix)].map(([prefix, all]) => ({
    keys: { type: "prefix", prefix } satisfies HomeKeys,
    requests: all.reduce((sum, { requests }) => sum + requests, 0),
    users: [...new Set(all.map(({ datacenter }) => datacenter))].sort().join(" and "),
  }));
  return sums.filter(({ requests }) => requests >= REQUESTS_MIN).sort((a, b) => b.requests - a.requests)
    .map(({ keys, users }) => ({
      about: "keys",
      name: null,
      state: "distant",
      problem: false,
      text: `${describeKeys(keys)} have distant clients in ${users}, and look safe to merge: ` +
        "the sampled requests have no lock, queue, counter or transaction",
      remedy: `If the later of two concurrent writes may win: ${homeCommand(keys, MERGED)}`,
    }));
}

/** The pairs of rules whose keys clients have recently used together, as long as their homes differ. */
export function noticesOfRefusals(reported: readonly ReportedTraffic[], rules: readonly HomeRule[]): Notice[] {
  const homeOf = (name: string) => rules.find(({ keys }) => ruleNameOf(keys) === name)?.home;
  const pairs = Map.groupBy(reported.flatMap(({ refused }) => refused), ([first, second]) => `${first}\n${second}`);
  return [...pairs.values()].flatMap((all) => {
    const [first, second] = all[0]!;
    const [one, other] = [homeOf(first), homeOf(second)];
    if (!isDatacenter(one) || !isDatacenter(other) || one === other) return [];
    const count = all.reduce((sum, [, , requests]) => sum + requests, 0);
    return {
      about: "keys",
      name: null,
      state: "refused",
      problem: true,
      text: `${amount(count, "request")} failed for using keys of two homes: ` +
        `${one} for ${describeKeys(keysOfRule(first))}, and ${other} for ${describeKeys(keysOfRule(second))}`,
      // The names sort from the widest rule to the narrowest.
      remedy: `To give them one home: ${homeCommand(keysOfRule(second), one)}`,
    };
  });
}
