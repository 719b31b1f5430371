import type { ByteWriter } from "./lib/bytes.ts";
import type { Replica } from "./replica.ts";
import { Reply } from "./reply.ts";
import type { Request } from "./request.ts";

/** What a node asks datastores before it can answer a request itself (`Command.asksDatastores`). */
export interface Question {
  /** What the other nodes get, if a client asks. */
  readonly relayed?: Request | undefined;
  readonly parts: readonly QuestionPart[];
  /**
   * Writes the answer to the client's request, or returns what else has to be asked first. `replies[i]` is that to
   * `parts[i]`, or an error if no datastore replied.
   */
  answer(replies: readonly Reply[], out: ByteWriter): Question | void;
}

export interface QuestionPart {
  /** A read that goes to one replica. */
  readonly request: Request;
  /** It is for the datastore of this node, whatever the cluster looks like. */
  readonly isLocal: boolean;
  /** The index of an argument that is a key. If this node has no copy of it, the nearest owner answers. */
  readonly keyArg?: number | undefined;
  /** Gets the request in place of a datastore: another worker of this machine. */
  readonly via?: Pick<Replica, "send">;
}

/** A part that sends nothing, and has an empty reply when `done` settles. */
export function waitFor(done: Promise<void>, request: Request): QuestionPart {
  const send: Replica["send"] = (_, sink, target) => {
    const reply = () => void sink.onReply(target, new Reply());
    done.then(reply, reply);
  };
  return { request, isLocal: true, via: { send } };
}
