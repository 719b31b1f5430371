/**
 * Counts the steps that code takes, which unlike its time are the same in every run. A step is a call of a function, a
 * pass of a loop, or a built-in's work on one element or on `BYTES_PER_STEP` bytes. The counters are added to a bundled
 * copy of the code. Work inside WebAssembly, regular expressions and methods of strings isn't counted.
 */
import { Buffer } from "node:buffer";
import { pathToFileURL } from "node:url";
import { type AnyNode, parse } from "acorn";
import { bundle } from "../../../conf/tools/build/bundle.ts";

const BYTES_PER_STEP = 32;

type Sequence = ArrayLike<unknown> & { readonly BYTES_PER_ELEMENT?: number };

/** The steps for `count` elements of an array or a typed array. */
function stepsFor({ BYTES_PER_ELEMENT = BYTES_PER_STEP }: Sequence, count: number): number {
  return Math.max(0, count) * BYTES_PER_ELEMENT / BYTES_PER_STEP;
}
/** The steps to create or to read a whole value. */
function stepsOf(value: unknown): number {
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return value.byteLength / BYTES_PER_STEP;
  if (typeof value === "string") return value.length / BYTES_PER_STEP;
  return Array.isArray(value) ? value.length : value instanceof Map || value instanceof Set ? value.size : 0;
}

/** The steps of a built-in method, from its receiver, its result and its first arguments. */
type Cost = (self: Sequence, result: unknown, a?: number, b?: number, c?: number) => number;

const ofResult: Cost = (_, result) => stepsOf(result);
const ofArgument: Cost = (_, __, source) => stepsOf(source);
const ofRange: Cost = (self, _, __, start = 0, end = self.length) => stepsFor(self, end - start);
const ofSearch: Cost = (self, at, _, from = 0) => stepsFor(self, (at === -1 ? self.length : at as number) - from);
const ofSequences: Readonly<Record<string, Cost>> = {
  copyWithin: ofRange,
  fill: ofRange,
  includes: stepsOf,
  indexOf: ofSearch,
  join: stepsOf,
  lastIndexOf: (self, at, _, from = self.length) => stepsFor(self, from - (at as number)),
  reverse: stepsOf,
  slice: ofResult,
  sort: stepsOf,
  toReversed: stepsOf,
  toSorted: stepsOf,
};
/** V8 hashes only the low 64 bits of a bigint, so longer ones can all collide. */
const ofInsertion: Cost = (_, __, key: unknown) => {
  if (typeof key === "bigint" && key >> 64n > 0n) throw new Error("a key of over 64 bits makes a Map or a Set linear");
  return 1;
};
const TypedArray = Object.getPrototypeOf(Uint8Array);
const builtIns: readonly (readonly [owner: object, Readonly<Record<string, Cost>>])[] = [
  [TypedArray.prototype, { ...ofSequences, set: ofArgument }],
  [TypedArray, { from: ofResult }],
  [Array.prototype, { ...ofSequences, concat: ofResult, flat: ofResult, shift: stepsOf, unshift: stepsOf }],
  [Array.prototype, { splice: (self, removed, start = 0) => stepsFor(self, self.length - start) + stepsOf(removed) }],
  [Array, { from: ofResult }],
  [Map.prototype, { set: ofInsertion }],
  [Set.prototype, { add: ofInsertion }],
  [Iterator.prototype, { toArray: ofResult }],
  [Buffer.prototype, { indexOf: ofSearch, toString: ofResult }],
  [TextDecoder.prototype, { decode: ofResult }],
  [TextEncoder.prototype, { encode: ofResult }],
];

/** Until it is disposed, the built-in methods of this process count too. */
export class StepCounter implements Disposable {
  steps = 0;
  readonly #originals = new DisposableStack();

  /** Imports a module, with counters in it and in all its imports. `folder` receives the copy. */
  async load<Module>(path: string, folder: string): Promise<Module> {
    await bundle([path], folder);
    const copy = `${folder}/${path.split("/").at(-1)!.replace(/ts$/, "js")}`;
    await Deno.writeTextFile(copy, withCounters(await Deno.readTextFile(copy)));
    Object.assign(globalThis, { stepCounter: this });
    const module = await import(pathToFileURL(copy).href);
    for (const [owner, costs] of builtIns) {
      for (const [name, cost] of Object.entries(costs)) this.#wrap(owner, name, cost);
    }
    return module;
  }
  #wrap(owner: object, name: string, cost: Cost): void {
    const original = Reflect.get(owner, name);
    const add = (steps: number) => this.steps += steps;
    Reflect.set(owner, name, function (this: Sequence, a?: number, b?: number, c?: number) {
      const result = original.apply(this, arguments);
      add(cost(this, result, a, b, c));
      return result;
    });
    this.#originals.defer(() => Reflect.set(owner, name, original));
  }

  /** The copy calls this with each array, map or set that it has filled in one expression. */
  created<T>(value: T): T {
    this.steps += stepsOf(value);
    return value;
  }

  [Symbol.dispose](): void {
    this.#originals.dispose();
  }
}

function withCounters(source: string): string {
  const insertions: [offset: number, text: string][] = [];
  const visit = (node: AnyNode, parent?: AnyNode) => {
    const isBody = parent !== undefined && /^For|While|Function/.test(parent.type) &&
      Reflect.get(parent, "body") === node;
    const ends: string[] = [];
    const surround = (before: string, after: string) => {
      insertions.push([node.start, before]);
      ends.unshift(after);
    };
    if (isBody && node.type === "BlockStatement") insertions.push([node.start + 1, "$counter.steps++;"]);
    else if (isBody && node.type.endsWith("Statement")) surround("{$counter.steps++;", "}");
    else if (isBody) surround("($counter.steps++,", ")");
    if (createsMany(node)) surround(" $counter.created(", ")");
    for (const child of Object.values(node).flat()) if (typeof child?.type === "string") visit(child, node);
    for (const text of ends) insertions.push([node.end, text]);
  };
  visit(parse(source, { ecmaVersion: "latest", sourceType: "module" }));
  insertions.sort(([a], [b]) => a - b);
  const parts = insertions.map(([offset, text], i) => source.slice(insertions[i - 1]?.[0] ?? 0, offset) + text);
  return `const $counter = globalThis.stepCounter;${parts.join("")}${source.slice(insertions.at(-1)![0])}`;
}

/** True for `[...values]` and `new Set(values)`. A typed array with more arguments is a view, and copies nothing. */
function createsMany(node: AnyNode): boolean {
  if (node.type === "ArrayExpression") return node.elements.some((element) => element?.type === "SpreadElement");
  return node.type === "NewExpression" && node.arguments.length === 1 && node.callee.type === "Identifier" &&
    /Array$|^Map$|^Set$/.test(node.callee.name) &&
    !(node.arguments[0]!.type === "MemberExpression" && Reflect.get(node.arguments[0]!.property, "name") === "buffer");
}
