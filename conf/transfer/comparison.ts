/** The result of `--verify`. */
import { describeKey } from "../../core/backup/errors.ts";
import { amount, count } from "../../core/lib/amounts.ts";
import type { Entry } from "../../protocols/redis/rdb/rdb_file.ts";
import type { KeyReader } from "./keys.ts";
import { findDifference } from "./values.ts";

export const EXAMPLES_MAX = 20;
/** Expiry times that are calculated from the time left differ by as much as a request takes. */
const SLACK_MS = 1000;

/** A key as the source has it. */
export interface SourceKey {
  readonly key: Uint8Array;
  readonly entry: Entry | undefined;
}

/** Returns how each key differs in the cluster. `isExact`: the source's expiry times are exact. */
export async function compareKeys(
  cluster: KeyReader,
  database: number,
  keys: readonly SourceKey[],
  isExact: boolean,
): Promise<(string | undefined)[]> {
  const differences: (string | undefined)[] = [];
  const slackMs = isExact && cluster.isExact ? 0 : SLACK_MS;
  for await (const copies of cluster.read(database, keys.map(({ key }) => key))) {
    const now = Date.now();
    for (const { entry } of copies) {
      differences.push(findDifference(keys[differences.length]!.entry, entry, now, slackMs));
    }
  }
  return differences;
}

export class Comparison {
  compared = 0;
  different = 0;
  /** Keys that changed at the source during each attempt to compare them. */
  changing = 0;
  /** Keys that only the cluster has. They don't count as different: clients may have written them. */
  extra = 0;
  readonly #examples: string[] = [];
  readonly #extraExamples: string[] = [];

  addDifference(database: number, key: Uint8Array, difference: string): void {
    if (this.different++ < EXAMPLES_MAX) this.#examples.push(`  ${describeKey(database, key)}: ${difference}`);
  }
  addExtra(database: number, key: Uint8Array): void {
    if (this.extra++ < EXAMPLES_MAX) this.#extraExamples.push(`  ${describeKey(database, key)}`);
  }

  describe(): string[] {
    const { compared, different, changing, extra } = this;
    const result = different > 0 ? `${count(different)} different` : extra > 0 ? "all equal" : "no difference";
    return [
      `compared ${amount(compared, "key")}: ${result}`,
      ...withRest(this.#examples, different),
      ...changing > 0 ? [`${amount(changing, "key")} changed too often to be compared`] : [],
      ...extra > 0 ? [`only in the cluster: ${amount(extra, "key")}`, ...withRest(this.#extraExamples, extra)] : [],
    ];
  }
}

/** The first lines of a list of `total`. */
export function withRest(lines: readonly string[], total: number): string[] {
  const shown = lines.slice(0, EXAMPLES_MAX);
  return total > shown.length ? [...shown, `  and ${count(total - shown.length)} more`] : shown;
}
