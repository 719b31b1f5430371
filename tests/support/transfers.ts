/** For tests of import, backup and restore: data of all types, its comparison, and commands that run meanwhile. */
import { assertEquals } from "@std/assert";
import { type Ended, ownCommand, ownEnvironment, runProgram, until } from "./program.ts";
import type { Args, RespClient } from "./resp_client.ts";
import type { RespValue } from "./resp_value.ts";

/** In the year 2100. */
export const LATE = 4_102_444_800_123;
const many = Array.from({ length: 600 }, (_, i) => i);

/** Every type in each of its encodings, in the databases 0 and 3. */
export const samples: readonly Args[] = [
  ["SELECT", 3],
  ["SET", "text", "of database 3"],
  ["SELECT", 0],
  ["SET", "text", "value"],
  ["SET", "", ""],
  ["SET", Uint8Array.of(0, 255, 13, 10), Uint8Array.of(255, 0, 13, 10)],
  ["SET", "number", -12345],
  ["SET", "compressed", "abc".repeat(400_000)],
  ["SET", "temporary", "value", "PXAT", LATE],
  ["PFADD", "visitors", "a", "b", "c"],
  ["RPUSH", "list", 1, "a", "", "x".repeat(100)],
  ["RPUSH", "long list", ...many, "y".repeat(10_000)],
  ["PEXPIREAT", "list", LATE + 1],
  ["SADD", "numbers", 3, 1, 2 ** 40],
  ["SADD", "set", "c", "a", "b", 1],
  ["SADD", "large set", ...many, "word"],
  ["HSET", "hash", "b", 1, "a", ""],
  ["HSET", "large hash", ...many, "long", "z".repeat(100)],
  ["ZADD", "scores", 0.1, "a", "-inf", "b", 3, "c", 1e20, "d"],
  ["ZADD", "many scores", ...many.flatMap((i) => [i / 7, `member${i}`])],
  ["XADD", "stream", "1-1", "a", 1],
  ["XADD", "stream", "2-0", "b", 2, "c", 3],
  ["XGROUP", "CREATE", "stream", "group", 0],
  ["XREADGROUP", "GROUP", "group", "worker", "COUNT", 1, "STREAMS", "stream", ">"],
];
export const SAMPLE_KEYS = 18;
export const LIBRARY = "#!lua name=sample\nredis.register_function('answer', function() return 42 end)";

/** Sends commands that must not fail. */
export async function fill(client: RespClient, commands: readonly Args[]): Promise<void> {
  const replies = await client.pipeline(commands);
  assertEquals(replies.filter(({ type }) => type === "-").map(({ text }) => text), []);
}

const leavesOf = ({ text, items }: RespValue): string[] => items?.flatMap(leavesOf) ?? [text];
const readers: Readonly<Record<string, readonly Args[]>> = {
  string: [["GET", "%"]],
  list: [["LRANGE", "%", 0, -1]],
  set: [["SMEMBERS", "%"]],
  hash: [["HGETALL", "%"]],
  zset: [["ZRANGE", "%", 0, -1, "WITHSCORES"]],
  stream: [["XRANGE", "%", "-", "+"], ["XPENDING", "%", "group"]],
};

function describe(type: string, reply: RespValue): string[] {
  const leaves = reply.type === "-" ? [] : leavesOf(reply);
  if (type === "set") return leaves.sort();
  if (type === "hash") return leaves.flatMap((leaf, i) => i % 2 === 0 ? `${leaf}=${leaves[i + 1]}` : []).sort();
  return type === "zset"
    ? leaves.map((leaf, i) => i % 2 === 0 ? leaf : `${Number(leaf.replace("inf", "Infinity"))}`)
    : leaves;
}

/** Each key with its type, expiry time and value, as ordinary commands tell them. */
export async function dataOf(
  client: RespClient,
  databases: readonly number[] = [3, 0],
): Promise<Record<string, string>> {
  const data: Record<string, string> = {};
  for (const database of databases) {
    await client.call("SELECT", database);
    const names = leavesOf(await client.call("KEYS", "*"));
    const keys = names.map((name) => Uint8Array.from(name, (character) => character.charCodeAt(0)));
    const types = (await client.pipeline(keys.map((key) => ["TYPE", key]))).map(({ text }) => text);
    const reads = keys.map((key, i) =>
      [["PEXPIRETIME", "%"], ...readers[types[i]!] ?? []].map((args) => args.map((arg) => arg === "%" ? key : arg))
    );
    const replies = (await client.pipeline(reads.flat())).values();
    for (const [i, name] of names.entries()) {
      const [time, ...values] = reads[i]!.map(() => replies.next().value!);
      data[`${database} ${name}`] = `${types[i]} ${time!.text} ${values.map((value) => describe(types[i]!, value))}`;
    }
  }
  return data;
}

