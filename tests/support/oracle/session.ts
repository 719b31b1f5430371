/** What one client has sent on one connection, and what it got. The connection can be real or simulated. */
import type { Clock } from "../../../core/system/clock.ts";
import type { Choose } from "../generators/choose.ts";
import type { Args, RespClient } from "../resp_client.ts";
import { fromLatin1, type RespReply } from "../resp_value.ts";
import { type Mix, Requests, type Unit } from "./requests.ts";

const PIPELINES_MAX = 3;

export interface Exchange {
  readonly unit: Unit;
  /** Fewer than its commands if the connection has ended. */
  readonly replies: RespReply[];
  /** Unix time, ms. `answeredAt` is Infinity without a reply. */
  readonly sentAt: number;
  answeredAt: number;
}

export interface History {
  readonly exchanges: readonly Exchange[];
  /** The only expiry time that passes during the history, if any. */
  readonly expiresAt?: number | undefined;
}

/** As docs/concepts/guarantees.md tells clients to read errors. A failover may abort a transaction with WATCH. */
export function outcomeOf({ unit, replies }: Exchange): "done" | "not done" | "unknown" {
  if (replies.length < unit.length) return "unknown";
  const { type, text } = replies.at(-1)!;
  if ((type === "-" && text.startsWith("LOADING ")) || (type === "*-1" && unit[0]![0] === "WATCH")) return "not done";
  return isFailure(replies.at(-1)!) ? "unknown" : "done";
}

/** True for an error of the cluster, which one server wouldn't give. */
export function isFailure({ type, text }: RespReply): boolean {
  return type === "-" && /^(LOADING |\w+ (Dynomite|Peer|Storage): )/.test(text);
}

const readOfType: Readonly<Record<string, (key: Uint8Array) => Args>> = {
  string: (key) => ["GET", key],
  hash: (key) => ["HGETALL", key],
  list: (key) => ["LRANGE", key, 0, -1],
  set: (key) => ["SMEMBERS", key],
  zset: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
  stream: (key) => ["XRANGE", key, "-", "+"],
};

export class Session implements History {
  readonly exchanges: Exchange[] = [];
  readonly expiresAt: number | undefined;
  readonly #clock: Pick<Clock, "wall">;
  readonly #requests: Requests;
  readonly #pipelines: readonly Unit[][];

  /** `name` must be unique. */
  constructor(name: string, choose: Choose, mix: Mix, clock: Pick<Clock, "wall">) {
    this.#clock = clock;
    const requests = this.#requests = new Requests(name, choose, mix);
    this.expiresAt = mix.hasExpiry && choose.onceIn(4) ? clock.wall() + 10 + choose.below(60) : undefined;
    this.#pipelines = this.expiresAt === undefined
      ? choose.some(1, PIPELINES_MAX, () => requests.pipeline())
      : [requests.expiring(this.expiresAt)];
  }

  /** Ends early after a pipeline with an unknown outcome, because each one doubles the work of the check. */
  async run(client: RespClient): Promise<void> {
    for (const units of this.#pipelines) {
      if ((await this.#send(client, units)).some((exchange) => outcomeOf(exchange) === "unknown")) return;
    }
  }

  /** Adds reads of all its keys to the history. They must succeed. */
  async readKeys(client: RespClient): Promise<void> {
    const read = async (commands: readonly Args[]) => {
      const exchanges = await this.#send(client, commands.map((command) => [command]));
      const failed = exchanges.find((exchange) => outcomeOf(exchange) !== "done");
      if (failed !== undefined) throw new Error(`failed to read a key: ${failed.replies[0]?.text ?? "no reply"}`);
      return exchanges.map(({ replies }) => replies[0]!.text);
    };
    const keys = [...this.#requests.keys].map(fromLatin1);
    const types = await read(keys.map((key) => ["TYPE", key]));
    await read(keys.flatMap((key, i) => types[i] === "none" ? [] : [readOfType[types[i]!]!(key), ["EXPIRETIME", key]]));
  }

  async #send(client: RespClient, units: readonly Unit[]): Promise<Exchange[]> {
    const sentAt = this.#clock.wall();
    const exchanges = units.map((unit): Exchange => ({ unit, replies: [], sentAt, answeredAt: Infinity }));
    this.exchanges.push(...exchanges);
    const receive = async () => {
      for (const exchange of exchanges) {
        exchange.replies.push(...await client.replies(exchange.unit.length));
        exchange.answeredAt = this.#clock.wall();
      }
    };
    // If the connection ends, the missing replies show it.
    await Promise.allSettled([client.sendAll(units.flat()), receive()]);
    return exchanges;
  }
}
