/**
 * Fills the slow log with the commands that took long to execute, and finds their clients.
 *
 *     the executing node   times the command, or reads its server's slow log      -> an entry without a client
 *     the client's node    sees a slow reply, and tells the datacenter its digest -> the entry gets its client
 *
 * So requests carry nothing for the slow log, and a request that has only waited matches no entry.
 */
import { createHash } from "node:crypto";
import type { DataStore } from "../../contracts/datastore.ts";
import type { ExecutionTimer } from "../../contracts/engine_host.ts";
import type { Residency } from "../../contracts/residency.ts";
import type { SlowLogCodec } from "../../frontend/protocol.ts";
import { describeClient } from "../../pipeline/flushes.ts";
import { type Command, readText, type Request, type RequestText } from "../../pipeline/request.ts";
import type { SlowLog } from "../../stats/slow_log.ts";
import { type Clock, within } from "../../system/clock.ts";
import type { SlowReply } from "./messages.ts";
import { ServerSlowLog } from "./server_slow_log.ts";
import { type Stall, STALL_US, type Stalls } from "./stalls.ts";
import type { Surveys } from "./surveys.ts";

/** The limit of slow replies per update. The first are kept, because a culprit's reply precedes its victims'. */
const REPLIES_MAX = 64;
/** Brief commands are rarely culprits, so they get only the first places. */
const BRIEF_REPLIES_MAX = 8;
const EXECUTIONS_MAX = 128;
const NAME_LENGTH_MAX = 256;
/** The time that the news of a slow reply may take, plus the second to which a server rounds its times. */
const DELAY_MS_MAX = 3_000;
const SERVER_WAIT_MS = 1_000;

export interface TimedNode {
  readonly clock: Clock;
  readonly startedAt: number;
  readonly metrics: { readonly slowLog: SlowLog };
  readonly dataStore: DataStore;
  readonly homes?: { readonly residency: Residency | undefined };
}

interface SlowExecution extends Stall {
  /** The id of its entry in the slow log, if it has one. */
  readonly id: number | undefined;
  readonly signatures: readonly string[];
  /** The index of the signature by which the client was found. A lower one is more exact. */
  matchedBy: number;
  client?: string;
}

export class SlowCommands implements ExecutionTimer {
  readonly #node: TimedNode;
  readonly #codec: SlowLogCodec;
  readonly #surveys: Pick<Surveys, "tell">;
  readonly #stalls: Stalls;
  readonly #server: ServerSlowLog | undefined;
  readonly #executions: SlowExecution[] = [];
  /** The slow replies to this node's clients since the last update. */
  readonly #ownReplies: (Omit<SlowReply, "ageMs"> & { readonly at: number })[] = [];
  /** The slow replies that wait for the next reading of the server's log. */
  #unmatched: SlowReply[] = [];

  constructor(node: TimedNode, codec: SlowLogCodec, surveys: Pick<Surveys, "tell">, stalls: Stalls) {
    this.#node = node;
    this.#codec = codec;
    this.#surveys = surveys;
    this.#stalls = stalls;
    this.#server = node.dataStore.meter === undefined ? new ServerSlowLog(codec, node.dataStore) : undefined;
  }

  /** While this is Infinity, the log is off, or gets every request from its client's connection. */
  get #thresholdUs(): number {
    return this.#node.metrics.slowLog.thresholdUs || Infinity;
  }

  executed(request: Request, durationUs: number): void {
    if (durationUs < this.#thresholdUs && durationUs < STALL_US) return;
    this.#add(this.#codec.argsOf(request), durationUs, this.#node.clock.wall());
  }
  #add(args: readonly Uint8Array[], durationUs: number, time: number): void {
    const { metrics: { slowLog }, clock, homes } = this.#node;
    const execution = {
      id: durationUs >= this.#thresholdUs ? slowLog.addExecution(durationUs, args, time) : undefined,
      time,
      durationUs,
      // All datacenters log the event of a stall.
      command: this.#codec.summarize(homes?.residency?.redact(args) ?? args),
      signatures: this.#signaturesOf(args, this.#server !== undefined),
      matchedBy: Infinity,
    };
    if (this.#executions.push(execution) > EXECUTIONS_MAX) this.#executions.shift();
    this.#stalls.add(execution, clock.now());
  }
  #signaturesOf(args: readonly Uint8Array[], isOfServer = false): string[] {
    return this.#codec.signaturesOf(args, isOfServer).map((text) =>
      createHash("sha1").update(text).digest("hex").slice(0, 12)
    );
  }

  /** See `SlowLog.onSlowReply`. */
  onSlowReply(durationUs: number, command: Command, text: RequestText, client: string, clientName: string): boolean {
    if (this.#server?.isRefused) return false;
    const isFull = this.#ownReplies.length >= (command.isBrief ? BRIEF_REPLIES_MAX : REPLIES_MAX);
    if (isFull || command.byPrimary === "block" || command.awaitsCopies) return true;
    this.#ownReplies.push({
      signatures: text.start < 0 ? [] : this.#signaturesOf(readText(text.bytes, text.start, text.argCount)),
      durationUs,
      client,
      clientName: clientName.slice(0, NAME_LENGTH_MAX),
      at: this.#node.clock.now(),
    });
    return true;
  }

  /** To be called a few times per second. */
  update(): void {
    this.#shareReplies();
    if (this.#unmatched.length > 0 && this.#server!.isIdle) void this.#readServer();
  }
  /** Brings the log up to date. Returns undefined if that needs no waiting. */
  refresh(): Promise<void> | undefined {
    this.#shareReplies();
    return this.#server && within(this.#readServer(), SERVER_WAIT_MS, this.#node.clock);
  }
  #shareReplies(): void {
    if (this.#ownReplies.length === 0) return;
    const now = this.#node.clock.now();
    const replies = this.#ownReplies.splice(0).map(({ at, ...reply }) => ({ ...reply, ageMs: now - at }));
    this.#surveys.tell({ type: "slow replies", replies });
    this.receive(replies);
  }

  receive(replies: readonly SlowReply[]): void {
    if (this.#server === undefined) replies.forEach(this.#match);
    else if (!this.#server.isRefused && this.#unmatched.length < 16 * REPLIES_MAX) this.#unmatched.push(...replies);
  }
  async #readServer(): Promise<void> {
    const replies = new Set(this.#unmatched);
    const entries = await this.#server!.readNew();
    if (entries === undefined) return;
    for (const { args, durationUs, time } of entries) {
      if (time > this.#node.startedAt - 1000) this.#add(args, durationUs, time);
    }
    this.#unmatched.filter((reply) => replies.has(reply)).forEach(this.#match);
    this.#unmatched = this.#unmatched.filter((reply) => !replies.has(reply));
  }

  /** Gives the reply's client to the oldest execution that can have caused it. */
  readonly #match = ({ signatures, durationUs, ageMs, client, clientName }: SlowReply): void => {
    const { metrics: { slowLog }, clock } = this.#node;
    const sentAt = clock.wall() - ageMs - durationUs / 1000 - DELAY_MS_MAX;
    for (const [index, signature] of signatures.entries()) {
      const execution = this.#executions.find((one) =>
        one.matchedBy > index && one.signatures.includes(signature) && one.time >= sentAt &&
        one.durationUs <= durationUs
      );
      if (execution === undefined) continue;
      execution.matchedBy = index;
      execution.client = describeClient(client, { name: clientName });
      if (execution.id !== undefined) slowLog.setClient(execution.id, client, clientName);
      return;
    }
  };
}
