/**
 * The requests whose histories are checked for linearizability, and what their replies say about the keys.
 *
 *     kind          keys   requests
 *     register      1      GET, SET, SET GET, compare-and-set with a script and with WATCH
 *     lock          1      GET, SET NX PX, release with a script
 *     transaction   3      MGET, MSET, DEL; MULTI and scripts that read some keys and write others; WATCH
 */
import type { Random } from "../../../core/system/random.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { Reply } from "./client.ts";
import { type Outcome, outcomeOf } from "./ledger.ts";
import { PRESENT, type ReadsAndWrites, type Value } from "./linearizability.ts";

export interface HistoryKind {
  /** The keys of the history `name`. */
  keysOf(name: string): readonly string[];
  /** Reads all keys. */
  readonly read: Request;
  /** The requests that may write, which are chosen with equal probability. */
  readonly writes: readonly Request[];
}

/** Sends a command, always over the same connection. Returns undefined if no reply arrives. */
export type Send = (command: readonly string[]) => Promise<Reply | undefined>;

export interface RequestContext {
  readonly keys: readonly string[];
  /** A value that no other request writes. */
  readonly value: string;
  /** A positive integer that no other request has. */
  readonly serial: number;
  /** What the first key probably has now. */
  readonly expected: Value;
  readonly random: Random;
}

export interface RecordedRequest extends ReadsAndWrites {
  /** Unless it is `acknowledged`, the step is what the request would have done, and the connection must be closed. */
  readonly outcome: Outcome;
  /** The commands and their replies. */
  readonly text: string;
}

/** Longer than any run, so a lock ends only by its release. */
const LOCK_MS = 24 * 3600 * 1000;

/** Lua scripts that return the value they read. An empty argument stands for a missing key. */
const scripts = {
  "compare-and-set": "local old = redis.call('GET', KEYS[1]) " +
    "if (old or '') == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return old",
  "release": "local old = redis.call('GET', KEYS[1]) if old == ARGV[1] then redis.call('DEL', KEYS[1]) end return old",
  "get-one-set-two": "local old = redis.call('GET', KEYS[1]) " +
    "redis.call('SET', KEYS[2], ARGV[1]) redis.call('SET', KEYS[3], ARGV[1]) return old",
} as const;

const NO_STEP: ReadsAndWrites = { reads: {}, writes: {} };

/** Ends a request at the first command that fails. */
class Failure extends Error {
  constructor(readonly outcome: Outcome, readonly step: ReadsAndWrites) {
    super(outcome);
  }
}

/** The commands of one request. Each waits for the reply to the last, so none runs outside of a refused `MULTI`. */
export class Exchange {
  readonly lines: string[] = [];
  readonly #send: Send;

  constructor(send: Send) {
    this.#send = send;
  }

  /** `step`: what the command may have done if it fails. `shown`: the command in the report. */
  async call(command: readonly string[], step = NO_STEP, shown = command): Promise<Reply> {
    const reply = await this.#send(command);
    this.lines.push(shown.join(" ") + (reply === "QUEUED" ? "" : ` -> ${describeReply(reply)}`));
    const hasError = Array.isArray(reply) && reply.some((element) => element instanceof ErrorReply);
    const outcome = hasError ? "unknown" : outcomeOf(reply);
    if (outcome !== "acknowledged") throw new Failure(outcome, step);
    return reply!;
  }
  async script(name: keyof typeof scripts, keys: readonly string[], args: readonly Value[], step: ReadsAndWrites) {
    const rest = [String(keys.length), ...keys, ...args.map((arg) => arg ?? "")];
    const shown = ["EVAL", `<${name}>`, ...rest.map((arg) => arg || '""')];
    return valueOf(await this.call(["EVAL", scripts[name], ...rest], step, shown));
  }
  async transaction(commands: readonly (readonly string[])[], step: ReadsAndWrites): Promise<Reply> {
    for (const command of [["MULTI"], ...commands]) await this.call(command);
    return await this.call(["EXEC"], step);
  }
}

function describeReply(reply: Reply | undefined): string {
  if (reply === undefined) return "no reply";
  if (reply instanceof ErrorReply) return `(error) ${reply.text}`;
  return Array.isArray(reply) ? `[${reply.map(describeReply).join(" ")}]` : String(reply ?? "nil");
}

/** A reply of the wrong type becomes a value that no request has written, which the check then reports. */
function valueOf(reply: Reply | undefined): Value {
  return reply === null ? null : describeReply(reply);
}
function valuesOf(keys: readonly string[], reply: Reply): ReadsAndWrites["reads"] {
  return Object.fromEntries(keys.map((key, i) => [key, valueOf(Array.isArray(reply) ? reply[i] : undefined)]));
}

/** Sends one request, and returns what it read and wrote. */
export type Request = (exchange: Exchange, context: RequestContext) => Promise<ReadsAndWrites>;

