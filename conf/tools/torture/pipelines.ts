/**
 * The oracle's sessions against the processes of a run. Each is checked on its own, so memory doesn't grow with the
 * length of the run:
 *
 *     sends its pipelines ---> waits, while faults continue ---> reads its keys ---> checked and forgotten
 */
import { SystemClock } from "../../../core/system/clock.ts";
import type { Random } from "../../../core/system/random.ts";
import { ClusterError } from "../../cluster/plan.ts";
import type { Cluster } from "./cluster.ts";
import { Commands, LOAD_SCRIPTS } from "../../../protocols/redis/oracle/commands.ts";
import { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import { findViolation } from "../../../protocols/redis/oracle/oracle.ts";
import { EngineReference, serverReference } from "../../../protocols/redis/oracle/reference.ts";
import { RespClient } from "../../../protocols/redis/oracle/resp_client.ts";
import { OracleSession, outcomeOf } from "../../../protocols/redis/oracle/session.ts";

/** Longer than a frozen node or a cut link can hold back a request. */
const WAIT_MS = 15_000;
const CONNECTION_MS_MAX = 30_000;
/** While this many sessions wait for their check, no new one begins. */
const WAITING_MAX = 1_000;
/** One in this many sessions keeps its keys for the final comparison of the replicas. */
const KEEPS_KEYS = 10;
/** How many violations are shown; the rest are only counted. */
const EXAMPLES_MAX = 3;

export interface PipelineResults {
  /** The number of sessions that were checked, and of their requests that were answered, without the last reads. */
  readonly sessions: number;
  readonly requests: number;
  /** The number of sessions that a single server couldn't have produced. `examples` has the first few. */
  readonly violations: number;
  readonly examples: readonly string[];
}

interface Waiting {
  readonly session: OracleSession;
  readonly datacenter: string;
  readonly requests: number;
  readonly dueAt: number;
}

function connect(port: number, { login }: Cluster): Promise<RespClient> {
  return login === undefined ? RespClient.connect(port) : RespClient.logIn(port, login);
}

export class Pipelines implements Disposable {
  readonly #cluster: Cluster;
  readonly #commands: Commands;
  readonly #engine: EngineReference;
  readonly #server: RespClient | undefined;
  readonly #choose: Choose;
  readonly #clock = new SystemClock();
  /** The sessions that are waiting to be checked, oldest first. */
  readonly #waiting: Waiting[] = [];
  readonly #results = { sessions: 0, requests: 0, violations: 0, examples: [] as string[] };
  #lastSession = 0;

  private constructor(
    cluster: Cluster,
    commands: Commands,
    server: RespClient | undefined,
    random: Random,
  ) {
    this.#cluster = cluster;
    this.#commands = commands;
    this.#engine = new EngineReference(commands);
    this.#server = server;
    this.#choose = new Choose(random);
  }

  /**
   * Loads the scripts and connects to the oracle.
   *
   * @throws {ClusterError} if the cluster refuses the scripts of the sessions.
   */
  static async start(cluster: Cluster, random: Random): Promise<Pipelines> {
    const { oracle, nodes: [first] } = cluster;
    using client = await connect(first!.ports.clients, cluster);
    // The clients of all datacenters call the functions at once.
    const replies = await client.pipeline([["DYNO_CONFIG:CONN_CONSISTENCY", "dc_each_safe_quorum"], ...LOAD_SCRIPTS]);
    const error = replies.find(({ type }) => type === "-");
    if (error !== undefined) throw new ClusterError(`failed to load scripts: ${error.text}`);
    const server = oracle && await RespClient.connect(oracle.port);
    const names = (await server?.pipeline([["COMMAND", "LIST"], ...LOAD_SCRIPTS]))?.[0]?.items;
    const commands = new Commands((name) => names?.some(({ text }) => text === name) ?? true);
    return new Pipelines(cluster, commands, server, random);
  }

  get results(): PipelineResults {
    return this.#results;
  }

  /** Runs one session at a random node, if that accepts a connection. */
  async runSession(): Promise<void> {
    // Between regions, checks are slower than sessions, and their backlog would delay the end of the run by minutes.
    const isOverdue = this.#clock.now() > (this.#waiting[0]?.dueAt ?? Infinity) + WAIT_MS;
    if (isOverdue || this.#waiting.length >= WAITING_MAX) return;
    const choose = this.#choose;
    const datacenter = choose.of(this.#cluster.datacenters);
    const kind = choose.onceIn(300) ? "bulk" : "mixed";
    const bytesMax = kind === "bulk" || choose.onceIn(10) ? 2 ** 21 : 20_000;
    const mix = {
      commands: this.#commands,
      hasScripts: true,
      isAtomic: true,
      bytesMax,
    };
    await this.#withClient(datacenter, async (client) => {
      const session = new OracleSession(`session${++this.#lastSession}`, choose, mix, this.#clock, kind);
      await session.run(client);
      const requests = session.exchanges.filter((exchange) => outcomeOf(exchange) === "done").length;
      this.#waiting.push({ session, datacenter, requests, dueAt: this.#clock.now() + WAIT_MS });
    });
  }

  /**
   * Checks the sessions that have waited long enough, or all of them. Stops at a session whose keys can't be read, and
   * returns the error; the next call begins with that session. Calls must not overlap.
   */
  async check(which: "due" | "all"): Promise<string | undefined> {
    const now = which === "all" ? Infinity : this.#clock.now();
    for (const { session, datacenter, requests } of this.#waiting.filter(({ dueAt }) => dueAt <= now)) {
      const error = await this.#withClient(datacenter, async (client) => {
        const error = await session.readKeys(client);
        if (error !== undefined) return error;
        this.#waiting.shift();
        const results = this.#results;
        results.sessions++;
        results.requests += requests;
        const violation = await this.#findViolation(session);
        if (violation !== undefined) {
          if (++results.violations <= EXAMPLES_MAX) results.examples.push(violation);
        } else if (which === "due" && results.sessions % KEEPS_KEYS !== 0) {
          // If this fails, the keys only take up memory.
          await client.call("DEL", ...session.keys).catch(() => {});
        }
      });
      if (error !== undefined) return error;
    }
  }

  #findViolation(session: OracleSession): Promise<string | undefined> {
    // Only the engine's clock can be set. Sessions that need it use commands that are the same in all versions.
    const server = session.expiresAt === undefined ? this.#server : undefined;
    return findViolation(session, server === undefined ? this.#engine : serverReference(server));
  }

  /** Returns the error of `use`, or that of the connection. */
  async #withClient(datacenter: string, use: (client: RespClient) => Promise<string | void>): Promise<string | void> {
    const { name, ports } = this.#choose.of(this.#cluster.membersOf(datacenter));
    const client = await connect(ports.clients, this.#cluster).catch(() => undefined);
    if (client === undefined) return `${name} accepts no connection`;
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      client.close();
    }, CONNECTION_MS_MAX);
    try {
      return await use(client);
    } finally {
      clearTimeout(timer);
      if (!isLate) client.close();
    }
  }

  [Symbol.dispose](): void {
    this.#engine[Symbol.dispose]();
    this.#server?.close();
  }
}
