/** Reads the new entries of a Redis server's slow log. Only the server knows how long it has executed a command. */
import type { DataStore } from "../../contracts/datastore.ts";
import type { ServerSlowEntry, SlowLogCodec } from "../../frontend/protocol.ts";
import { type Reply, ReplyKind } from "../../pipeline/reply.ts";

/** The limit of unanswered queries, for a server that hangs. */
const PENDING_MAX = 8;

export class ServerSlowLog {
  /** True if the server doesn't have the command, or doesn't let this node use it. */
  isRefused = false;
  readonly #codec: SlowLogCodec;
  readonly #server: DataStore;
  /** The entries of the last reply. Ids alone repeat after a restart of the server. */
  #seen = new Set<string>();
  #pending = 0;

  constructor(codec: SlowLogCodec, server: DataStore) {
    this.#codec = codec;
    this.#server = server;
  }

  get isIdle(): boolean {
    return this.#pending === 0;
  }

  /** Returns the entries since the last call, oldest first; undefined if the server can't answer now. */
  async readNew(): Promise<ServerSlowEntry[] | undefined> {
    if (!this.#server.up || this.#pending === PENDING_MAX) return undefined;
    this.#pending++;
    const entries = await new Promise<ServerSlowEntry[] | undefined>((resolve) =>
      this.#server.send(this.#codec.askServer(), {
        onReply: (_, reply) => (resolve(this.#read(reply)), true),
        onFailure: () => resolve(undefined),
      }, 0)
    );
    this.#pending--;
    return entries;
  }
  #read(reply: Reply): ServerSlowEntry[] | undefined {
    const entries = this.#codec.readServer(reply);
    if (reply.kind === ReplyKind.Error && this.#codec.isTemporary(reply)) return undefined;
    this.isRefused = entries === undefined;
    if (entries === undefined) return [];
    const keyOf = ({ id, time }: ServerSlowEntry) => `${id} ${time}`;
    const seen = this.#seen;
    this.#seen = new Set(entries.map(keyOf));
    return entries.filter((entry) => !seen.has(keyOf(entry))).reverse();
  }
}
