/**
 * SORT and SORT_RO.
 *
 * Elements that compare equal are ordered by their bytes, so that all replicas return and store the same order. (Redis
 * does so only when it sorts by number.)
 */
import { compareBytes, concatBytes, decodeLatin1, equalBytes, NO_BYTES, STAR } from "../../../../core/lib/bytes.ts";
import { CommandError, fail, syntaxError, wrongType } from "../../../../core/storage/embedded/command_error.ts";
import type { Dataset } from "../../../../core/storage/embedded/dataset.ts";
import { parseDouble } from "../../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import type { Call, Handler } from "../call.ts";
import { readValue, writeValue } from "../../../../core/storage/embedded/values.ts";
import type { Dialect } from "../../dialect.ts";

class SortOptions {
  /** Undefined: sort by the elements themselves. A pattern without a star disables sorting. */
  by: KeyPattern | undefined;
  readonly get: KeyPattern[] = [];
  descending = false;
  /** Compare bytes, not numbers. */
  alpha = false;
  offset = 0;
  /** Negative for no limit. */
  limit = -1;
  /** Argument with the destination key; 0 for none. */
  storeArg = 0;
}

function readOptions(call: Call, allowStore: boolean): SortOptions {
  const options = new SortOptions();
  for (let i = 2; i < call.argCount; i++) {
    const word = call.word(i);
    const left = call.argCount - i - 1;
    if (word === "asc") options.descending = false;
    else if (word === "desc") options.descending = true;
    else if (word === "alpha") options.alpha = true;
    else if (word === "limit" && left >= 2) {
      options.offset = Math.max(0, call.count(i + 1));
      options.limit = call.count(i + 2);
      i += 2;
    } else if (word === "store" && left >= 1 && allowStore) options.storeArg = ++i;
    else if (word === "by" && left >= 1) options.by = new KeyPattern(call.arg(++i));
    else if (word === "get" && left >= 1) options.get.push(new KeyPattern(call.arg(++i)));
    else throw new CommandError(syntaxError);
  }
  return options;
}

const HASH_SIGN = 35;
const ARROW = new Uint8Array([45, 62]);

/**
 * A pattern of the options BY and GET. For each element, `weight_*` refers to a string, `user:*->age` to a field of a
 * hash, and `#` to the element itself. Only the first star is replaced, and only an arrow after it that is followed by
 * a field name counts.
 */
export class KeyPattern {
  readonly hasStar: boolean;
  readonly #isElement: boolean;
  readonly #prefix: Uint8Array;
  readonly #suffix: Uint8Array;
  readonly #field: Uint8Array | undefined;

  /** Keeps views of `pattern`, without copying it. */
  constructor(pattern: Uint8Array) {
    const star = pattern.indexOf(STAR);
    this.hasStar = star >= 0;
    this.#isElement = pattern.length === 1 && pattern[0] === HASH_SIGN;
    const arrow = findArrow(pattern, star + 1);
    this.#prefix = pattern.subarray(0, Math.max(0, star));
    this.#suffix = pattern.subarray(star + 1, arrow);
    this.#field = arrow === pattern.length ? undefined : pattern.subarray(arrow + ARROW.length);
  }

