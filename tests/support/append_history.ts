/**
 * Checks that transactions which append to lists, and read their lengths, are strictly serializable.
 *
 * Each transaction appends its own name. So the final lists show in which order the transactions changed each key, and a
 * length shows which of those a read has seen. With the order of real time these form a graph, which must have no cycle
 * (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020).
 */
export interface AppendOperation {
  readonly name: string;
  readonly appended: readonly string[];
  readonly read: readonly string[];
  readonly sentAt: number;
  /** Without one, it may have been done. The lengths are those after each append, then those that it has read. */
  outcome?: { readonly at: number; readonly lengths: readonly number[] } | "not done";
}

/** Returns what is wrong, if anything. */
export function findAnomaly(
  operations: readonly AppendOperation[],
  lists: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  const later = new Map(operations.map(({ name }) => [name, new Set<string>()]));
  const order = (first: string | undefined, second: string | undefined) =>
    void (first !== undefined && second !== undefined && first !== second && later.get(first)!.add(second));
  for (const [key, list] of lists) {
    if (new Set(list).size < list.length) return `${key} has an element twice: ${list}`;
    for (const [i, name] of list.entries()) order(name, list[i + 1]);
  }
  for (const { name, appended, read, outcome } of operations) {
    const positions = appended.map((key) => lists.get(key)!.indexOf(name) + 1);
    const count = positions.filter((position) => position > 0).length;
    if (count > 0 && count < appended.length) return `${name} is half done: ${appended} have it at ${positions}`;
    if (count > 0 && outcome === "not done") return `${name} was done, although its client was told otherwise`;
    if (typeof outcome !== "object") continue;
    if (positions.some((position, i) => position !== outcome.lengths[i])) {
      return `${name} was acknowledged at ${outcome.lengths}, but ${appended} have it at ${positions}`;
    }
    for (const [i, key] of read.entries()) {
      const [list, length] = [lists.get(key)!, outcome.lengths[appended.length + i]!];
      if (length > list.length) return `${name} has read ${length} elements of ${key}, which has ${list.length}`;
      order(list[length - 1], name);
      order(name, list[length]);
    }
    for (const other of operations) if (other.sentAt > outcome.at) order(name, other.name);
  }
  const cycle = findCycle(later);
  return cycle && `each of these is before the next one: ${cycle.join(", ")}`;
}

function findCycle(later: ReadonlyMap<string, ReadonlySet<string>>): string[] | undefined {
  const done = new Set<string>();
  const path = new Set<string>();
  const visit = (name: string): string[] | undefined => {
    if (path.has(name)) return [...[...path].slice([...path].indexOf(name)), name];
    if (done.has(name)) return undefined;
    path.add(name);
    for (const next of later.get(name)!) {
      const cycle = visit(next);
      if (cycle !== undefined) return cycle;
    }
    path.delete(name);
    done.add(name);
    return undefined;
  };
  for (const name of later.keys()) {
    const cycle = visit(name);
    if (cycle !== undefined) return cycle;
  }
  return undefined;
}
