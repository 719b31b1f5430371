/** Sends commands to a server or a cluster over one connection per database, and retries while it is unavailable. */
import { TransferError, Unavailable } from "../../../../core/backup/errors.ts";
import { duration } from "../../../../core/lib/amounts.ts";
import { sleep } from "../../../../core/system/clock.ts";
import { type Connection, isTemporary } from "./connection.ts";
import { type Command, ErrorReply, type Reply, textOf } from "./resp.ts";

const RETRY_INTERVAL_MS = 500;
/** Errors that all subsequent commands would also fail with. */
const FATAL = /^(OOM|MISCONF|NOAUTH|NOPERM|DENIED) /;

/** Returns why the replies are unusable, if a retry may help. */
type ProblemFinder = (replies: readonly Reply[]) => string | undefined;

export class Retries {
  readonly #limitMs: number;
  readonly #notice: (text: string) => void;
  /** The reason that was reported last. Concurrent requests share it. */
  #reported = "";

  constructor(limitMs: number, notice: (text: string) => void) {
    this.#limitMs = limitMs;
    this.#notice = notice;
  }

  /** Retries `attempt` while it throws `Unavailable`. Throws a TransferError once the time limit is reached. */
  async run<T>(attempt: () => Promise<T>): Promise<T> {
    for (let since: number | undefined;; await sleep(RETRY_INTERVAL_MS)) {
      try {
        const result = await attempt();
        if (since !== undefined) this.#reported = "";
        return result;
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        since ??= performance.now();
        if (performance.now() - since >= this.#limitMs) {
          throw new TransferError(`${error.message}; gave up after ${duration(this.#limitMs)}`);
        }
        if (error.message !== this.#reported) this.#notice(`${error.message}; retrying`);
        this.#reported = error.message;
      }
    }
  }
}

export class Client {
  /** Incremented whenever the connections are dropped. New connections may go to another server. */
  generation = 0;
  readonly #open: () => Promise<Connection>;
  readonly #retries: Retries;
  readonly #connections = new Map<number, Promise<Connection>>();

  constructor(readonly name: string, open: () => Promise<Connection>, retries: Retries) {
    this.#open = open;
    this.#retries = retries;
  }

  /** Sends the commands once. If it throws `Unavailable`, any of them may have run. */
  async send(database: number, commands: readonly Command[], findProblem?: ProblemFinder): Promise<Reply[]> {
    const replies = await this.trySend(database, commands, findProblem);
    const fatal = replies.find((reply) => reply instanceof ErrorReply && FATAL.test(reply.text));
    if (fatal !== undefined) throw new TransferError(`${this.name} replied: ${textOf(fatal)}`);
    return replies;
  }
  /** Like `send`, but returns fatal error replies instead of throwing them. */
  async trySend(database: number, commands: readonly Command[], findProblem?: ProblemFinder): Promise<Reply[]> {
    const { generation } = this;
    try {
      const connection = await this.#connectionTo(database);
      const replies = await connection.call(commands);
      const problem = textOf(replies.find(isTemporary)) || findProblem?.(replies);
      if (problem !== undefined) throw new Unavailable(`${connection.name}: ${problem}`);
      return replies;
    } catch (error) {
      if (generation === this.generation) this.disconnect();
      throw error;
    }
  }
  /** Sends idempotent commands, and retries while the server is unavailable. */
  run(database: number, commands: readonly Command[], findProblem?: ProblemFinder): Promise<Reply[]> {
    return this.#retries.run(() => this.send(database, commands, findProblem));
  }
  /** Like `run` for one command. Throws if the reply is an error. */
  async expect(database: number, command: Command): Promise<Reply> {
    return (await this.expectAll(database, [command]))[0]!;
  }
  /** Like `run`. Throws if any reply is an error. */
  async expectAll(database: number, commands: readonly Command[]): Promise<Reply[]> {
    const replies = await this.run(database, commands);
    const i = replies.findIndex((reply) => reply instanceof ErrorReply);
    if (i >= 0) throw new TransferError(`${this.name} refused ${commands[i]![0]}: ${textOf(replies[i])}`);
    return replies;
  }
  /** Like `run` for one command that the server may not support or allow. Returns undefined on an error. */
  async probe(command: Command, database = 0): Promise<Reply | undefined> {
    const [reply] = await this.#retries.run(() => this.trySend(database, [command]));
    return reply instanceof ErrorReply ? undefined : reply;
  }

  disconnect(): void {
    this.generation++;
    for (const connection of this.#connections.values()) connection.then((open) => open.close(), () => {});
    this.#connections.clear();
  }

  #connectionTo(database: number): Promise<Connection> {
    let connection = this.#connections.get(database);
    if (connection === undefined) this.#connections.set(database, connection = this.#connect(database));
    return connection;
  }
  async #connect(database: number): Promise<Connection> {
    const connection = await this.#open();
    if (database !== 0) await connection.expect(["SELECT", String(database)]);
    return connection;
  }
}
