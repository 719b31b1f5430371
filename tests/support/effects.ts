/**
 * Runs writes on one engine and their effects on another, and compares the data of both: see
 * protocols/redis/effects/effects.ts.
 *
 *     const pair = new EffectPair(await RespClient.connect(a), new RedisReplica(await RespClient.connect(b)));
 *     await pair.write("SPOP", "set", 2);      // runs SREM set ... on the other engine
 *     await pair.compare();                    // undefined, or the first difference
 */
import { ByteWriter } from "../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import { Access, KeyList, type Request } from "../../core/pipeline/request.ts";
import { Needs } from "../../protocols/redis/effects/needs.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { QueuedTransaction } from "../../protocols/redis/session/transaction.ts";
import type { EmbeddedRedis } from "./embedded_redis.ts";
import { redisRequest } from "./redis_request.ts";
import { type Arg, argBytes, type Args, type RespClient } from "./resp_client.ts";
import { parseReply, type RespReply, type RespValue, showValue } from "./resp_value.ts";

const protocol = new RedisProtocol();
export const { effects } = protocol;
const { transactions, table } = protocol;

/** An engine that runs parsed requests. */
export interface RequestRunner {
  run(request: Request): Promise<RespReply>;
}

export class RedisRunner implements RequestRunner {
  readonly #client: RespClient;

  constructor(client: RespClient) {
    this.#client = client;
  }

