/** Clients' requests for replica sets that have a log (core/replication/replication.ts). */
import type { Consistency } from "../consistency.ts";
import { type ClientCommand, CommandKind, type EntryId, type KeyName } from "../effects/effect.ts";
import type { RequestId } from "../effects/log_entry.ts";
import type { NodeView } from "../node_view.ts";
import type { Protocol } from "../protocol.ts";
import type { LogRequestSink } from "../replication/requests/pending_request.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../reply.ts";
import { Access, type Request } from "../request.ts";

/** Replication by logs, as the coordinator uses it. */
export interface LogRouter {
  /**
   * Runs the command on the replica set whose log has this id. Calls `sink` exactly once, with a failure if there is no
   * such log. Returns the id of the command, for `cancel`.
   */
  submit(log: number, command: ClientCommand, level: Consistency, sink: LogRequestSink): RequestId | undefined;
  /**
   * Runs a read or write that waits for nothing at the primary. The command is borrowed. `sink` gets one reply or
   * failure, for `target`, maybe before this returns.
   */
  submitBatched(log: number, command: ClientCommand, level: Consistency, sink: ReplySink, target: number): void;
  /**
   * True if this node's datastore has every write of the replica set that the node has acknowledged to clients. So it
   * can answer reads at `dc_one`.
   */
  readsHere(log: number): boolean;
  /**
   * Calls `done` when these nodes, indexes of the topology, have all writes that were acknowledged before: at a quorum
   * level to any client, at `dc_one` to those of this node. With a failure if they don't get them.
   */
  awaitLatestWrites(nodes: readonly number[], level: Consistency, done: (failure: Failure | undefined) => void): void;
  /**
   * Ends the waiting of a command of `CommandKind.Block`. Its reply is empty, unless it got something at the same time.
   */
  cancel(log: number, id: RequestId): void;
}

const NO_BYTES = new Uint8Array(0);
const NO_KEYS: readonly KeyName[] = [];

export class LogRequests {
  readonly protocol: Protocol;
  readonly node: Pick<NodeView, "clock" | "logger">;
  readonly #router: LogRouter;
  /** That of the request in progress. */
  readonly #command = {
    kind: CommandKind.Read as CommandKind,
    request: undefined as Request | undefined,
    bytes: NO_BYTES as Uint8Array,
    start: 0,
    end: 0,
    database: 0,
    replyFormat: 0,
    awaited: NO_KEYS,
    watched: undefined,
  };

  constructor(protocol: Protocol, node: Pick<NodeView, "clock" | "logger">, router: LogRouter) {
    this.protocol = protocol;
    this.node = node;
    this.#router = router;
  }

  /** `sink` gets the reply or failure, maybe before this returns. */
  send(log: number, request: Request, level: Consistency, sink: ReplySink, target: number): void {
    const command = this.#command;
    command.kind = kindOf(request);
    command.request = request;
    command.bytes = request.bytes;
    command.start = request.start;
    command.end = request.end;
    command.database = request.database;
    command.replyFormat = request.replyFormat;
    this.#router.submitBatched(log, command, level, sink, target);
  }
  submit(log: number, command: ClientCommand, level: Consistency, reply: LogRequestSink): RequestId | undefined {
    return this.#router.submit(log, command, level, reply);
  }
  readsHere(log: number): boolean {
    return this.#router.readsHere(log);
  }
  cancel(log: number, id: RequestId): void {
    this.#router.cancel(log, id);
  }
}

function kindOf({ command }: Request): CommandKind {
  return command.access === Access.Write ? CommandKind.Write : CommandKind.Read;
}

/** Copies a request. */
export function commandOf(request: Request): ClientCommand {
  const { bytes, start, end, database, replyFormat } = request;
  const copy = bytes.slice(start, end);
  const rest = { database, replyFormat, awaited: NO_KEYS, watched: undefined };
  return { kind: kindOf(request), bytes: copy, start: 0, end: copy.length, ...rest };
}

/** Passes on the reply to a command. */
export class LogReply implements LogRequestSink {
  readonly #requests: LogRequests;
  readonly #sink: ReplySink;
  readonly #target: number;

  constructor(requests: LogRequests, sink: ReplySink, target: number) {
    this.#requests = requests;
    this.#sink = sink;
    this.#target = target;
  }
  replied(reply: Uint8Array, _entry?: EntryId): void {
    const kind = this.#requests.protocol.isError(reply, 0, reply.length) ? ReplyKind.Error : ReplyKind.Value;
    this.#sink.onReply(this.#target, new Reply().set(reply, 0, reply.length, kind));
  }
  failed(failure: Failure): void {
    this.#sink.onFailure(this.#target, failure);
  }
  /** It may wait for any time now. */
  waits(): void {}
}