  keyFor(element: Uint8Array): Uint8Array {
    return concatBytes(this.#prefix, element, this.#suffix);
  }
  /** Returns undefined if the key or field doesn't exist or has another type. */
  valueFor(element: Uint8Array, { keyspace, strings, hashes }: Dataset): Uint8Array | undefined {
    if (this.#isElement) return element;
    if (!this.hasStar) return undefined;
    const key = this.keyFor(element);
    const id = keyspace.find(key);
    if (this.#field !== undefined) {
      return keyspace.type === KeyType.Hash ? hashes.get(id, this.#field) : undefined;
    }
    return keyspace.type === KeyType.String ? strings.get(key) : undefined;
  }
}

/** The offset of the first arrow from `from` on that is followed by a field name, else the pattern's length. */
function findArrow(pattern: Uint8Array, from: number): number {
  for (let offset = from; offset + ARROW.length < pattern.length; offset++) {
    if (equalBytes(pattern, offset, offset + ARROW.length, ARROW)) return offset;
  }
  return pattern.length;
}

function run(call: Call, allowStore: boolean): void {
  const { dataset } = call;
  const { keyspace } = dataset;
  const options = readOptions(call, allowStore);
  const id = keyspace.find(call.arg(1));
  const { type } = keyspace;
  if (type !== 0 && type !== KeyType.List && type !== KeyType.Set && type !== KeyType.SortedSet) {
    throw new CommandError(wrongType);
  }
  // The elements are in list order, or ordered by score.
  const elements = id === 0 ? [] : readValue(dataset).elements;
  const sorted = sortElements(elements, type, options, call);
  const end = options.limit < 0 ? sorted.length : options.offset + options.limit;
  const page = sorted.slice(options.offset, end);
  if (options.storeArg !== 0) store(call, page, options);
  else write(call, page, options);
}

function sortElements(elements: readonly Uint8Array[], type: KeyType | 0, options: SortOptions, call: Call) {
  if (options.by?.hasStar !== false) return sortedBy(elements, options, call);
  // A set has no order. Sort it anyway, so that the stored list and scripts are the same on all replicas.
  if (type === KeyType.Set) return sortedBy(elements, { ...options, alpha: true, by: undefined }, call);
  return options.descending ? elements.toReversed() : elements;
}

function sortedBy(elements: readonly Uint8Array[], options: SortOptions, { dataset, dialect }: Call): Uint8Array[] {
  const { by, alpha, descending } = options;
  const sign = descending ? -1 : 1;
  const weights = elements.map((element) => by === undefined ? element : by.valueFor(element, dataset));
  const items = elements.map((element, i) => ({
    element,
    weight: weights[i],
    number: alpha ? 0 : parseWeight(weights[i], dialect),
  }));
  items.sort((a, b) =>
    sign *
    (a.number - b.number || (alpha ? compareWeights(a.weight, b.weight) : 0) || compareBytes(a.element, b.element))
  );
  return items.map(({ element }) => element);
}

const notDouble = "ERR One or more scores can't be converted into double";

/** A missing weight is 0. In older versions, so is an empty one, spaces are skipped, and a zero byte ends the number. */
function parseWeight(weight: Uint8Array | undefined, dialect: Dialect): number {
  if (weight === undefined) return 0;
  if (dialect.checksWeights) return parseDouble(weight, 0, weight.length, dialect.needsDecimals) ?? fail(notDouble);
  const end = weight.indexOf(0);
  const text = end < 0 ? weight : weight.subarray(0, end);
  if (text.length === 0) return 0;
  const spaces = /^[ \t\n\v\f\r]*/.exec(decodeLatin1(text))![0].length;
  return parseDouble(text.subarray(spaces)) ?? fail(notDouble);
}

/** A missing weight comes first. */
function compareWeights(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined || b === undefined) return a === b ? 0 : a === undefined ? -1 : 1;
  return compareBytes(a, b);
}

function write(call: Call, elements: readonly Uint8Array[], { get }: SortOptions): void {
  const { out, dataset } = call;
  out.array(elements.length * Math.max(1, get.length));
  for (const element of elements) {
    if (get.length === 0) out.bulk(element);
    for (const pattern of get) call.bulkOrNil(pattern.valueFor(element, dataset));
  }
}

/** Stores the result as a list; a missing value as the empty string. Removes the destination if the result is empty. */
function store(call: Call, elements: readonly Uint8Array[], { get, storeArg }: SortOptions): void {
  const { dataset } = call;
  const values = get.length === 0
    ? elements
    : elements.flatMap((element) => get.map((pattern) => pattern.valueFor(element, dataset) ?? NO_BYTES));
  const destination = call.arg(storeArg);
  dataset.keyspace.delete(destination);
  if (values.length > 0) writeValue(dataset, destination, { type: KeyType.List, elements: values, scores: [] }, 0);
  call.out.integer(values.length);
}

export const sort: Handler = (call) => run(call, true);
export const sortRo: Handler = (call) => run(call, false);
