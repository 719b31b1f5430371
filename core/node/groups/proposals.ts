/**
 * A pure function that generalizes sampled requests to the narrowest groups which give each of them one owner.
 *
 *     bull:mail:wait + bull:mail:17       the prefix bull:mail:
 *     limit:ann + limit:ann:minute        the prefix limit:, spread by the id that follows it
 *     queues + queue:default              these two names
 *     day:0131:hits + day:0131:bytes      the prefix day:, spread by id; or these two names
 *     i17 + d5 + usedSpace                their database; or the prefixes i and d, and that name
 *
 * Names are cut into parts at their separators. A prefix is *open* if the part after it looks like an id. Each name is
 * reduced to its shortest open prefix, or else stays whole. The patterns that requests connect then form a group.
 *
 * *Pairs* of pipelined writes are weaker evidence. Those of commands connect only whole names, so that a cache stays
 * spread. Those of scripts connect nothing, but count against spreading a group by id: a client has one try in flight,
 * so each change of owner in its pipeline costs a round trip.
 */
import type { UsageSample } from "../../reports/grouping_report.ts";
import { KEY_BYTES_MAX } from "./sampler.ts";

/** A sampled request. */
export interface Use {
  readonly database: number;
  /** The hashed parts of its keys (automatic_groups.ts), each once. */
  readonly names: readonly string[];
  /** The requests per second that it stands for. */
  readonly rate: number;
  /** The sampling period that it is from, counted backward from 0. */
  readonly period: number;
  /** See `UsageSample.isBatch`. */
  readonly isBatch?: boolean | undefined;
  readonly isPartial?: UsageSample["isPartial"];
  readonly pair?: UsageSample["pair"];
}

/** A group without a token. */
export interface Shape {
  readonly names: readonly string[];
  readonly prefixes: readonly string[];
  readonly separator?: string;
  readonly database?: number | undefined;
}
export interface Proposal {
  /** The alternatives. Of two with the same gain, the first is better. */
  readonly shapes: readonly Shape[];
  readonly uses: readonly Use[];
  /** True for a whole database, which serves the requests that narrower groups leave apart. */
  readonly isFallback: boolean;
}

/** A word in front of a number, or the text up to and including a separator, or the rest. */
const PART = /[A-Za-z]{3,}(?=\d)|^[A-Za-z]+(?=\d+(?![A-Za-z\d]))|[A-Za-z\d]*[^A-Za-z\d]|[A-Za-z\d]+/g;
/** The start of a part that may be a time. */
const NUMBER = /(?<=^[A-Za-z]*|[^A-Za-z\d]|[A-Za-z]{3})\d\d/;
/** Such a prefix also matches unrelated keys. */
const SHORT_PREFIX = /^[A-Za-z]{1,2}$/;
const SEPARATORS = [...":./|#_-"];
/** A pattern or a part is rare if fewer samples have it. */
const SAMPLES_MIN = 3;
/** A prefix is open if it is followed by this many parts that are rare or have digits, or by that many of any kind. */
const IDS_MIN = 6;
const PARTS_MIN = 24;
/** A pair of commands counts if the same two names recur this often per second. */
const PAIR_RATE_MIN = 20;

/** A node of the tree of parts. */
class Prefix {
  readonly next = new Map<string, Prefix>();
  samples = 0;
  lastUse: Use | undefined;
  #isOpen: boolean | undefined;

  constructor(readonly text: string) {}

  /** To be read once the tree is complete. */
  get isOpen(): boolean {
    return this.#isOpen ??= this.next.size >= PARTS_MIN ||
      [...this.next].filter(([part, { samples }]) => samples < SAMPLES_MIN || /\d/.test(part)).length >= IDS_MIN;
  }
}

export function rateOf(uses: readonly Use[]): number {
  return uses.reduce((sum, { rate }) => sum + rate, 0);
}

/** Drops the pairs of commands whose names don't recur, or have ids. */
export function withoutChancePairs(all: readonly Use[]): Use[] {
  const fixed = [...findPatterns(all.filter(({ pair }) => pair === "commands"))]
    .filter(([, own]) => !own.some(({ isOpen }) => isOpen)).map(([use]) => use);
  const recurring = [...Map.groupBy(fixed, ({ names }) => JSON.stringify(names)).values()]
    .filter((equal) => equal.length >= SAMPLES_MIN && rateOf(equal) >= PAIR_RATE_MIN);
  return [...all.filter(({ pair }) => pair !== "commands"), ...recurring.flat()];
}

export function isNumbered({ names, prefixes }: Shape): boolean {
  return [...names, ...prefixes].some((text) => NUMBER.test(text));
}

