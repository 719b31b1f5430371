/**
 * The local datastore as DBSIZE and KEYS see it. A moving key is stored at two nodes of its rack: at the learner before
 * the move ends, and at the former owner until that has freed it. Each node leaves out the keys that it doesn't own, so
 * that the replies of a rack cover each key once.
 */
import type { Replica } from "../contracts/replica.ts";
import type { KeyListCodec } from "../contracts/spanning.ts";
import { Failure, FailureKind, type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import { Kinds } from "../contracts/node_state.ts";

/** Counting takes a list of all keys, which blocks the datastore. More keys are listed in pages. */
export const LISTED_MAX = 100_000;
const PAGE_KEYS = 5_000;
/** With more keys, the count would take seconds, and time out. */
export const COUNTED_MAX = 1_000_000;

const uncounted = new Failure(
  FailureKind.State,
  "Dynomite",
  `A node with over ${COUNTED_MAX} keys can't count them exactly while keys move or are freed; INFO keyspace has an estimate`,
);

export interface Ownership {
  /** True if the datastore may count or list keys of other nodes. */
  hasForeignKeys(): boolean;
  owns(key: Uint8Array, database: number): boolean;
  /** Calls `run` after other work has had its turn. */
  inNextTurn(run: () => void): void;
}

export class OwnedKeys implements Replica {
  readonly #datastore: Replica;
  readonly #codec: KeyListCodec;
  readonly #ownership: Ownership;

  constructor(datastore: Replica, codec: KeyListCodec, ownership: Ownership) {
    this.#datastore = datastore;
    this.#codec = codec;
    this.#ownership = ownership;
  }

  get name(): string {
    return this.#datastore.name;
  }
  get up(): boolean {
    return this.#datastore.up;
  }
  get avoid(): Kinds {
    return this.#datastore.avoid ?? Kinds.None;
  }

  send(request: Request, sink: ReplySink, target: number, flags?: number): void {
    const codec = this.#codec;
    const kind = codec.kindOf(request);
    if (kind === undefined || !this.#ownership.hasForeignKeys()) {
      return this.#datastore.send(request, sink, target, flags);
    }
    const { database } = request;
    const ask = (asked: Request, take: (reply: Reply) => boolean) =>
      this.#datastore.send(
        asked,
        {
          onReply: (_, reply) => reply.kind === ReplyKind.Error ? sink.onReply(target, reply) : take(reply),
          onFailure: (_, failure) => sink.onFailure(target, failure),
        },
        0,
        flags,
      );
    const answer = (list: Reply) => {
      const keys = codec.readList(list).filter((key) => this.#ownership.owns(key, database));
      return sink.onReply(target, codec.replyOf(kind === "list" ? keys : keys.length));
    };
    if (kind === "list") return ask(request, answer);
    const all = codec.listAll(request);
    const countFrom = (start: string, count: number) =>
      ask(codec.listPage(all, start, PAGE_KEYS), (page) => {
        const { cursor, keys } = codec.readPage(page);
        count += keys.filter((key) => this.#ownership.owns(key, database)).length;
        if (cursor === "0") return sink.onReply(target, codec.replyOf(count));
        this.#ownership.inNextTurn(() => countFrom(cursor, count));
        return true;
      });
    ask(request, (reply) => {
      const stored = codec.readCount(reply);
      if (stored > COUNTED_MAX) sink.onFailure(target, uncounted);
      // A datastore may be in the middle of its reply.
      else queueMicrotask(() => stored > LISTED_MAX ? countFrom("0", 0) : ask(all, answer));
      return true;
    });
  }
}
