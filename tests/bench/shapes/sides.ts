/** The two sides of `deno task bench shapes`, Redis and the README's cluster, and what its groups have in common. */
import { Buffer } from "node:buffer";
import { encodeAll } from "../../support/complexity/keys.ts";
import { REFERENCE } from "../../support/real_servers.ts";
import { type Args, RespClient } from "../../support/resp_client.ts";
import { ownLauncher } from "../contenders.ts";
import { AOF, type Deployment, joined, replicatedRedis } from "../deployments.ts";
import { median } from "../estimate.ts";
import { exactCpuTimeUs } from "../process_usage.ts";

/** A figure of Redis, and that of this program. */
export interface Row {
  readonly name: string;
  readonly redis: number;
  readonly ours: number;
  /** If the figures are medians: those of each round. */
  readonly rounds?: readonly Row[];
}
export interface Target {
  readonly name: string;
  readonly figure: number;
  readonly max: number;
}
export interface Findings {
  readonly tables: Readonly<Record<string, readonly Row[]>>;
  readonly targets: readonly Target[];
}
export interface GroupOptions {
  /** A factor on sizes and durations. */
  readonly scale: number;
  readonly rounds: number;
  /** False for a row that `--commands` excludes, and for all once the run is interrupted. */
  isChosen(name: string): boolean;
}
export type Sides = readonly [redis: Side, ours: Side];
export type Group = (sides: Sides, options: GroupOptions) => Promise<Findings>;

export const ratioOf = ({ redis, ours }: Row): number => ours / redis;

/** The target for the row with the highest figure; none without rows. */
export function worstOf(name: string, rows: readonly Row[], max: number, figureOf = ratioOf): Target[] {
  const [worst] = rows.toSorted((a, b) => figureOf(b) - figureOf(a));
  return worst === undefined ? [] : [{ name: `${name} (worst: ${worst.name})`, figure: figureOf(worst), max }];
}

/** Measures one side after the other. */
export async function compare(name: string, sides: Sides, measure: (side: Side) => Promise<number>): Promise<Row> {
  try {
    return { name, redis: await measure(sides[0]), ours: await measure(sides[1]) };
  } catch (cause) {
    throw new Error(`failed to measure ${name}`, { cause });
  }
}

/** The medians of `count` comparisons. */
export async function compareOften(count: number, ...args: Parameters<typeof compare>): Promise<Row> {
  const rounds = await Array.fromAsync({ length: count }, () => compare(...args));
  const of = (side: "redis" | "ours") => median(rounds.map((round) => round[side]));
  return { name: args[0], redis: of("redis"), ours: of("ours"), rounds };
}

const END = "end of the batch";
export const batchOf = (commands: readonly Args[]): Uint8Array => encodeAll([...commands, ["ECHO", END]]);

/** A connection that doesn't parse replies, which would take longer than the servers need for them. */
export class BatchClient implements Disposable {
  /** The batches in which a write was refused for lack of memory. */
  refusedCount = 0;
  readonly #buffer = Buffer.alloc(1 << 18);

  private constructor(readonly connection: Deno.Conn) {}
  static async connect(port: number): Promise<BatchClient> {
    const connection = await Deno.connect({ hostname: "127.0.0.1", port });
    connection.setNoDelay();
    return new BatchClient(connection);
  }

  /** Sends a `batchOf`, and waits for its replies. Throws if one is an error other than OOM. */
  async run(batch: Uint8Array): Promise<void> {
    await Promise.all([this.#send(batch), this.#receive()]);
  }
  async #send(batch: Uint8Array): Promise<void> {
    for (let sent = 0; sent < batch.length;) sent += await this.connection.write(batch.subarray(sent));
  }
  async #receive(): Promise<void> {
    let isRefused = false;
    for (let text = "\r\n"; !text.endsWith(`${END}\r\n`);) {
      const count = await this.connection.read(this.#buffer);
      if (count === null) throw new Error("the server closed the connection");
      text = text.slice(-2 * END.length) + this.#buffer.toString("latin1", 0, count);
      const error = /\r\n-(?!OOM )([A-Z]{3,} .*)/.exec(text);
      if (error !== null) throw new Error(`a request failed: ${error[1]}`);
      isRefused ||= text.includes("\r\n-OOM ");
    }
    if (isRefused) this.refusedCount++;
  }
  [Symbol.dispose](): void {
    this.connection.close();
  }
}

const LOADED_AT_ONCE = 200;

export class Side {
  constructor(
    readonly port: number,
    readonly pids: readonly number[],
    readonly client: RespClient,
    readonly batches: BatchClient,
  ) {}

  /** The CPU time of all three servers so far, in microseconds. */
  get cpuUs(): number {
    return this.pids.reduce((sum, pid) => sum + exactCpuTimeUs(pid), 0);
  }
  /** Returns when all replicas have the writes. */
  async load(commands: readonly Args[]): Promise<void> {
    for (let i = 0; i < commands.length; i += LOADED_AT_ONCE) {
      await this.batches.run(batchOf(commands.slice(i, i + LOADED_AT_ONCE)));
    }
    await this.batches.run(batchOf([["WAIT", 2, 60_000]]));
  }
}

export async function startSides(stack: AsyncDisposableStack): Promise<Sides> {
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const connect = async ({ ports: [port], pids }: Deployment) =>
    new Side(port!, pids, stack.use(await RespClient.connect(port!)), stack.use(await BatchClient.connect(port!)));
  const program = Deno.env.get("REDIS_SERVER") ?? REFERENCE;
  return [
    await connect(await replicatedRedis(AOF, false, program)(folder, stack)),
    await connect(await joined(ownLauncher, "--standalone-port")(folder, stack)),
  ];
}
