/**
 * The local datastore as DBSIZE and KEYS see it. A moving key is stored at two nodes of its rack: at the learner before
 * the move ends, and at the former owner until that has freed it. Each node leaves out the keys that it doesn't own, so
 * that the replies of a rack cover each key once.
 */
import type { Replica } from "../contracts/replica.ts";
import type { KeyListCodec } from "../contracts/spanning.ts";
import { type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import { Kinds } from "../contracts/node_state.ts";

/** Counting takes a list of all keys, which blocks the datastore. With more keys, DBSIZE stays too high instead. */
const COUNTED_MAX = 100_000;

export interface Ownership {
  /** True if the datastore may count or list keys of other nodes. */
  hasForeignKeys(): boolean;
  owns(key: Uint8Array, database: number): boolean;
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
    ask(request, (count) => {
      if (codec.readCount(count) > COUNTED_MAX) return sink.onReply(target, count);
      // A datastore may be in the middle of its reply.
      queueMicrotask(() => ask(all, answer));
      return true;
    });
  }
}
