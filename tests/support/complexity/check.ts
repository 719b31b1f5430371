/** Runs a case on a small key and on a large one, and finds the counts that grow faster than they do in Redis. */
import { type ClientCommand, CommandKind } from "../../../core/effects/effect.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { Access } from "../../../core/pipeline/request.ts";
import { TRY, UNDONE } from "../../../protocols/redis/wire/try_codec.ts";
import { redisRequest } from "../redis_request.ts";
import { clientCommand } from "../replica.ts";
import type { Args } from "../resp_client.ts";
import { type Case, isLinear } from "./cases.ts";
import { encodeAll, Keys, SCALE, withReply } from "./keys.ts";

/** A count that doesn't depend on the size, or only on its logarithm, may grow by this factor, plus the slack. */
const GROWTH_MAX = 2;
/** Large collections have another form, with more steps per element, and sorting adds a logarithm. */
const LINEAR_GROWTH = 3 * SCALE;
/** Enough to walk a packed block. A pass over a large key takes at least eight times as many. */
const SLACK_STEPS = 5000;
const SLACK_BYTES = 200;
/** A removal frees up to 1,000 elements at once, and undoing a deletion rebuilds a block of a stream. */
const BATCH_STEPS = 30_000;

type Metric = `${"primary" | "follower"}'s ${"steps" | "file"}` | "bytes to replicas";
type Counts = Partial<Record<Metric, number>>;

export interface Measured {
  readonly reply: Uint8Array;
  readonly counts: Counts;
}
export interface Subject {
  run(command: ClientCommand, hasDatacenters: boolean): Measured | Promise<Measured>;
}

const transaction = (commands: readonly Args[]): Args => [
  "MULTI",
  commands.length,
  ...commands.flatMap((args) => [args.length, ...args]),
];
const CALL = "redis.call(unpack(ARGV))";

/** The ways to send a command. A script is undone when it meets a key of another node. */
const forms = {
  plain: (args: Args) => args,
  MULTI: (args: Args) => transaction([args, ["EXISTS", "t"]]),
  script: (args: Args) => ["EVAL", CALL, 0, ...args],
  undone: (args: Args) => transaction([[TRY, ""], ["EVAL", `${CALL} redis.call("GET", "foreign")`, 0, ...args]]),
  datacenters: (args: Args) => args,
} satisfies Record<string, (args: Args) => Args>;
export type Form = keyof typeof forms;

export const commandOf = ({ words }: Case) => redisRequest(...words).command;

/** True if a count may be proportional to the size of the key. */
function mayGrow(tested: Case, metric: Metric): boolean {
  const { bulk } = tested;
  if (metric === "bytes to replicas") return bulk === "names";
  return metric.endsWith("steps") ? isLinear(tested) : bulk === "changes" || bulk === "names";
}

function applies(form: Form, tested: Case): boolean {
  const command = commandOf(tested);
  if (command.access !== Access.Write && form !== "plain") return !isLinear(tested) && form === "MULTI";
  // Each run of these handles all elements.
  if (tested.bulk !== undefined && tested.bulk !== "moves") return form === "plain" || form === "script";
  if (tested.bulk === "moves" && form === "undone") return false;
  return (form !== "script" && form !== "undone") || !(command.scripts === "run" || tested.words.includes("BLOCK"));
}

export interface CheckOptions {
  /** The number of elements of the small keys. */
  readonly size: number;
  readonly forms: readonly Form[];
  /** The median of this many runs counts, so that amortized work, such as the growth of a table, doesn't. */
  readonly runs: number;
}

/** Returns a line for each case with a count that grows too fast. */
export async function findExcesses(subject: Subject, cases: readonly Case[], options: CheckOptions): Promise<string[]> {
  const both = [new Keys(options.size, 0), new Keys(options.size * SCALE, 1)] as const;
  const lines: string[] = [];
  for (const tested of cases) {
    for (const keys of both) await fill(subject, keys, tested);
    const excesses: string[] = [];
    for (const form of options.forms.filter((form) => applies(form, tested))) {
      const runs = tested.bulk === "drops" ? 1 : options.runs;
      const small = await measure(subject, both[0], tested, form, runs);
      const large = await measure(subject, both[1], tested, form, runs);
      const slackSteps = tested.bulk === "drops" || form === "undone" ? BATCH_STEPS : SLACK_STEPS;
      for (const metric of Object.keys(small) as Metric[]) {
        const slack = !metric.endsWith("steps") ? SLACK_BYTES : slackSteps;
        const max = GROWTH_MAX * small[metric]! * (mayGrow(tested, metric) ? LINEAR_GROWTH : 1) + slack;
        if (!(large[metric]! <= max)) excesses.push(`${form}, ${metric}: ${small[metric]} -> ${large[metric]}`);
      }
    }
    if (excesses.length > 0) lines.push(`${tested.text}, ${tested.inRedis} in Redis: ${excesses.join("; ")}`);
  }
  return lines;
}

async function fill(subject: Subject, keys: Keys, { text }: Case): Promise<void> {
  const [clear, ...commands] = keys.fill(text);
  await send(subject, clear!, keys.database);
  while (commands.length > 0) await send(subject, transaction(commands.splice(0, 100)), keys.database);
}

async function measure(subject: Subject, keys: Keys, tested: Case, form: Form, runs: number): Promise<Counts> {
  const all: Counts[] = [];
  while (all.length < runs) all.push(await runOnce(subject, keys, tested, form));
  const median = (metric: Metric) => all.map((counts) => counts[metric]!).sort((a, b) => a - b)[runs >> 1]!;
  return Object.fromEntries(Object.keys(all[0]!).map((metric) => [metric, median(metric as Metric)]));
}

async function runOnce(subject: Subject, keys: Keys, tested: Case, form: Form): Promise<Counts> {
  const commands = keys.nextRun(tested.text);
  let { database } = keys;
  let reply: Uint8Array = new Uint8Array();
  for (const args of commands.slice(0, -1)) {
    if (args[0] === "SELECT") database = Number(args[1]);
    else ({ reply } = await send(subject, args, database));
  }
  const args = withReply(commands.at(-1)!, reply);
  const { access, byPrimary } = commandOf(tested);
  const isWrite = access === Access.Write;
  const kind = isWrite || byPrimary === "block" || form !== "plain" ? CommandKind.Write : CommandKind.Read;
  const { counts } = await send(subject, args, database, form, kind);
  // The next run expects the write's result.
  const kept = form === "undone" ? (await send(subject, args, database)).counts : counts;
  if (isWrite && !tested.mayChangeNothing && kept["bytes to replicas"] === 0) {
    throw new Error(`${tested.text} changed nothing (${form}, ${keys.size} elements)`);
  }
  return counts;
}

/** Throws if the command fails, because its counts would then say nothing. */
async function send(subject: Subject, args: Args, database: number, form: Form = "plain", kind?: CommandKind) {
  const bytes = encodeAll([forms[form](args)]);
  const measured = await subject.run(
    { ...clientCommand([], kind, database), bytes, end: bytes.length },
    form === "datacenters",
  );
  const reply = decodeLatin1(measured.reply.subarray(0, 200));
  const isExpected = form === "undone" ? reply.startsWith(`-${UNDONE}`) : !/^(\*\d+\r\n)?-/.test(reply);
  if (!isExpected) throw new Error(`${args.join(" ").slice(0, 100)} (${form}): ${reply}`);
  return measured;
}
