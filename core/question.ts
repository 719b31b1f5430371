import type { ByteWriter } from "./lib/bytes.ts";
import type { Reply } from "./reply.ts";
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
}
