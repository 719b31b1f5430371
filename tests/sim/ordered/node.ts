/** A node of the simulation: the production code (`RunningLogs`) on a simulated network, clock and datastore. */
import { CommandKind, emptyCommand, type EntryId, NO_CLIENT } from "../../../core/effects/effect.ts";
import type { RequestId } from "../../../core/effects/log_entry.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import type { Reply as SentReply, ReplySink } from "../../../core/pipeline/reply.ts";
import { Precedence } from "../../../core/pipeline/request.ts";
import type { LogSizes } from "../../../core/replication/cluster/log_sizes.ts";
import type { LogReplicaSet, LogTimings } from "../../../core/replication/cluster/log_types.ts";
import { readMessages, writeMessage } from "../../../core/replication/messages/message_codec.ts";
import { type Heartbeat, isBulk, type Message } from "../../../core/replication/messages/messages.ts";
import type { LogReplica } from "../../../core/replication/replica/log_replica.ts";
import type { LogCoordinator } from "../../../core/replication/requests/log_coordinator.ts";
import { RunningLogs } from "../../../core/replication/running/running_logs.ts";
import type { Flushable } from "../../../core/system/clock.ts";
import { MemoryArchive } from "../../support/memory_archive.ts";
import { type Command, copyOf, keysOfEffect, lateForm, readReply, type Reply, toClientCommand } from "./data.ts";
import { type DatastoreProcess, isFull, type LogStorage, SimDatastore } from "./datastore.ts";
import type { Network, Process } from "./network.ts";
import { type ClockOptions, NodeClock } from "./node_clock.ts";
import { noConditions } from "../../support/no_conditions.ts";

export type Packet = { readonly replicaSet: number; readonly message: Message } | Heartbeat | {
  readonly type: "pause";
  readonly ms: number;
};

/** Shorter than in production, so that a run has more of everything. */
export const TIMINGS: LogTimings = {
  primaryTimeout: 300,
  heartbeatInterval: 25,
  electionTimeout: 40,
  requestTimeout: 2000,
  readWait: 100,
  outageWait: 600,
};

/** Messages share their memory: to allocate it would take longer than to encode them. */
const SHARED_BYTES = 2 ** 16;
let out = new ByteWriter();

/** The message as its receiver gets it. */
function transferred(message: Message): { readonly message: Message; readonly byteCount: number } {
  if (out.length > SHARED_BYTES / 2) out = new ByteWriter(SHARED_BYTES);
  const start = out.length;
  writeMessage(1, message, out);
  let received: Message | undefined;
  readMessages(out.bytes, start, out.length, { receive: (_, message) => void (received = message), heard() {} });
  return { message: received!, byteCount: out.length - start };
}

export interface NodeOptions {
  readonly network: Network<Packet>;
  readonly id: number;
  /** Those of its datacenter. */
  readonly nodes: readonly number[];
  readonly replicaSets: readonly LogReplicaSet[];
  readonly datastore: DatastoreProcess;
  readonly logStorage: LogStorage;
  readonly sizes: LogSizes;
  /** For what other datacenters lack. Otherwise they get the values of keys whose entries have left the logs. */
  readonly hasArchive: boolean;
  /** Length of a tick. */
  readonly tickMs: number;
  /** The datastore deletes expired keys by itself. */
  readonly hasExpiry: boolean;
  readonly hasReadLeases: boolean;
  readonly clock: ClockOptions;
  /** The time of the next fsync. */
  syncMs(): number;
  onMayDiffer(reason: string, cause?: string): void;
}

/** Longest time that a report of an expired key takes. */
const REPORT_MS = 15;
/** How often the node looks for expired keys that aren't logged. */
const LOG_EXPIRED_MS = 50;

export class SimNode implements Process<Packet> {
  readonly runningLogs: RunningLogs;
  readonly clock: NodeClock;
  readonly #options: NodeOptions;
  readonly #datastores = new Map<number, SimDatastore>();
  #reads = 0;

