/** What the command lines of all simulators share: their options for seeds, and the loop over the seeds. */
import { parseArgs } from "node:util";
import { messageOf } from "../../core/system/logger.ts";

type Args<Flag extends string, Option extends string> = Partial<Record<Flag, boolean> & Record<Option, string>>;

export interface Simulator<Flag extends string = string, Option extends string = string> {
  /** Describes its own options. */
  readonly help: string;
  /** The names of its options without a value, and with one. */
  readonly flags: readonly Flag[];
  readonly options: readonly Option[];
  /** How many seeds run by default, unless one of the options `single` is given. Default: 100. */
  readonly seedCount?: number;
  readonly single?: readonly NoInfer<Flag | Option>[];
  main(args: Args<Flag, Option | "seeds">, seeds: Seeds): Promise<void> | void;
}
export interface Seeds {
  readonly from: number;
  readonly count: number;
}

/** Returns a function that runs the simulator. Its `command` is printed by `--help`. */
export function commandLineOf<Flag extends string = never, Option extends string = never>(
  { help, flags, options, seedCount = 100, single = [], main }: Simulator<Flag, Option>,
): (command: string, argv: string[]) => Promise<void> {
  return async (command, argv) => {
    const { values } = parseArgs({
      args: argv,
      options: {
        ...Object.fromEntries(flags.map((name) => [name, { type: "boolean" } as const])),
        ...Object.fromEntries([...options, "seeds"].map((name) => [name, { type: "string" } as const])),
        from: { type: "string", default: "1" },
        help: { type: "boolean", short: "h" },
      },
    });
    if (values.help) {
      const exceptions = single.length > 0 ? `; 1 with --${single.join(", --")}` : "";
      return console.log(`Usage: ${command} [options]

  --seeds N        number of seeds to run (default ${seedCount}${exceptions})
  --from S         first seed (default 1)${help}`);
    }
    const args = values as Args<Flag, Option | "seeds">;
    const count = args.seeds ?? (single.some((name) => name in values) ? "1" : `${seedCount}`);
    await main(args, { from: integer("from", values.from), count: integer("seeds", count) });
  };
}

export function integer(name: string, text: string): number {
  if (!/^\d+$/.test(text)) throw new Error(`--${name}: expected an integer, got "${text}"`);
  return Number(text);
}

/** The names in an option's value, which has commas between them or is "all". Undefined without a value. */
export function select<T extends string>(
  option: string,
  value: string | undefined,
  all: readonly T[],
): T[] | undefined {
  if (value === undefined) return undefined;
  const names = value === "all" ? [...all] : value.split(",") as T[];
  if (names.every((name) => all.includes(name))) return names;
  throw new Error(`--${option}: expected ${all.join(", ")} or all, got "${value}"`);
}

/** Records one run. `counts` are added up over all runs. */
type RecordRun = (counts: Record<string, number>, violations?: readonly { readonly kind: string }[]) => void;

/** Calls `run` for each seed, and prints a summary. A run fails if it has a violation or throws. */
export async function runSeeds(
  { from, count }: Seeds,
  run: (seed: number, record: RecordRun) => Promise<void> | void,
): Promise<void> {
  const [sums, seedsByKind, startedAt] = [new Map<string, number>(), new Map<string, number[]>(), performance.now()];
  let [runs, failed] = [0, 0];
  for (let seed = from; seed < from + count; seed++) {
    const record: RecordRun = (counts, violations = []) => {
      runs++;
      if (violations.length > 0) failed++;
      for (const [name, value] of Object.entries(counts)) sums.set(name, (sums.get(name) ?? 0) + value);
      for (const { kind } of violations) seedsByKind.set(kind, [...seedsByKind.get(kind) ?? [], seed]);
    };
    try {
      await run(seed, record);
    } catch (error) {
      console.log(`seed ${seed}: ${messageOf(error)}`);
      record({}, [{ kind: "error" }]);
    }
  }
  for (const [kind, seeds] of [...seedsByKind].sort(([, a], [, b]) => b.length - a.length)) {
    console.log(`${String(seeds.length).padStart(6)} ${kind}, first with seed ${seeds[0]}`);
  }
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
  const totals = [...sums].map(([name, sum]) => `, ${Math.round(sum)} ${name}`).join("");
  console.log(`${runs} runs in ${seconds} s${totals}; ${failed || "none"} failed`);
  if (failed > 0) Deno.exitCode = 1;
}