  async run(request: Request): Promise<RespReply> {
    if (request.command.byPrimary !== "transaction") {
      await this.#client.send(request.bytes.slice(request.start, request.end));
      return (await this.#client.replies(1))[0]!;
    }
    const out = new ByteWriter();
    const count = transactions.write(request, 0, out);
    await this.#client.send(out.take());
    return (await this.#client.replies(count)).at(-1)!;
  }
}

export class EmbeddedRunner implements RequestRunner {
  readonly #engine: EmbeddedRedis;

  constructor(engine: EmbeddedRedis) {
    this.#engine = engine;
  }

  run(request: Request): Promise<RespReply> {
    const bytes = this.#engine.execute(request);
    return Promise.resolve(parseReply(bytes, 0, bytes.length)!);
  }
}

export function requestOf(args: Args): Request {
  return redisRequest(...args.map(argBytes)).copy();
}

/** MULTI, the commands, and EXEC, as one request. */
export function transactionOf(commands: readonly Args[]): Request {
  const queued = new QueuedTransaction(table).begin(Infinity, 16);
  for (const args of commands) queued.add(requestOf(args));
  return queued.request;
}

export class EffectPair {
  readonly #primary: RequestRunner;
  readonly #replica: RequestRunner;
  readonly #reader: RequestRunner;
  /** The last effect, in words. */
  lastEffect = "";

  /** `reader` reads the data of the primary in RESP2. */
  constructor(primary: RequestRunner, replica: RequestRunner, reader: RequestRunner = primary) {
    this.#primary = primary;
    this.#replica = replica;
    this.#reader = reader;
  }

  write(...args: Arg[]): Promise<RespReply> {
    return this.run(requestOf(args));
  }

  /** Runs a request as the primary does. Returns its reply. */
  async run(request: Request): Promise<RespReply> {
    const nowMs = Date.now();
    const write = effects.withAbsoluteTimes(request, nowMs).copy();
    const needs = effects.needsOf(write);
    const queried = needs === Needs.State ? effects.withQueries(write) : undefined;
    if (queried !== undefined) {
      const found: Request[] = [];
      const bytes = queried.read(write, replyOf(await this.#primary.run(queried.sent)), (command, reply, state) => {
        const effect = effects.effectOf(command, nowMs, reply, state);
        // A command of a transaction has no array header.
        const words = Array.from({ length: command.argCount }, (_, arg) => command.arg(arg));
        if (effect !== undefined) found.push(effect === command ? requestOf(words) : parsedAgain(effect));
      }).copyBytes();
      this.lastEffect = found.map(textOf).join("; ");
      for (const effect of found) await this.#replica.run(effect);
      return parseReply(bytes, 0, bytes.length)!;
    }
    const reply = await this.#primary.run(write);
    const state = needs === Needs.State ? await this.#primary.run(effects.queryFor(write)) : undefined;
    this.lastEffect = "";
    if (write.command.access !== Access.Write) return reply;
    const coreReply = replyOf(reply);
    const effect = effects.effectOf(write, nowMs, coreReply, state === undefined ? undefined : replyOf(state));
    if (needs === Needs.Nothing && coreReply.kind !== ReplyKind.Error && effect !== write) {
      throw new Error(`${write.command.name} needs no reply, but isn't its own effect`);
    }
    if (effect === undefined) return reply;
    this.lastEffect = textOf(effect);
    const applied = await this.#replica.run(parsedAgain(effect));
    const hasFailed = applied.type === "-" || applied.items?.some(({ type }) => type === "-") === true;
    if (hasFailed && reply.type !== "-" && write.command.byPrimary !== "transaction") {
      throw new Error(`the replica refused ${this.lastEffect}: ${showValue(applied)}`);
    }
    return reply;
  }

  /** Compares the keys of a command, or all keys. Returns the first difference. */
  async compare(keys?: readonly Uint8Array[]): Promise<string | undefined> {
    const all = keys ?? (await this.#allKeys());
    for (const key of all) {
      const [expected, actual] = [await contentOf(this.#reader, key), await contentOf(this.#replica, key)];
      for (const [index, value] of expected.entries()) {
        if (isSame(value, actual[index])) continue;
        const shown = actual[index] === undefined ? "nothing" : showValue(actual[index]);
        return `key ${showValue({ type: "$", text: latin1(key) })}: the primary has ${
          showValue(value)
        }, the replica ${shown}`;
      }
    }
    return undefined;
  }

  async #allKeys(): Promise<Uint8Array[]> {
    const names = new Set<string>();
    for (const engine of [this.#reader, this.#replica]) {
      for (const { text } of (await engine.run(requestOf(["KEYS", "*"]))).items!) names.add(text);
    }
    return [...names].map((name) => Uint8Array.from(name, (character) => character.charCodeAt(0)));
  }
}

function replyOf({ raw, type }: RespReply): Reply {
  return new Reply().set(raw, 0, raw.length, type === "-" ? ReplyKind.Error : ReplyKind.Value);
}

/** An effect travels as bytes, and is parsed as a request of another node. */
function parsedAgain({ bytes, start, end }: Request): Request {
  const parser = protocol.createRequestParser({ maxRequestBytes: 1 << 30 });
  const copy = bytes.slice(start, end);
  if (parser.parse(copy, 0, copy.length) !== copy.length) throw new Error(`invalid effect: ${latin1(copy)}`);
  return parser.request;
}

export function textOf(request: Request): string {
  return Array.from({ length: request.argCount }, (_, arg) => latin1(request.arg(arg))).join(" ");
}
function latin1(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
}

/** The keys that a request names. */
export function keysOf(request: Request): Uint8Array[] {
  const keys = new KeyList();
  protocol.findKeys(request, keys);
  return Array.from(keys.args.subarray(0, keys.count), (arg) => request.arg(arg).slice());
}

const readers: Readonly<Record<string, (key: Uint8Array) => Args>> = {
  string: (key) => ["GET", key],
  list: (key) => ["LRANGE", key, 0, -1],
  set: (key) => ["SMEMBERS", key],
  hash: (key) => ["HGETALL", key],
  zset: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
  stream: (key) => ["XINFO", "STREAM", key, "FULL", "COUNT", 0],
};

async function contentOf(engine: RequestRunner, key: Uint8Array): Promise<RespValue[]> {
  const type = await engine.run(requestOf(["TYPE", key]));
  if (type.text === "none") return [type];
  const value = await engine.run(requestOf(readers[type.text]!(key)));
  const expiry = await engine.run(requestOf(["PEXPIRETIME", key]));
  return [type, sorted(type.text, value), expiry];
}

/** The elements of a set and the fields of a hash have no order. */
function sorted(type: string, value: RespValue): RespValue {
  if (type !== "set" && type !== "hash") return value;
  const step = type === "set" ? 1 : 2;
  const groups: RespValue[][] = [];
  for (let i = 0; i < value.items!.length; i += step) groups.push(value.items!.slice(i, i + step));
  return { ...value, items: groups.sort(([a], [b]) => a!.text < b!.text ? -1 : 1).flat() };
}

/** Fields of XINFO that tell how the engine stores a stream, and when a consumer last asked. */
const ignoredFields = new Set(["radix-tree-keys", "radix-tree-nodes", "seen-time"]);
/** Delivery times are those of the primary's node. */
const CLOSE_MS = 5000;

/**
 * True for a consumer that has never got a message. Since Redis 7.2, XREADGROUP and XAUTOCLAIM create it where they
 * run, even if they find none. `effects` has the dialect of Redis 7.0, so it doesn't log that.
 */
function isIdleConsumer({ items = [] }: RespValue): boolean {
  const index = items.findIndex(({ text }) => text === "active-time");
  return index >= 0 && items[index + 1]!.text === "-1";
}

function isSame(a: RespValue, b: RespValue | undefined): boolean {
  if (b === undefined || a.type !== b.type) return false;
  if (a.items !== undefined && b.items !== undefined) {
    const [first, second] = [a, b].map(({ items }) => items!.filter((item) => !isIdleConsumer(item)));
    return first!.length === second!.length &&
      first!.every((item, index) =>
        ignoredFields.has(first![index - 1]?.text ?? "") || isSameElement(item, second![index]!)
      );
  }
  return normalized(a.text) === normalized(b.text);
}
function normalized(text: string): string {
  // PFCOUNT stores its result in a HyperLogLog.
  if (text.startsWith("HYLL")) return text.slice(0, 8) + text.slice(16);
  // Redis keeps the sign only in some sorted sets.
  if (text === "-0") return "0";
  // The embedded engine clamps expiry times in the year 287,000.
  return text === "9223372036854775807" ? String(Number.MAX_SAFE_INTEGER) : text;
}
function isSameElement(a: RespValue, b: RespValue): boolean {
  const isTime = a.type === ":" && a.text.length === 13 && b.text.length === 13;
  return isTime ? Math.abs(Number(a.text) - Number(b.text)) < CLOSE_MS : isSame(a, b);
}
