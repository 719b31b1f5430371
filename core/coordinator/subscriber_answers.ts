import { ByteWriter } from "../lib/bytes.ts";
import type { Protocol } from "../frontend/protocol.ts";
import { type Failure, FailureKind, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { type Command, KeyCopies, type Request } from "../pipeline/request.ts";

/** Sends a request to the other nodes that have subscribers, which answer to `sink`. Returns how many. */
export type Relay = (request: Request, sink: ReplySink, target: number) => number;

/** Resolves when all nodes that are sent the message have answered. */
export function relayToAll(message: Request, relay: Relay): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = 0;
  const settle = () => {
    if (--left === 0) resolve();
    return true;
  };
  const asked = relay(message, { onReply: settle, onFailure: settle }, 0);
  return (left += asked) === 0 ? Promise.resolve() : promise;
}

interface Answer {
  readonly command: Command;
  /** The offset of this node's reply within the transaction's reply. */
  readonly start: number;
  readonly end: number;
  /** The replies of the other nodes. */
  readonly others: Reply[];
}

/**
 * The replies to the commands of a transaction that are about subscribers, such as PUBLISH. Each node answers for its
 * own clients, and the replies are merged. A node that doesn't answer has nothing to add.
 */
export class SubscriberAnswers implements ReplySink {
  readonly #protocol: Protocol;
  readonly #relay: Relay;
  readonly #answers: Answer[] = [];
  #asked = 0;
  #answered = 0;
  #onAllAnswered: (() => void) | undefined;

  constructor(protocol: Protocol, relay: Relay) {
    this.#protocol = protocol;
    this.#relay = relay;
  }

  /** This node's reply to `request` is at `[start, end)` in the transaction's reply. Asks the other nodes. */
  add(request: Request, start: number, end: number): void {
    const target = this.#answers.push({ command: request.command, start, end, others: [] }) - 1;
    this.#asked += this.#relay(request, this, target);
  }

  onReply(target: number, { bytes, start, end, kind }: Reply): boolean {
    const isUsed = kind !== ReplyKind.Error && end > start;
    if (isUsed) this.#answers[target]!.others.push(Reply.of(bytes.slice(start, end), kind));
    this.#countAnswer();
    return isUsed;
  }
  onFailure(target: number, failure: Failure): void {
    if (failure.kind === FailureKind.NoQuorum) {
      const error = new ByteWriter();
      this.#protocol.writeFailure(failure, error);
      this.#answers[target]!.others.push(Reply.of(error, ReplyKind.Error));
    }
    this.#countAnswer();
  }
  #countAnswer(): void {
    this.#answered++;
    if (this.#answered === this.#asked) this.#onAllAnswered?.();
  }

  /** Calls `deliver` with the reply to the transaction, when all nodes have answered. `whole` owns its bytes. */
  complete(whole: Reply, deliver: (merged: Reply) => void): void {
    if (this.#answered === this.#asked) deliver(this.#merge(whole));
    else this.#onAllAnswered = () => deliver(this.#merge(whole));
  }

  #merge({ bytes, start, end, kind }: Reply): Reply {
    const out = new ByteWriter(end - start);
    let from = start;
    for (const { command, start: ownStart, end: ownEnd, others } of this.#answers) {
      out.copy(bytes, from, ownStart);
      const ownKind = this.#protocol.isError(bytes, ownStart, ownEnd) ? ReplyKind.Error : ReplyKind.Value;
      const own = new Reply().set(bytes, ownStart, ownEnd, ownKind);
      this.#protocol.split.mergeReplies(command.merge, [own, ...others], NO_KEYS, 0, out, noKeys);
      from = ownEnd;
    }
    out.copy(bytes, from, end);
    return Reply.of(out, kind);
  }
}

const NO_KEYS = new Int32Array(0);
const noKeys = new KeyCopies();
