/**
 * SORT and SORT_RO.
 *
 * Elements that compare equal are ordered by their bytes, so that all replicas return and store the same order. (Redis
 * does so only when it sorts by number.)
 */
import { ByteList } from "../../../core/lib/byte_list.ts";
import { ByteWriter, concatBytes, decodeLatin1, equalBytes, NO_BYTES, STAR } from "../../../core/lib/bytes.ts";
import { CommandError, fail, syntaxError, wrongType } from "../../../core/storage/embedded/command_error.ts";
import { End } from "../../../core/storage/embedded/data_types/lists.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { parseDouble } from "../../../core/storage/embedded/numbers.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { Dialect } from "../wire/dialect.ts";
import type { Call, Handler } from "./call.ts";

type BulkWriter = Pick<ByteList, "bulk">;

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
  readonly #key = new ByteWriter();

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
  /** Writes the value for an element. Returns false if the key or field doesn't exist or has another type. */
  write(elements: ByteList, index: number, { keyspace, strings, hashes }: Dataset, out: BulkWriter): boolean {
    if (this.#isElement) elements.write(index, out);
    if (!this.hasStar) return this.#isElement;
    const key = this.#key;
    key.clear();
    key.copy(this.#prefix);
    key.copy(elements.bytes, elements.startOf(index), elements.startOf(index + 1));
    key.copy(this.#suffix);
    const id = keyspace.findRange(key.bytes, 0, key.length);
    if (this.#field !== undefined) {
      const field = keyspace.type === KeyType.Hash ? hashes.find(id, this.#field) : 0;
      if (field !== 0) hashes.writeValue(id, field, out);
      return field !== 0;
    }
    if (keyspace.type !== KeyType.String) return false;
    if (keyspace.records.isCold(id)) out.bulk(strings.copy(id));
    else out.bulk(strings.bytesOf(id), strings.startOf(id), strings.startOf(id) + keyspace.count);
    return true;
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
  const { type, count } = keyspace;
  if (type !== 0 && type !== KeyType.List && type !== KeyType.Set && type !== KeyType.SortedSet) {
    throw new CommandError(wrongType);
  }
  const from = Math.min(count, options.offset);
  const end = options.limit < 0 ? count : Math.min(count, from + options.limit);
  const elements = new ByteList();
  const isSorted = options.by?.hasStar !== false;
  let page: number[];
  if (isSorted || type === KeyType.Set) {
    readElements(dataset, id, 0, count, elements);
    // A set has no order. Sort it anyway, so that the stored list and scripts are the same on all replicas.
    const compare = comparisonOf(elements, isSorted ? options : { ...options, alpha: true, by: undefined }, call);
    page = lowestIndexes(count, end, compare).slice(from);
  } else {
    const length = end - from;
    readElements(dataset, id, options.descending ? count - end : from, length, elements);
    page = Array.from({ length }, (_, i) => options.descending ? length - 1 - i : i);
  }
  call.checkKeys?.(keysOfPatterns(elements, options), dataset.number);
  if (options.storeArg !== 0) store(call, elements, page, options);
  else write(call, elements, page, options);
}

function* keysOfPatterns(elements: ByteList, { by, get }: SortOptions): Iterable<Uint8Array> {
  for (const pattern of [by, ...get]) {
    for (let i = 0; pattern?.hasStar && i < elements.length; i++) {
      yield pattern.keyFor(elements.bytes.subarray(elements.startOf(i), elements.startOf(i + 1)));
    }
  }
}

/** Reads a range of the list or sorted set that was found last, or a whole set. */
function readElements(dataset: Dataset, id: number, from: number, count: number, out: ByteList): void {
  const { keyspace, lists, sets, sortedSets } = dataset;
  if (count === 0) return;
  if (keyspace.type === KeyType.List) return lists.write(id, keyspace.count, from, from + count - 1, out);
  if (keyspace.type === KeyType.Set) return sets.elementsOf(id).forEach((member) => sets.writeName(id, member, out));
  sortedSets.select(id, from, count);
  sortedSets.read(id);
  for (let member = sortedSets.next(); member !== 0; member = sortedSets.next()) sortedSets.writeName(id, member, out);
}

/** Compares two elements, given their indexes. */
type Comparison = (a: number, b: number) => number;

function comparisonOf(
  elements: ByteList,
  { by, alpha, descending }: SortOptions,
  { dataset, dialect }: Call,
): Comparison {
  const weights = by === undefined ? elements : new ByteList();
  // A missing weight is 0. With ALPHA it comes first.
  const numbers = new Float64Array(elements.length);
  for (let i = 0; i < numbers.length; i++) {
    if (by?.write(elements, i, dataset, weights) === false) weights.bulk(NO_BYTES);
    else numbers[i] = alpha ? 1 + prefixOf(weights, i) : parseWeight(weights, i, dialect);
  }
  const sign = descending ? -1 : 1;
  return (a, b) => {
    if (numbers[a] !== numbers[b]) return numbers[a]! < numbers[b]! ? -sign : sign;
    return Math.imul(sign, (alpha ? weights.compare(a, b) : 0) || elements.compare(a, b));
  };
}
/** The first six bytes as a number, which decides most comparisons. */
function prefixOf(list: ByteList, index: number): number {
  const start = list.startOf(index);
  let prefix = 0;
  for (let i = start; i < start + 6; i++) prefix = 256 * prefix + (i < list.startOf(index + 1) ? list.bytes[i]! : 0);
  return prefix;
}

/** Returns the first `wanted` of `count` indexes in sorted order, in O(count log wanted). */
function lowestIndexes(count: number, wanted: number, compare: Comparison): number[] {
  let kept: number[] = [];
  let highest = -1;
  for (let index = 0; index < count && wanted > 0; index++) {
    if (highest >= 0 && compare(index, highest) >= 0) continue;
    if (kept.push(index) < 2 * wanted + 64) continue;
    kept = mergeSort(kept, compare).slice(0, wanted);
    highest = kept.at(-1)!;
  }
  return mergeSort(kept, compare).slice(0, wanted);
}
/** Faster than `Array.sort`, which can't inline the comparison. Overwrites `source`. */
function mergeSort(source: number[], compare: Comparison): number[] {
  const { length } = source;
  let target = source.slice();
  for (let width = 1; width < length; width *= 2) {
    for (let i = 0; i < length;) {
      const middle = Math.min(i + width, length);
      const end = Math.min(middle + width, length);
      for (let left = i, right = middle; i < end; i++) {
        const takesLeft = right === end || (left < middle && compare(source[left]!, source[right]!) <= 0);
        target[i] = source[takesLeft ? left++ : right++]!;
      }
    }
    [source, target] = [target, source];
  }
  return source;
}

const notDouble = "ERR One or more scores can't be converted into double";

/** In older versions, an empty weight is 0, spaces are skipped, and a zero byte ends the number. */
function parseWeight(weights: ByteList, index: number, dialect: Dialect): number {
  const number = parseDouble(weights.bytes, weights.startOf(index), weights.startOf(index + 1), dialect.needsDecimals);
  if (number !== undefined || dialect.checksWeights) return number ?? fail(notDouble);
  const weight = weights.view(index);
  const end = weight.indexOf(0);
  const text = end < 0 ? weight : weight.subarray(0, end);
  if (text.length === 0) return 0;
  const spaces = /^[ \t\n\v\f\r]*/.exec(decodeLatin1(text))![0].length;
  return parseDouble(text.subarray(spaces)) ?? fail(notDouble);
}

function write({ out, dataset }: Call, elements: ByteList, page: readonly number[], { get }: SortOptions): void {
  out.array(page.length * Math.max(1, get.length));
  for (const index of page) {
    if (get.length === 0) elements.write(index, out);
    for (const pattern of get) if (!pattern.write(elements, index, dataset, out)) out.nil();
  }
}

/** Stores the result as a list; a missing value as the empty string. Removes the destination if the result is empty. */
function store(call: Call, elements: ByteList, page: readonly number[], { get, storeArg }: SortOptions): void {
  const { dataset, dataset: { keyspace, lists } } = call;
  const values = new ByteList();
  for (const index of page) {
    if (get.length === 0) elements.write(index, values);
    for (const pattern of get) if (!pattern.write(elements, index, dataset, values)) values.bulk(NO_BYTES);
  }
  keyspace.delete(call.arg(storeArg));
  if (values.length > 0) {
    const id = keyspace.create(call.arg(storeArg), KeyType.List);
    for (let i = 0; i < values.length; i++) lists.push(id, End.Right, values.view(i));
    keyspace.setCount(id, values.length);
  }
  call.out.integer(values.length);
}

export const sort: Handler = (call) => run(call, true);
export const sortRo: Handler = (call) => run(call, false);
