/** Merges the INFO replies of a machine's workers: counts and sizes are summed, and the rest is the first worker's. */
import { humanBytes } from "./info.ts";

/** The fields that are summed over the workers, by section. */
const addedFields: Readonly<Record<string, RegExp>> = {
  Clients: /_clients$/,
  Memory: /^(?!total_system|.*_(ratio|perc)$)/,
  Persistence: /^rdb_changes_since_last_save$|^aof_current_size$/,
  Stats: /^(?!.*_(usec|perc|time)$)/,
  Replication: /^connected_slaves$/,
  CPU: /./,
  Dynomite: /^datastore_keys|^process_memory/,
  Commandstats: /./,
  Errorstats: /./,
};
/** The fields that report the maximum over the workers. */
const highestFields = /^latency_|^client_recent_max|^master_repl_offset$|_ms_max$/;

const isNumber = (text: string) => /^-?\d+(\.\d+)?$/.test(text);

export function mergeInfoTexts(texts: readonly string[]): string {
  const sections = new Map<string, Map<string, string>>();
  let replicas = 0;
  const offsets = texts.map((text) => Number(/^master_repl_offset:(\d+)/m.exec(text)?.[1] ?? 0));
  for (const [index, text] of texts.entries()) {
    let section = "";
    for (const line of text.split("\r\n")) {
      if (line.startsWith("# ")) section = line.slice(2);
      if (index === 0 && !sections.has(section) && section !== "") sections.set(section, new Map());
      const [entries, colon] = [sections.get(section), line.indexOf(":")];
      if (entries === undefined || colon < 0) continue;
      const [name, value] = [line.slice(0, colon), line.slice(colon + 1)];
      const before = entries.get(name);
      const combine = combineOf(section, name);
      if (/^slave\d+$/.test(name)) {
        // Preserve each replica's lag relative to the merged master offset.
        const shift = Math.max(...offsets) - offsets[index]!;
        entries.set(`slave${replicas++}`, value.replace(/(?<=offset=)[1-9]\d*/, (own) => String(Number(own) + shift)));
      } else if (combine !== undefined && before !== undefined) {
        entries.set(name, combineValues(before, value, combine));
      } else if (combine !== undefined || index === 0) entries.set(name, value);
    }
  }
  return [...sections].map(([section, entries]) =>
    `# ${section}\r\n${[...entries.keys()].map((name) => `${name}:${valueOf(name, entries)}\r\n`).join("")}`
  ).join("\r\n");
}

type Combine = (a: number, b: number) => number;

function combineOf(section: string, name: string): Combine | undefined {
  if (highestFields.test(name)) return Math.max;
  if (name === "datastore_up") return Math.min;
  return addedFields[section]?.test(name) ? (a, b) => a + b : undefined;
}

/** A value is a number, or has fields: `calls=2,usec=31`. The result has as many decimals as `a`. */
function combineValues(a: string, b: string, combine: Combine): string {
  if (!a.includes("=")) {
    return isNumber(a) && isNumber(b) ? combine(Number(a), Number(b)).toFixed(a.split(".")[1]?.length ?? 0) : a;
  }
  const fields = new Map<string, string>();
  for (const field of `${a},${b}`.split(",")) {
    const [name, value = ""] = field.split("=") as [string, string?];
    const before = fields.get(name);
    fields.set(name, before === undefined ? value : combineValues(before, value, combineOf("", name) ?? combine));
  }
  return [...fields].map((field) => field.join("=")).join();
}

/** Recomputes the fields that are derived from others. */
function valueOf(name: string, entries: ReadonlyMap<string, string>): string {
  const bytes = name.endsWith("_human") ? entries.get(name.slice(0, -"_human".length)) : undefined;
  if (bytes !== undefined) return humanBytes(Number(bytes));
  return entries.get(name)!.replace(
    /^calls=(\d+),usec=(\d+),usec_per_call=[\d.]+/,
    (_, calls, usec) => `calls=${calls},usec=${usec},usec_per_call=${(usec / (Number(calls) || 1)).toFixed(2)}`,
  );
}
