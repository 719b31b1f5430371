/**
 * Random commands of a cluster's client, with their expected replies.
 *
 * No client uses the keys of another one. So a model that runs the client's commands one by one predicts every reply,
 * whatever other clients do. Each value contains the client's name, which reveals replies that belong to another
 * request. Keys with the same hash tag have the same owner, and can be used in one command.
 */
import type { Random } from "../../core/system/random.ts";
import type { EmbeddedRedis } from "./embedded_redis.ts";

/** A command and its expected reply, as printed by `show`. */
export interface Expected {
  readonly args: readonly string[];
  matches(reply: string): boolean;
  /** Describes the expected reply in an error. */
  readonly description: string;
}

const TAGS = 4;
const KEYS = 4;
/** Commands whose replies have no defined order. */
const UNORDERED = new Set(["SMEMBERS", "HGETALL", "HKEYS", "SINTER", "SUNION", "SDIFF", "KEYS"]);

/** Sorts the words of an array reply. */
export function sortedWords(reply: string): string {
  return reply.startsWith("[") ? `[${reply.slice(1, -1).split(" ").sort().join(" ")}]` : reply;
}

export class CommandSource {
  readonly #name: string;
  readonly #random: Random;
  readonly #model: EmbeddedRedis;
  #count = 0;

  /** `model` runs every command that `next` returns. */
  constructor(name: string, random: Random, model: EmbeddedRedis) {
    this.#name = name;
    this.#random = random;
    this.#model = model;
  }

  next(): Expected {
    const args = this.#command();
    const [command] = args as [string];
    // The node answers these commands itself; the model is only an engine.
    if (command === "ECHO" || command === "PING") {
      return { args, description: args[1]!, matches: (reply) => reply === args[1] };
    }
    // Racks may have different counts while clients write.
    const isNumber = /^(\d+|-ERR Dynomite: Failed to achieve Quorum)$/;
    if (command === "DBSIZE") return { args, description: "a number", matches: (reply) => isNumber.test(reply) };
    if (command === "SCAN") {
      return { args, description: "[cursor [keys]]", matches: (reply) => /^\[\d+ \[.*\]\]$/.test(reply) };
    }
    const reply = this.#model.args(...args);
    if (!UNORDERED.has(command)) return { args, description: reply, matches: (other) => other === reply };
    const sorted = sortedWords(reply);
    return { args, description: sorted, matches: (other) => sortedWords(other) === sorted };
  }

  #command(): string[] {
    const { below } = this;
    const value = `${this.#name}.${this.#count++}`;
    const tag = `{${this.#name}${below(TAGS)}}`;
    const key = (type: string) => `${tag}${type}${below(KEYS)}`;
    const withAnyTag = (type: string) => `{${this.#name}${below(TAGS)}}${type}${below(KEYS)}`;
    const several = (type: string) => Array.from({ length: 2 + below(6) }, () => withAnyTag(type));
    const choices: (() => string[])[] = [
      () => ["SET", key("s"), value],
      () => ["SET", key("s"), value],
      () => ["GET", key("s")],
      () => ["GET", key("s")],
      () => ["APPEND", key("s"), value],
      () => ["GETSET", key("s"), value],
      () => ["SET", key("s"), value, "NX"],
      () => ["STRLEN", key("s")],
      () => ["INCR", key("n")],
      () => ["DECRBY", key("n"), String(below(9))],
      () => ["GET", key("n")],
      () => ["SADD", key("u"), value, String(below(9))],
      () => ["SREM", key("u"), String(below(9))],
      () => ["SMEMBERS", key("u")],
      () => ["HSET", key("h"), String(below(9)), value],
      () => ["HINCRBY", key("h"), "count", "3"],
      () => ["HDEL", key("h"), String(below(9))],
      () => ["HGETALL", key("h")],
      () => ["RPUSH", key("l"), value],
      () => ["LPOP", key("l")],
      () => ["LRANGE", key("l"), "0", "-1"],
      () => ["ZADD", key("z"), String(below(50)), value],
      () => ["ZINCRBY", key("z"), "2", "m"],
      () => ["ZRANGE", key("z"), "0", "-1"],
      () => ["LPUSH", key("s"), value],
      () => ["TYPE", key("h")],
      () => ["MSET", ...several("s").flatMap((name) => [name, value])],
      () => ["MGET", ...several("s")],
      () => ["MGET", ...several("n")],
      () => ["DEL", ...several("s")],
      () => ["UNLINK", ...several("u")],
      () => ["EXISTS", ...several("h")],
      () => ["SUNIONSTORE", key("u"), key("u"), key("u")],
      () => ["SINTER", key("u"), key("u")],
      () => ["SMOVE", key("u"), key("u"), String(below(9))],
      () => ["RPOPLPUSH", key("l"), key("l")],
      () => ["ZUNIONSTORE", key("z"), "2", key("z"), key("z")],
      () => ["KEYS", `{${this.#name}*`],
      () => ["DBSIZE"],
      () => ["SCAN", "0", "COUNT", String(1 + below(20))],
      () => ["PING", value],
      () => ["ECHO", value],
    ];
    return choices[below(choices.length)]!();
  }

  readonly below = (limit: number): number => this.#random.below(limit);
}
