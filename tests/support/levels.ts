/** The weakest options, at which a minority keeps serving. The tests' static clusters have them, unless they name others. */
import type { Conf } from "../../conf/options/schema.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";

export const DC_ONE = {
  readConsistency: Consistency.One,
  writeConsistency: Consistency.One,
  atomicCommands: false,
} as const satisfies Partial<Conf>;

/** The same, for a configuration file. */
export const DC_ONE_OPTIONS = { read_consistency: "dc_one", write_consistency: "dc_one", atomic_commands: "false" };

/** Those of `DC_ONE_OPTIONS` that these lines of a file don't set. */
export function dcOneUnlessNamed(lines: readonly string[]): Record<string, string> {
  const isNamed = (key: string) => lines.some((line) => line.startsWith(key));
  return Object.fromEntries(Object.entries(DC_ONE_OPTIONS).filter(([key]) => !isNamed(key)));
}
