/** Chooses the tokens of a rack, and finds the key ranges that get another owner. */

/** The number of tokens. */
export const RING_SIZE = 2 ** 32;
/** A node whose share is this close to an even one stays as it is. */
const TOLERANCE = RING_SIZE / 1000;

/** The tokens of each node of a rack, by its address. */
export type RackTokens = ReadonlyMap<string, readonly number[]>;

/** The tokens from `first` to `last`, which can wrap around. */
export interface Range {
  readonly first: number;
  readonly last: number;
  readonly size: number;
  readonly owner: string;
}
export interface Move extends Omit<Range, "owner"> {
  readonly from: string;
  readonly to: string;
}

/** A node owns the tokens after the previous token of its rack, up to its own. */
export function rangesOf(rack: RackTokens): Range[] {
  const ends = [...rack].flatMap(([owner, tokens]) => tokens.map((last) => ({ owner, last })))
    .sort((a, b) => a.last - b.last);
  return ends.map(({ owner, last }, i) => {
    const previous = ends.at(i - 1)!.last;
    return {
      owner,
      last,
      first: (previous + 1) % RING_SIZE,
      size: (last - previous + RING_SIZE) % RING_SIZE || RING_SIZE,
    };
  });
}

/** The number of tokens that a node owns. */
export function sizeOf(rack: RackTokens, node: string): number {
  return rangesOf(rack).reduce((sum, { owner, size }) => owner === node ? sum + size : sum, 0);
}

/**
 * Gives `receivers` additional tokens until they have an even share. Each new token cuts off the start of a range whose
 * owner has too much, so the other nodes keep their tokens and no key moves unnecessarily. Only the ranges of the
 * nodes in `pool` are shared.
 */
export function balance(
  rack: RackTokens,
  receivers: readonly string[] = [...rack.keys()],
  pool: readonly string[] = [...rack.keys()],
): RackTokens {
  const result = new Map(rack);
  const sharedRanges = () => rangesOf(result).filter(({ owner }) => pool.includes(owner));
  const even = Math.floor(sharedRanges().reduce((sum, { size }) => sum + size, 0) / pool.length);
  for (const receiver of receivers) {
    for (let missing; (missing = even - sizeOf(result, receiver)) > TOLERANCE;) {
      const [ranges, excess] = [sharedRanges(), new Map<string, number>()];
      for (const { owner, size } of ranges) excess.set(owner, (excess.get(owner) ?? -even) + size);
      const cuts = ranges.map(({ first, size, owner }) => ({
        first,
        size: Math.min(size - 1, excess.get(owner)!, missing),
      }));
      const { first, size } = cuts.reduce((largest, cut) => cut.size > largest.size ? cut : largest);
      if (size <= 0) break;
      result.set(receiver, [...result.get(receiver)!, (first + size - 1) % RING_SIZE].sort((a, b) => a - b));
    }
  }
  return result;
}

/** Returns the ranges whose owner changes. Both racks must have tokens. */
export function movesOf(before: RackTokens, after: RackTokens): Move[] {
  const [old, now] = [rangesOf(before), rangesOf(after)];
  const ownerIn = (ranges: readonly Range[], token: number) =>
    (ranges.find(({ last }) => last >= token) ?? ranges[0]!).owner;
  const ends = new Set([...old, ...now].map(({ last }) => last));
  return rangesOf(new Map([["", [...ends]]]))
    .map(({ first, last, size }) => ({ first, last, size, from: ownerIn(old, last), to: ownerIn(now, last) }))
    .filter(({ from, to }) => from !== to);
}

/**
 * Returns the next free token after each token of these nodes. Nodes with the returned tokens inherit the ranges when
 * the given nodes leave.
 */
export function tokensAfter(rack: RackTokens, nodes: readonly (readonly number[])[]): number[][] {
  const taken = new Set([...rack.values()].flat());
  return nodes.map((tokens) =>
    tokens.map((token) => {
      while (taken.has(token)) token = (token + 1) % RING_SIZE;
      taken.add(token);
      return token;
    }).sort((a, b) => a - b)
  );
}

/** How far a node's share of the ring may deviate from an even share, as a fraction. */
const SHARE_TOLERANCE = 0.1;

/** True if `share` is close to 1, which stands for an even share of the ring. */
export function isEven(share: number): boolean {
  return Math.abs(share - 1) <= SHARE_TOLERANCE;
}
