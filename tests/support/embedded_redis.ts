/**
 * The embedded engine in memory, without a network or a node. Commands and replies are text:
 *
 *     using redis = new EmbeddedRedis();
 *     redis.run("RPUSH list a b c");        // "3"
 *     redis.run("LRANGE list 0 -1");        // "[a b c]"
 *     redis.args("SET", "key", "two words") // "OK"
 *
 * A bulk string is shown bare (`""` if it is empty), null as `nil`, an error as `-ERR ...`, an array as `[...]`. RESP3
 * adds maps (`{...}`), sets (`~[...]`) and doubles (`,1.5`).
 */
import { assertEquals } from "@std/assert";
import { ByteWriter } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { convertAndOpen } from "../../core/storage/conversions/mod.ts";
import type { Engine } from "../../core/storage/embedded/mod.ts";
import type { FileSystem } from "../../core/system/file_system.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { RedisExecutor } from "../../protocols/redis/engine/executor.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { ReplyFormat } from "../../protocols/redis/wire/encode.ts";
import { redisRequest } from "./redis_request.ts";
import { SimClock } from "./sim_clock.ts";

const protocol = new RedisProtocol();

export class EmbeddedRedis implements Disposable {
  readonly clock = new SimClock();
  readonly engine: Engine;
  readonly executor: RedisExecutor;
  replyFormat: number = ReplyFormat.Resp2;
  /** The one that commands run in. */
  database = 0;

  constructor(path = ":memory:", seed = 1, files?: FileSystem) {
    this.engine = convertAndOpen({
      path,
      files,
      clock: this.clock,
      random: new SeededRandom(seed),
      synchronous: "off",
      databases: 16,
    });
    this.executor = new RedisExecutor(this.engine, protocol);
  }

  /** Runs a command whose arguments are separated by single spaces; `""` is the empty argument. */
  run(line: string): string {
    return this.args(...line.split(" ").map((word) => word === '""' ? "" : word));
  }

  /** Runs a command given by its arguments. */
  args(...args: (string | Uint8Array)[]): string {
    const request = redisRequest(...args);
    request.database = this.database;
    return new ReplyText(this.execute(request)).read();
  }

  /** Runs a request, and returns the reply as bytes. */
  execute(request: Request): Uint8Array {
    const out = new ByteWriter(256);
    this.engine.usage.setTime(this.clock.wall());
    this.executor.execute(request, this.replyFormat, out);
    this.engine.commit();
    return out.bytes.subarray(0, out.length);
  }

  /** The payload of FUNCTION DUMP. */
  dumpFunctions(): Uint8Array {
    const reply = this.execute(redisRequest("FUNCTION", "DUMP"));
    return reply.slice(reply.indexOf(10) + 1, -2);
  }

  /** Runs commands and compares the replies. */
  check(steps: readonly (readonly [command: string, reply: string])[]): void {
    for (const [command, reply] of steps) assertEquals(this.run(command), reply, command);
  }

  /** Enough for an engine in memory. One with a file needs `await using`. */
  [Symbol.dispose](): void {
    void this.engine.close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.engine.close();
  }
}

/** Formats a reply. */
class ReplyText {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  read(): string {
    const text = this.#value();
    if (this.#offset !== this.#bytes.length) throw new Error(`unexpected bytes after the reply ${text}`);
    return text;
  }

  #value(): string {
    const [type, ...rest] = this.#line();
    const line = rest.join("");
    switch (type) {
      case "+":
      case ":":
        return line;
      case "-":
      case ",":
      case "#":
        return `${type}${line}`;
      case "_":
        return "nil";
      case "$":
        return line === "-1" ? "nil" : this.#bulk(Number(line));
      case "*":
        return line === "-1" ? "nil" : `[${this.#values(Number(line))}]`;
      case "~":
        return `~[${this.#values(Number(line))}]`;
      case "%":
        return `{${this.#values(Number(line) * 2)}}`;
      default:
        throw new Error(`unknown RESP type: ${type}`);
    }
  }

  #line(): string {
    const end = this.#bytes.indexOf(13, this.#offset);
    if (end < 0) throw new Error("a reply has no line end");
    const text = latin1(this.#bytes.subarray(this.#offset, end));
    this.#offset = end + 2;
    return text;
  }

  #bulk(length: number): string {
    const text = latin1(this.#bytes.subarray(this.#offset, this.#offset + length));
    this.#offset += length + 2;
    return text === "" ? '""' : text;
  }

  #values(count: number): string {
    return Array.from({ length: count }, () => this.#value()).join(" ");
  }
}

function latin1(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
}
