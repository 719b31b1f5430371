/** Runs the commands that read and change a datastore's definitions. Their words have a character for each byte. */
import type { DefinitionHost } from "../../../../core/contracts/cluster_state.ts";
import { encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../../core/pipeline/reply.ts";
import { messageOf } from "../../../../core/system/logger.ts";
import type { CommandTable } from "../../commands/command_table.ts";
import { resolvedRequest } from "../../wire/build_request.ts";
import { ReplyCursor } from "../../wire/reply_cursor.ts";

/** The datastore doesn't answer, or is loading or busy. */
class Unavailable extends Error {}

/** A bound on the remembered refusals. */
const REFUSALS_MAX = 1024;

export class Datastore {
  readonly #host: Pick<DefinitionHost, "run" | "logger">;
  readonly #table: CommandTable;
  readonly #logged = new Set<string>();

  constructor(host: Pick<DefinitionHost, "run" | "logger">, table: CommandTable) {
    this.#host = host;
    this.#table = table;
  }

  /** Runs steps that use this object. Resolves with false if one of them fails. */
  async attempt(steps: () => Promise<void>): Promise<boolean> {
    try {
      await steps();
      return true;
    } catch (error) {
      if (!(error instanceof Unavailable)) this.warn(`can't update the datastore's definitions: ${messageOf(error)}`);
      return false;
    }
  }
  /** Throws `Unavailable`. */
  async run(words: readonly string[]): Promise<Reply> {
    const reply = await this.#host.run(resolvedRequest(this.#table, words.map(encodeLatin1)));
    const error = reply?.kind === ReplyKind.Error ? new ReplyCursor().begin(reply).text : "";
    if (reply === undefined || /^(LOADING|BUSY) /.test(error)) throw new Unavailable();
    return reply;
  }
  /** Returns a cursor at the reply of a read. Throws `Unavailable` for an error. */
  check(reply: Reply): ReplyCursor {
    if (reply.kind === ReplyKind.Error) throw new Unavailable();
    return new ReplyCursor().begin(reply);
  }
  /** Runs a command that gives the datastore the cluster's `label`. Returns false if it is refused. */
  async change(label: string, words: readonly string[]): Promise<boolean> {
    const reply = await this.run(words);
    if (reply.kind === ReplyKind.Error) this.warn(`the datastore refuses the cluster's ${label}`, reply);
    return reply.kind !== ReplyKind.Error;
  }
  /** Logs each problem once. */
  warn(problem: string, reply?: Reply): void {
    const text = reply === undefined ? problem : `${problem}: ${new ReplyCursor().begin(reply).text}`;
    if (this.#logged.has(text)) return;
    if (this.#logged.size === REFUSALS_MAX) this.#logged.clear();
    this.#logged.add(text);
    this.#host.logger.warn("{text}", { text });
  }
}