  constructor(options: NodeOptions) {
    this.#options = options;
    const { network, id, nodes, replicaSets, datastore, logStorage, sizes, hasArchive, tickMs, hasExpiry } = options;
    const { after } = this.clock = new NodeClock(network, id, options.clock);
    const tick = { schedule: (item: Flushable) => void after(tickMs, () => item.flush()) };
    this.runningLogs = new RunningLogs({
      clock: this.clock,
      tick,
      // The exception reaches the simulator, which reports it as a crash.
      halt() {},
      random: network.random,
      links: {
        send: (to, replicaSet, sent) => {
          const { message, byteCount } = transferred(sent);
          network.send(id, to, { replicaSet, message }, byteCount, isBulk(sent));
        },
        sendHeartbeat: (to, heartbeat) => network.send(id, to, heartbeat),
        unsentBytes: (to) => network.unsentBytes(id, to),
        unsentBulkBytes: (to) => network.unsentBytes(id, to, true),
        sentBytes: (to) => network.sentBytes(id, to),
        sendPause: (to, ms) => network.send(id, to, { type: "pause", ms }),
      },
      datastore,
      datastoreOf: ({ id: replicaSet }) => {
        const expiry = { now: () => network.now, onChanges: () => void after(1, () => this.#logExpired()) };
        const opened = new SimDatastore(datastore, replicaSet, logStorage, tick, hasExpiry ? expiry : undefined);
        this.#datastores.set(replicaSet, opened);
        return opened;
      },
      timings: TIMINGS,
      leases: { startedAt: options.hasReadLeases ? this.clock.now() : -Infinity, areUsed: options.hasReadLeases },
      sizes,
      archive: hasArchive ? new MemoryArchive() : undefined,
      keys: {
        // A few at a time, so that clients write in between.
        scan: (replicaSet, cursor) => {
          const all = [...datastore.storedOf(replicaSet).data.keys()].sort();
          const names = all.filter((key) => cursor === undefined || key > cursor).slice(0, 8);
          return {
            keys: names.map((key) => ({ database: 0, key })),
            cursor: names.length < 8 ? undefined : names.at(-1),
          };
        },
        existsCommand: ({ key }) => ({ ...toClientCommand({ name: "exists", key }), kind: CommandKind.Read }),
        deletionOf: ({ key }) => copyOf(new Map(), key),
      },
      onMayDiffer: options.onMayDiffer,
      protocol: {
        isError: () => false,
        isFull: ({ bytes, start, end }) => isFull(bytes.subarray(start, end)),
        lateForm,
        conditions: noConditions,
        keysOf: (effect) => keysOfEffect(effect).map((key) => ({ database: 0, key })),
      },
    });
    datastore.file?.open({ after, syncMs: options.syncMs, onSynced: () => this.runningLogs.synced() });
    this.runningLogs.start(id, nodes.filter((node) => node !== id), replicaSets);
    if (!hasExpiry) return;
    datastore.onExpired = (replicaSet, key) =>
      void after(network.random.next() * REPORT_MS, () => {
        this.runningLogs.wake();
        this.#datastores.get(replicaSet)?.reported?.add({ database: 0, key, isEvicted: false });
      });
    const update = () => {
      this.#logExpired();
      after(LOG_EXPIRED_MS, update);
    };
    update();
  }
  /** Makes the crash that follows an orderly stop, as far as journals are concerned. */
  finishJournals(): void {
    for (const datastore of this.#datastores.values()) datastore.finish();
  }
  /** As core/replication/control/removed_keys.ts does it. */
  #logExpired(): void {
    for (const [replicaSet, { reported }] of this.#datastores) {
      const key = reported?.unlogged;
      if (key === undefined || this.runningLogs.table.primaryOf(replicaSet) !== this.#options.id) continue;
      const command = toClientCommand({ name: "exists", key: key.key });
      this.runningLogs.submit(replicaSet, command, Consistency.One, { replied() {}, failed() {} });
    }
  }

  /** `done` gets undefined if the outcome is unknown. */
  submit(
    replicaSet: number,
    command: Command,
    level: Consistency,
    done: (reply: Reply | undefined, entry?: EntryId) => void,
    precedence: Precedence = Precedence.First,
  ): RequestId | undefined {
    const clientCommand = toClientCommand(command);
    // Without room, the command isn't done.
    const answer = (reply: Uint8Array, entry?: EntryId) =>
      isFull(reply) ? done(undefined) : done(readReply(reply), entry);
    const sink: ReplySink = {
      onReply: (_, reply) => {
        answer(reply.copyBytes());
        return true;
      },
      onFailure: () => done(undefined),
    };
    const isRead = clientCommand.kind === CommandKind.Read;
    const repeatable = { ...clientCommand, isRepeatable: isRead, ...isRead && { precedence } };
    const submitBatched = () => this.runningLogs.submitBatched(replicaSet, repeatable, level, sink, 0);
    const isLocalRead = isRead && level === Consistency.One;
    // As core/coordinator/local_reader.ts does it, for the embedded engine. Only some reads are brief enough.
    const mayUseLease = isRead && level === Consistency.Quorum && this.#options.logStorage === "log";
    if (mayUseLease && this.#reads++ % 2 === 0 && this.runningLogs.beginLeasedRead(replicaSet)) {
      const executed = (reply: SentReply | undefined) => void sink.onReply(0, reply!);
      return void this.#datastores.get(replicaSet)!.read(clientCommand, { executed, failed: submitBatched });
    }
    if (clientCommand.kind === CommandKind.Read && level === Consistency.EachSafeQuorum) {
      // As core/coordinator/datacenter_reads.ts does it.
      const barrier = { ...emptyCommand(CommandKind.Watch), client: NO_CLIENT };
      const failed = () => done(undefined);
      return void this.runningLogs.submit(replicaSet, barrier, level, { replied: submitBatched, failed });
    }
    if (!isLocalRead && clientCommand.kind <= CommandKind.Write && clientCommand.watched === undefined) {
      return void submitBatched();
    }
    // As core/coordinator/coordinator.ts does it.
    if (isLocalRead && this.coordinatorOf(replicaSet).readsHere) {
      let isDone = false;
      const retry = () => {
        if (!isDone) submitBatched();
        isDone = true;
      };
      const executed = (reply: SentReply | undefined) => {
        if (!isDone) sink.onReply(0, reply!);
        isDone = true;
      };
      this.#datastores.get(replicaSet)!.read(clientCommand, { executed, failed: retry });
      if (!isDone) this.runningLogs.node.after(TIMINGS.primaryTimeout / 2, retry);
      return undefined;
    }
    return this.runningLogs.submit(replicaSet, clientCommand, level, {
      replied: answer,
      failed: () => done(undefined),
    });
  }
  receive(from: number, packet: Packet): void {
    if (!("type" in packet)) this.runningLogs.input.receive(from, packet.replicaSet, packet.message);
    else if (packet.type === "pause") this.runningLogs.input.onPause(from, packet.ms);
    else this.runningLogs.input.onHeartbeat(from, packet);
  }
  receivePart(from: number): void {
    this.runningLogs.input.onPart(from);
  }
  opened(peer: number): void {
    this.runningLogs.input.opened(peer);
  }
  closed(peer: number): void {
    this.runningLogs.input.closed(peer);
  }

  coordinatorOf(replicaSet: number): LogCoordinator {
    return this.runningLogs.table.coordinatorOf(replicaSet)!;
  }
  replicaOf(replicaSet: number): LogReplica {
    return this.coordinatorOf(replicaSet).replica!;
  }
  get datastore(): DatastoreProcess {
    return this.#options.datastore;
  }
}
