/**
 * Placeholders in `--hosts` and `--set`, such as `10.0.{dc}.{node}` or `embedded:/var/lib/dynomite/{n}.db`. Numbers
 * start at 1.
 *
 *     {n}           number of the node in the cluster
 *     {datacenter}  name of the datacenter
 *     {dc}          number of the datacenter
 *     {rack}        number of the rack in its datacenter
 *     {node}        number of the node in its rack
 */
import { mismatch, type Problem } from "../options/value_types.ts";

export type PlaceholderValues = Readonly<Record<string, string | number>>;

export function hasPlaceholder(text: string): boolean {
  return /\{[a-z]+\}/.test(text);
}

/** Empty braces stay as they are: `{}` is a hash tag. */
export function fillPlaceholders(text: string, values: PlaceholderValues): string | Problem {
  let unknown: string | undefined;
  const filled = text.replaceAll(/\{([a-z]+)\}/g, (placeholder, name: string) => {
    if (Object.hasOwn(values, name)) return String(values[name]);
    unknown ??= placeholder;
    return placeholder;
  });
  if (unknown === undefined) return filled;
  const names = Object.keys(values).map((name) => `{${name}}`).join(", ");
  return mismatch(`the placeholders ${names}`, unknown);
}