/** Waits until the client sees the data: a replica can be a moment behind. */
export async function assertData(client: RespClient, expected: Record<string, string>): Promise<void> {
  const differing = async () => {
    const found = await dataOf(client);
    return Object.keys({ ...found, ...expected }).filter((key) => found[key] !== expected[key]).slice(0, 10)
      .map((key) => `${key}: expected ${expected[key]?.slice(0, 200)}, got ${found[key]?.slice(0, 200)}`);
  };
  await until("the data is equal", async () => (await differing()).length === 0, 30_000).catch(() => {});
  assertEquals(await differing(), []);
}

/** A temporary folder in which the program runs. */
export class Folder implements AsyncDisposable {
  readonly path = Deno.makeTempDirSync({ prefix: "dynomite_transfer_" });

  run(...args: readonly string[]): Promise<Ended> {
    return runProgram(args, this.path);
  }
  /** Returns the output of a run that must succeed. */
  async output(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...args);
    assertEquals(code, 0, stdout + stderr);
    return stdout;
  }
  /** Returns the last error of a run that must fail. */
  async error(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...args);
    assertEquals(code, 1, stdout + stderr);
    return stderr.slice(stderr.lastIndexOf(`dynomite ${args[0]}: `)).trimEnd();
  }
  start(...args: readonly string[]): RunningCommand {
    return new RunningCommand(args, this.path);
  }
  get names(): string[] {
    return [...Deno.readDirSync(this.path)].map(({ name }) => name).sort();
  }
  /** The text of the state that an import has saved; empty if there is none. */
  get state(): string {
    try {
      return Deno.readTextFileSync(
        `${this.path}/${this.names.find((name) => name.startsWith("dynomite-import"))}/state.json`,
      );
    } catch {
      return "";
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.path, { recursive: true });
  }
}

export class RunningCommand implements AsyncDisposable {
  /** Both stdout and stderr. */
  output = "";
  /** Settles with the exit code. */
  readonly ended: Promise<number>;
  readonly #child: Deno.ChildProcess;
  #hasEnded = false;

  constructor(args: readonly string[], cwd: string) {
    const [program, ...own] = ownCommand;
    const streams = { stdin: "null", stdout: "piped", stderr: "piped" } as const;
    const child = new Deno.Command(program!, { args: [...own, ...args], cwd, env: ownEnvironment, ...streams }).spawn();
    const read = async (stream: ReadableStream<Uint8Array<ArrayBuffer>>) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) this.output += text;
    };
    this.#child = child;
    this.ended = Promise.all([child.status, read(child.stdout), read(child.stderr)]).then(([{ code }]) => {
      this.#hasEnded = true;
      return code;
    });
  }

  /** Throws if the command ends before. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    let holds = false;
    await until(what, async () => (holds = await condition()) || this.#hasEnded, 120_000).catch(() => {});
    if (!holds) throw new Error(`expected that ${what}; the command printed:\n${this.output}`);
  }
  prints(text: string): Promise<void> {
    return this.until(`it prints "${text}"`, () => this.output.includes(text));
  }
  /** Returns the exit code. */
  stop(signal: Deno.Signal): Promise<number> {
    try {
      this.#child.kill(signal);
    } catch {
      // It has already ended.
    }
    return this.ended;
  }
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop("SIGKILL");
  }
}

/** The address of the stats port of a node in this process. */
export function statsOf({ statsUrl }: { readonly statsUrl: string }): string[] {
  return [statsUrl, "--timeout=60000"];
}

/** Waits until a node reports that the continuous backup has all writes so far. Returns a moment that has them. */
export async function untilStored(
  follower: RunningCommand,
  { statsUrl }: { readonly statsUrl: string },
): Promise<string> {
  const moment = Date.now() + 300;
  await follower.until("all writes are stored", async () => {
    const now = Date.now();
    const { backup_age_ms: ageMs } = await (await fetch(`${statsUrl}/topology`)).json();
    return ageMs !== null && now - ageMs >= moment;
  });
  return new Date(moment).toISOString();
}
