import type { ByteWriter } from "../lib/bytes.ts";
import type { Replica } from "./replica.ts";
import { Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

/** The requests that a node sends to datastores before it can answer a request itself (`Command.asksDatastores`). */
export interface Query {
  /** The request to relay to the other nodes, if the original came from a client. */
  readonly relayed?: Request | undefined;
  readonly parts: readonly QueryPart[];
  /**
   * Writes the answer to the client's request, or returns a follow-up query. `replies[i]` is the reply to `parts[i]`,
   * or an error if no datastore replied.
   */
  answer(replies: readonly Reply[], out: ByteWriter): Query | void;
}

export interface QueryPart {
  /** A read that goes to one replica. */
  readonly request: Request;
  /** True if the request goes to this node's datastore, regardless of the topology. */
  readonly isLocal: boolean;
  /** The index of an argument that is a key. If this node isn't a replica of that key, the nearest owner answers. */
  readonly keyArg?: number | undefined;
  /** Another worker of this machine, which receives the request instead of a datastore. */
  readonly via?: Pick<Replica, "send">;
}

/** A part that sends nothing, and has an empty reply when `done` settles. */
export function waitFor(done: Promise<void>, request: Request): QueryPart {
  const send: Replica["send"] = (_, sink, target) => {
    const reply = () => void sink.onReply(target, new Reply());
    done.then(reply, reply);
  };
  return { request, isLocal: true, via: { send } };
}
