/** Random arguments for the command generators: keys, values, numbers, times and options. */
import type { Random } from "../../../../core/system/random.ts";
import type { Arg, Args } from "../resp_client.ts";

/** The absolute expiry times that commands use. */
export const FUTURE_SECONDS = { first: 33_000_000_000, count: 1000 } as const;

export type KeyKind = "string" | "hash" | "list" | "set" | "zset";

/** Few keys, so that commands often use the same ones. One is binary, one empty, one has a hash tag. */
const keysOf: Readonly<Record<KeyKind, readonly Arg[]>> = {
  string: ["s", "s1", "s2", new Uint8Array([0, 255, 13, 10])],
  hash: ["h", "h1", "h{s}"],
  list: ["l", "l1", "l2"],
  set: ["t", "t1", "t2", "t3"],
  zset: ["z", "z1", "z2"],
};
const kinds = Object.keys(keysOf) as KeyKind[];
/** All keys that generators use. */
export const allKeys: readonly Arg[] = [...kinds.flatMap((kind) => keysOf[kind]), "", "none"];

const words = ["", "a", "b", "c", "foo", "hello", "world", "0", "1", "-1", "3.5", "10", "A"];
const binary: readonly Uint8Array[] = [
  new Uint8Array([0]),
  new Uint8Array([255, 0, 13, 10, 128]),
  new Uint8Array([0xc3, 0xa9]),
  new Uint8Array(100).fill(97),
];
const limits = [
  "9223372036854775807",
  "-9223372036854775808",
  "9223372036854775806",
  "4294967296",
  "-2147483649",
];
/** Texts that Redis doesn't accept as an integer. */
const invalidIntegers = [
  "",
  "abc",
  "1.5",
  " 1",
  "1 ",
  "0x10",
  "1e3",
  "+1",
  "01",
  "-0",
  "9223372036854775808",
  "99999999999999999999",
  "-",
  "nan",
];
const floats = [
  "0",
  "1",
  "-1",
  "1.5",
  "-2.25",
  "3.14159",
  "0.1",
  "1e3",
  "-1e-3",
  "1e17",
  "123456789.123",
  ".5",
  "5.",
  "17",
];
/** Infinities, and texts that Redis doesn't accept as a float. */
const unusualFloats = ["inf", "-inf", "+inf", "nan", "abc", "", "0x1p3", " 1", "1.5.5", "1e", "-"];

export class Choose {
  readonly random: Random;
  #timeCount = 0;

  constructor(random: Random) {
    this.random = random;
  }

  below(limit: number): number {
    return this.random.below(limit);
  }
  /** True with a probability of 1 in `n`. */
  onceIn(n: number): boolean {
    return this.below(n) === 0;
  }
  of<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }
  /** An array of `min` to `max` results of `make`. */
  some<T>(min: number, max: number, make: () => T): T[] {
    return Array.from({ length: min + this.below(max - min + 1) }, make);
  }
  /** Returns `args` with a probability of 1 in `n`, else nothing: `...choose.maybe(3, "COUNT", 5)`. */
  maybe(n: number, ...args: Arg[]): Arg[] {
    return this.onceIn(n) ? args : [];
  }
  /** Includes each option with a probability of 1 in `n`, in random order and letter case. */
  options(n: number, ...options: readonly Args[]): Arg[] {
    const chosen = options.filter(() => this.onceIn(n));
    for (let i = chosen.length - 1; i > 0; i--) {
      const j = this.below(i + 1);
      [chosen[i], chosen[j]] = [chosen[j]!, chosen[i]!];
    }
    return chosen.flatMap(([word, ...rest]) => [this.word(String(word)), ...rest]);
  }
  /** The word in upper, lower or mixed case. */
  word(word: string): string {
    if (this.onceIn(3)) return word.toLowerCase();
    return this.onceIn(6) ? word[0]!.toLowerCase() + word.slice(1).toUpperCase() : word.toUpperCase();
  }

  /** Usually a key that is only used for this type; sometimes any key, so that commands meet other types. */
  key(kind: KeyKind): Arg {
    return this.onceIn(10) ? this.anyKey() : this.of(keysOf[kind]);
  }
  anyKey(): Arg {
    return this.of(allKeys);
  }

  value(): Arg {
    switch (this.below(6)) {
      case 0:
        return this.of(binary);
      case 1:
        return this.number();
      case 2:
        return "x".repeat(this.below(80));
      default:
        return this.of(words);
    }
  }
  /** A member or field. There are few, so that commands often use the same ones. */
  member(): Arg {
    return this.onceIn(12) ? this.of(binary) : this.of(["a", "b", "c", "d", "e", "1", "2", "3", "10", "-5", "foo", ""]);
  }
  /** Usually a small integer; sometimes one near the 64-bit limits, or an invalid one. */
  number(): string {
    if (this.onceIn(25)) return this.of(invalidIntegers);
    return this.onceIn(15) ? this.of(limits) : String(this.below(41) - 20);
  }
  /** Usually a small index, which may be negative. */
  index(): string {
    return this.onceIn(20) ? this.number() : String(this.below(17) - 8);
  }
  /** Usually a small positive integer. */
  count(): string {
    return this.onceIn(12) ? this.number() : String(1 + this.below(6));
  }
  float(): string {
    return this.onceIn(15) ? this.of(unusualFloats) : this.of(floats);
  }

  /**
   * A delay that doesn't end while the test runs. Each result differs from all earlier ones by at least ten minutes, so
   * that commands that compare expiry times don't depend on when they ran.
   */
  secondsFromNow(): number {
    return (2 + (this.#timeCount++ * 7919) % 100_003) * 600;
  }
  millisecondsFromNow(): number {
    return this.secondsFromNow() * 1000;
  }
  /** Seconds since 1970, in the distant future. */
  futureSeconds(): number {
    return FUTURE_SECONDS.first + this.below(FUTURE_SECONDS.count);
  }
  futureMilliseconds(): number {
    return this.futureSeconds() * 1000 + this.below(1000);
  }
  /** Seconds since 1970. */
  pastSeconds(): number {
    return 1 + this.below(1000);
  }
}

const wrongArgs: readonly Arg[] = ["extra", "0", "-1", ...invalidIntegers];

/** With a probability of 1 in `n`, removes, repeats, replaces or adds an argument. */
export function withMistake(choose: Choose, args: Args, n: number): Args {
  if (!choose.onceIn(n) || args.length < 2) return args;
  const index = 1 + choose.below(args.length - 1);
  switch (choose.below(4)) {
    case 0:
      return args.toSpliced(index, 1);
    case 1:
      return args.toSpliced(index, 0, args[index]!);
    case 2:
      return args.toSpliced(index, 1, choose.of(wrongArgs));
    default:
      return [...args, choose.of(wrongArgs)];
  }
}