const get: Request = async (exchange, { keys }) => {
  const reply = keys.length === 1 ? [await exchange.call(["GET", ...keys])] : await exchange.call(["MGET", ...keys]);
  return { reads: valuesOf(keys, reply), writes: {} };
};

const getInTransaction: Request = async (exchange, { keys }) => {
  return { reads: valuesOf(keys, await exchange.transaction(keys.map((key) => ["GET", key]), NO_STEP)), writes: {} };
};

const setAll: Request = async (exchange, { keys, value }) => {
  const step = { reads: {}, writes: Object.fromEntries(keys.map((key) => [key, value])) };
  await exchange.call(["MSET", ...keys.flatMap((key) => [key, value])], step);
  return step;
};

const deleteAll: Request = async (exchange, { keys }) => {
  const step = { reads: {}, writes: Object.fromEntries(keys.map((key) => [key, null])) };
  await exchange.call(["DEL", ...keys], step);
  return step;
};

const set: Request = async (exchange, { keys: [key], value }) => {
  const step = { reads: {}, writes: { [key!]: value } };
  await exchange.call(["SET", key!, value], step);
  return step;
};

const swap: Request = async (exchange, { keys: [key], value }) => {
  const writes = { [key!]: value };
  const old = await exchange.call(["SET", key!, value, "GET"], { reads: {}, writes });
  return { reads: { [key!]: valueOf(old) }, writes };
};

const compareAndSet: Request = async (exchange, { keys: [key], value, expected }) => {
  const step = { reads: { [key!]: expected }, writes: { [key!]: value } };
  const old = await exchange.script("compare-and-set", [key!], [expected, value], step);
  return old === expected ? step : { reads: { [key!]: old }, writes: {} };
};

/** Writes one key unless a watched key has changed. An abort proves nothing: a failover can also cause it. */
const watchAndSet: Request = async (exchange, context) => {
  const { keys, value, random } = context;
  await exchange.call(["WATCH", ...keys]);
  const read = await get(exchange, context);
  const key = keys[random.below(keys.length)]!;
  const step = { reads: read.reads, writes: { [key]: value } };
  return await exchange.transaction([["SET", key, value]], step) === null ? read : step;
};

const acquire: Request = async (exchange, { keys: [key], value }) => {
  const step = { reads: { [key!]: null }, writes: { [key!]: value } };
  const reply = await exchange.call(["SET", key!, value, "NX", "PX", String(LOCK_MS)], step);
  return reply === null ? { reads: { [key!]: PRESENT }, writes: {} } : step;
};

/** Any client releases the lock in the name of its holder, which may have lost its connection. */
const release: Request = async (exchange, context) => {
  const { keys: [key], expected } = context;
  if (expected === null) return await acquire(exchange, context);
  const step = { reads: { [key!]: expected }, writes: { [key!]: null } };
  const old = await exchange.script("release", [key!], [expected], step);
  return old === expected ? step : { reads: { [key!]: old }, writes: {} };
};

function getOneSetTwo(form: "script" | "multi"): Request {
  return async (exchange, { keys, value, random }) => {
    const first = random.below(keys.length);
    const [read, one, other] = keys.map((_, i) => keys[(first + i) % keys.length]) as [string, string, string];
    const step = { reads: {}, writes: { [one]: value, [other]: value } };
    const replies = form === "script"
      ? [await exchange.script("get-one-set-two", [read, one, other], [value], step)]
      : await exchange.transaction([["GET", read], ["SET", one, value], ["SET", other, value]], step);
    return { reads: valuesOf([read], replies), writes: step.writes };
  };
}

export const redisKinds: readonly HistoryKind[] = [
  { keysOf: (name) => [`register:${name}`], read: get, writes: [set, swap, compareAndSet, watchAndSet] },
  { keysOf: (name) => [`lock:${name}`], read: get, writes: [acquire, release] },
  {
    // With two nodes per rack, the keys of most transactions have different owners.
    keysOf: (name) => ["a", "b", "c"].map((key) => `tx:${name}:${key}`),
    read: get,
    writes: [getOneSetTwo("multi"), getOneSetTwo("script"), watchAndSet, setAll, deleteAll, getInTransaction],
  },
];

/** Reads all keys, or sends a random request that may write. */
export async function attempt(
  kind: HistoryKind,
  isWrite: boolean,
  context: RequestContext,
  send: Send,
): Promise<RecordedRequest> {
  const requests = isWrite ? kind.writes : [kind.read];
  const exchange = new Exchange(send);
  try {
    const step = await requests[context.random.below(requests.length)]!(exchange, context);
    return { ...step, outcome: "acknowledged", text: exchange.lines.join("; ") };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { ...error.step, outcome: error.outcome, text: exchange.lines.join("; ") };
  }
}