export function proposeGroups(all: readonly Use[]): Proposal[] {
  const joint = all.filter(({ names, isBatch }) => names.length > 1 && !isBatch);
  const databases = [
    ...Map.groupBy(joint.filter(({ pair }) => pair === undefined), ({ database }) => database).values(),
  ]
    .map((uses) => ({ shapes: databaseShapesOf(uses), uses, isFallback: true }));
  return [...proposePatterns(joint), ...databases.filter(({ shapes }) => shapes.length > 0)];
}
function proposePatterns(joint: readonly Use[]): Proposal[] {
  const patterns = [...findPatterns(joint)]
    .filter(([{ pair }, own]) => pair !== "commands" || !own.some(({ isOpen }) => isOpen));
  const sets = connect(patterns.filter(([{ pair }]) => pair !== "scripts").map(([, own]) => own));
  const served = patterns.filter(([, own]) => own.every((pattern) => sets.get(own[0]!)?.has(pattern)));
  return [...Map.groupBy(served, ([, own]) => sets.get(own[0]!)!)].map(([set, members]) => {
    const texts = (isOpen: boolean) => [...set].filter((one) => one.isOpen === isOpen).map(({ text }) => text).sort();
    const uses = members.map(([use]) => use);
    const narrow: Shape = { names: texts(false), prefixes: texts(true) };
    const shapes = [...withoutNumbers(narrow), narrow].flatMap((whole) => [...byIdShapesOf(whole, uses), whole]);
    const isVague = shapes[0]!.separator === undefined && shapes[0]!.prefixes.some((text) => SHORT_PREFIX.test(text));
    return { shapes: [...isVague ? databaseShapesOf(uses) : [], ...shapes], uses, isFallback: false };
  });
}

/** Returns the patterns of each request, unless it has a name for which there is none. */
function findPatterns(uses: readonly Use[]): Map<Use, Prefix[]> {
  const root = new Prefix("");
  const paths = new Map<string, Prefix[]>();
  for (const use of uses) {
    for (const name of use.names) {
      if (!paths.has(name)) paths.set(name, insert(root, name));
      for (const prefix of paths.get(name)!) {
        if (prefix.lastUse !== use) prefix.samples++;
        prefix.lastUse = use;
      }
    }
  }
  const patterns = new Map<Use, Prefix[]>();
  for (const use of uses) {
    const own = use.names.map((name) => paths.get(name)!).map((path) =>
      path.find(({ isOpen }) => isOpen) ?? path.at(-1)
    );
    const usable = own.filter((one) => one !== undefined).filter(({ text }) => text.length < KEY_BYTES_MAX);
    if (usable.length === own.length) patterns.set(use, [...new Set(usable)]);
  }
  return patterns;
}
function insert(root: Prefix, name: string): Prefix[] {
  let prefix = root;
  return (name.match(PART) ?? []).map((part) => {
    if (!prefix.next.has(part)) prefix.next.set(part, new Prefix(prefix.text + part));
    return prefix = prefix.next.get(part)!;
  });
}

/** Returns the set of patterns that each pattern is connected with. A rare combination connects nothing. */
function connect(combinations: readonly (readonly Prefix[])[]): Map<Prefix, ReadonlySet<Prefix>> {
  const sets = new Map<Prefix, ReadonlySet<Prefix>>();
  const textOf = (patterns: readonly Prefix[]) => JSON.stringify(patterns.map(({ text }) => text).sort());
  for (const equal of Map.groupBy(combinations, textOf).values()) {
    if (equal.length < SAMPLES_MIN) continue;
    const union = new Set(equal[0]!.flatMap((pattern) => [...sets.get(pattern) ?? [pattern]]));
    for (const pattern of union) sets.set(pattern, union);
  }
  return sets;
}

/** Database 0 is never a group, because applications that come later use it, too. */
function databaseShapesOf(uses: readonly Use[]): Shape[] {
  const { database } = uses[0]!;
  return database > 0 && uses.every((use) => use.database === database) ? [{ names: [], prefixes: [], database }] : [];
}
/** Cuts the patterns at their first number. A sample shows only one value of a time, but the next one will differ. */
function withoutNumbers({ names, prefixes }: Shape): Shape[] {
  const stems = [...names, ...prefixes].filter((text) => NUMBER.test(text))
    .map((text) => text.slice(0, text.search(NUMBER)));
  if (stems.length === 0 || stems.includes("")) return [];
  const isFixed = (text: string) => !NUMBER.test(text);
  return [{ names: names.filter(isFixed), prefixes: [...new Set([...stems, ...prefixes.filter(isFixed)])].sort() }];
}
/** The group that is spread by the id which most requests share among their keys, if any do. */
function byIdShapesOf({ prefixes }: Shape, all: readonly Use[]): Shape[] {
  const uses = all.filter(({ pair }) => pair !== "scripts");
  const rests = uses.map(({ names }) =>
    names.map((name) => {
      const prefix = prefixes.findLast((prefix) => name.startsWith(prefix));
      return prefix === undefined ? undefined : name.slice(prefix.length);
    })
  );
  const [best] = SEPARATORS.map((separator) => {
    const ids = rests.map((own) => {
      const id = own[0]?.split(separator, 1)[0];
      return own.every((rest) => rest === id || rest?.startsWith(id + separator)) ? id : undefined;
    });
    return {
      separator,
      share: rateOf(uses.filter((_, i) => ids[i] !== undefined)) / rateOf(uses),
      ids: new Set(ids).size,
    };
  }).sort((a, b) => b.share - a.share || b.ids - a.ids);
  return best!.share > 0 ? [{ names: [], prefixes, separator: best!.separator }] : [];
}
