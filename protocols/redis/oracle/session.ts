/** The requests and replies of one client connection, which can be real or simulated. */
import type { Clock } from "../../../core/system/clock.ts";
import type { Choose } from "./generators/choose.ts";
import type { Args, RespClient } from "./resp_client.ts";
import { fromLatin1, type RespReply, type RespValue } from "./resp_value.ts";
import { type Mix, Requests, type Unit } from "./requests.ts";

const PIPELINES_MAX = 3;

export interface Exchange {
  readonly unit: Unit;
  /** One reply per command, or fewer if the connection was closed. */
  readonly replies: RespReply[];
  /** Unix time, ms. `answeredAt` is Infinity without a reply. */
  readonly sentAt: number;
  answeredAt: number;
}

export interface History {
  readonly exchanges: readonly Exchange[];
  /** The only expiry time that passes during the history, if any. */
  readonly expiresAt?: number | undefined;
  /** Units that have to get an error and change nothing, such as a transaction with an unknown command. */
  readonly refused?: ReadonlySet<Unit> | undefined;
}

/** Classifies a reply as docs/concepts/guarantees.md prescribes. A failover may abort a transaction with WATCH. */
export function outcomeOf({ unit, replies }: Exchange): "done" | "not done" | "unknown" {
  if (replies.length < unit.length) return "unknown";
  const { type, text } = replies.at(-1)!;
  if ((type === "-" && text.startsWith("LOADING ")) || (type === "*-1" && unit[0]![0] === "WATCH")) return "not done";
  // Redis also loses its scripts in a restart.
  if (type === "-" && (text.startsWith("NOSCRIPT ") || replies.some(isOutOfMemory))) return "not done";
  return isFailure(replies.at(-1)!) ? "unknown" : "done";
}

export function isOutOfMemory({ type, text }: RespReply): boolean {
  return type === "-" && /^(EXECABORT [^:]*: )?OOM /.test(text);
}

/** True for an error of the cluster, which one server wouldn't give. */
export function isFailure({ type, text }: RespValue): boolean {
  return type === "-" && /^(LOADING |\w+ (Dynomite|Peer|Storage): )/.test(text);
}

const readsOfType: Readonly<Record<string, (key: Uint8Array) => Args[]>> = {
  string: (key) => [["GET", key]],
  hash: (key) => [["HGETALL", key]],
  list: (key) => [["LRANGE", key, 0, -1]],
  set: (key) => [["SMEMBERS", key]],
  zset: (key) => [["ZRANGE", key, 0, -1, "WITHSCORES"]],
  stream: (key) => [["XRANGE", key, "-", "+"], ["XINFO", "GROUPS", key], ["XPENDING", key, "g"]],
  array: (key) => [["ARSCAN", key, 0, "18446744073709551614"]],
};

/** What a session sends. */
export interface Plan extends Omit<History, "exchanges"> {
  /** A first pipeline. The session ends unless all of it is done. */
  readonly setUp?: readonly Unit[];
  readonly pipelines: readonly (readonly Unit[])[];
  readonly keys: readonly Uint8Array[];
  /** The databases in which it can have keys. Default: it never selects one. */
  readonly databases?: readonly number[];
}

export class Session implements History {
  readonly exchanges: Exchange[] = [];
  readonly expiresAt: number | undefined;
  readonly refused: History["refused"];
  readonly keys: readonly Uint8Array[];
  readonly databases: Plan["databases"];
  readonly #clock: Pick<Clock, "wall">;
  readonly #plan: Plan;

  constructor(plan: Plan, clock: Pick<Clock, "wall">) {
    this.#clock = clock;
    this.#plan = plan;
    this.expiresAt = plan.expiresAt;
    this.refused = plan.refused;
    this.keys = plan.keys;
    this.databases = plan.databases;
  }

  /** Ends early after a pipeline with an unknown outcome, because each one doubles the work of the check. */
  async run(client: RespClient): Promise<void> {
    const { setUp, pipelines } = this.#plan;
    for (const units of setUp === undefined ? pipelines : [setUp, ...pipelines]) {
      const exchanges = await this.#send(client, units);
      this.exchanges.push(...exchanges);
      const outcomes = exchanges.map(outcomeOf);
      if (outcomes.includes("unknown") || (units === setUp && outcomes.includes("not done"))) return;
    }
  }

  /** Reads all its keys, and adds the reads that succeed to the history. Returns the first error, if any. */
  async readKeys(client: RespClient): Promise<string | undefined> {
    let error: string | undefined;
    const read = async (commands: readonly Args[]) => {
      const exchanges = await this.#send(client, commands.map((command) => [command]));
      for (const exchange of exchanges) {
        if (outcomeOf(exchange) === "done") this.exchanges.push(exchange);
        else error ??= exchange.replies[0]?.text ?? "no reply";
      }
      return exchanges.map(({ replies }) => replies[0]?.text ?? "none");
    };
    const { keys } = this;
    for (const database of this.databases ?? [undefined]) {
      if (database !== undefined) await read([["SELECT", database]]);
      const readers = (await read(keys.map((key) => ["TYPE", key]))).map((type) => readsOfType[type]);
      await read(keys.flatMap((key, i) => readers[i] === undefined ? [] : [...readers[i](key), ["PEXPIRETIME", key]]));
    }
    return error;
  }

  async #send(client: RespClient, units: readonly Unit[]): Promise<Exchange[]> {
    const sentAt = this.#clock.wall();
    const exchanges = units.map((unit): Exchange => ({ unit, replies: [], sentAt, answeredAt: Infinity }));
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

/** `mixed` sends random pipelines. Each other kind sends one, built by the `Requests` method of that name. */
export type SessionKind = "mixed" | "write" | "appends" | "bulk";

/** A session of commands that are mostly valid. */
export class OracleSession extends Session {
  /** `name` must be unique. */
  constructor(name: string, choose: Choose, mix: Mix, clock: Pick<Clock, "wall">, kind: SessionKind = "mixed") {
    const requests = new Requests(name, choose, mix, kind !== "appends" && choose.onceIn(2));
    const expiresAt = kind === "mixed" && choose.onceIn(4) ? clock.wall() + 10 + choose.below(60) : undefined;
    const pipelines = kind !== "mixed"
      ? [requests[kind]()]
      : expiresAt !== undefined
      ? [requests.expiring(expiresAt)]
      : choose.some(1, PIPELINES_MAX, () => requests.pipeline());
    super({ pipelines, expiresAt, keys: [...requests.keys].map(fromLatin1) }, clock);
  }
}
