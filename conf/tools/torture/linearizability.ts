/**
 * Decides whether a history is linearizable (Herlihy and Wing, 1990): whether its operations have an order in which
 * each read returns the last value written, and in which an operation comes after all that ended before it began.
 *
 *     SET x 1   |-----|
 *     SET x 2            |-----|
 *     GET x                  |-----|       may return 1 or 2
 *     GET x                       |-----|  must return 2
 *
 * An operation reads and writes any number of keys in one step, so the same search checks registers, locks and
 * transactions. It is that of Wing and Gong (1993), with Lowe's (2017) cache of the states that have failed. Its time
 * is exponential only in the number of operations that are open at once, which histories.ts limits.
 */

/** `null` stands for a missing key. All keys are missing at the start. */
export type Value = string | null;
/** What a failed `SET NX` has read: the key exists, and the reply doesn't include its value. */
export const PRESENT = Symbol("present");

/** A value, or what is known of it. `otherThan` is what a failed `cas` has read: the key exists, with another value. */
export type Read = Value | typeof PRESENT | { readonly otherThan: string };

/** What an operation does in one step, by key. */
export interface ReadsAndWrites {
  /** The values that the keys had just before. For an unknown outcome, the condition of the writes. */
  readonly reads: Readonly<Record<string, Read>>;
  readonly writes: Readonly<Record<string, Value>>;
  /** A write whose result no reply shows, such as an `append`. It changes nothing if the key is missing. */
  readonly update?: { readonly key: string; apply(old: string): string };
}

export interface Operation extends ReadsAndWrites {
  /** A time before the request was sent. Operations that meet in one instant count as concurrent. */
  readonly startMs: number;
  /** A time after the reply arrived. `Infinity` if the outcome is unknown: it takes effect at any time, or never. */
  readonly endMs: number;
}

export function isLinearizable(history: readonly Operation[]): boolean {
  // In this order, the first choice is nearly always right.
  const operations = history.filter((operation) => isAcknowledged(operation) || explainsRead(operation, history))
    .sort((a, b) => a.endMs === b.endMs ? 0 : a.endMs - b.endMs);
  const keys = [...new Set(operations.flatMap(changedKeys))];
  const isDone = operations.map(() => false);
  const failed = new Set<string>();

  /** True if the operations that aren't done can follow. `done` has a bit for each of the others. */
  const search = (done: bigint, values: ReadsAndWrites["writes"]): boolean => {
    const first = isDone.indexOf(false);
    if (first < 0 || !isAcknowledged(operations[first]!)) return true;
    const state = JSON.stringify([done.toString(32), keys.map((key) => values[key] ?? null)]);
    if (failed.has(state)) return false;
    for (let i = first; i < operations.length; i++) {
      const { startMs, reads, writes, update } = operations[i]!;
      if (isDone[i] || startMs > operations[first]!.endMs) continue;
      if (!Object.entries(reads).every(([key, read]) => matches(read, values[key] ?? null))) continue;
      isDone[i] = true;
      const next = { ...values, ...writes };
      if (update !== undefined && typeof next[update.key] === "string") {
        next[update.key] = update.apply(next[update.key]!);
      }
      if (search(done | 1n << BigInt(i), next)) return true;
      isDone[i] = false;
      // An operation that writes nothing harms no other one by being early, so no other choice can be better.
      if (changedKeys(operations[i]!).length === 0) break;
    }
    failed.add(state);
    return false;
  };
  return search(0n, {});
}

/**
 * Returns a few operations that prove a history not to be linearizable, in the order of their starts; undefined if it
 * is linearizable. It takes a search or more for each operation.
 *
 * It only takes steps that keep a linearizable history linearizable: it forgets what an operation has read, and removes
 * operations that no remaining read can have seen. So what is left is a violation, whatever the others have done.
 */
export function findViolation<T extends Operation>(history: readonly T[]): readonly T[] | undefined {
  if (isLinearizable(history)) return undefined;
  let rest = history.toSorted((a, b) => a.startMs - b.startMs);
  while (true) {
    const before = rest;
    // The last ones go first, so that the first violation remains.
    for (let i = rest.length - 1; i >= 0; i--) {
      const operation = rest[i]!;
      const weaker = [
        ...explainsRead(operation, rest) ? [] : [rest.toSpliced(i, 1)],
        ...Object.keys(operation.reads).map((key) => rest.with(i, withoutRead(operation, key))),
      ];
      rest = weaker.find((candidate) => !isLinearizable(candidate)) ?? rest;
    }
    if (rest === before) return rest;
  }
}

function withoutRead<T extends Operation>(operation: T, key: string): T {
  const { [key]: _, ...reads } = operation.reads;
  return { ...operation, reads };
}

function isAcknowledged({ endMs }: Operation): boolean {
  return endMs !== Infinity;
}

export function changedKeys({ writes, update }: ReadsAndWrites): readonly string[] {
  return [...Object.keys(writes), ...update === undefined ? [] : [update.key]];
}

function matches(read: Read, value: Value): boolean {
  if (typeof read === "object" && read !== null) return value !== null && value !== read.otherThan;
  return read === PRESENT ? value !== null : read === value;
}

/**
 * True if another operation has read a value that `writer` wrote. A read that doesn't show the value can have many
 * sources, and so can an update: they need just the writes that may have been the last ones before them.
 */
function explainsRead(writer: Operation, history: readonly Operation[]): boolean {
  const mayPrecede = (reader: Operation, key: string) =>
    writer.startMs <= reader.endMs &&
    !history.some(({ writes, startMs, endMs }) => key in writes && startMs > writer.endMs && endMs < reader.startMs);
  return changedKeys(writer).some((key) =>
    history.some((reader) => {
      const [read, value] = [reader.reads[key], writer.writes[key]];
      if (reader === writer) return false;
      if (reader.update?.key === key && mayPrecede(reader, key)) return true;
      if (read === undefined) return false;
      if (value === undefined) return mayPrecede(reader, key);
      if (typeof read === "string") return read === value;
      return (isAcknowledged(writer) || matches(read as Read, value)) && mayPrecede(reader, key);
    })
  );
}
