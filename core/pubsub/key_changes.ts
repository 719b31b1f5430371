/**
 * Delivers key changes from the datastores of all nodes to those nodes whose clients cache keys (tracking.ts).
 *
 *     datastore --> its node --> each node that has announced its interest --> Tracking
 *
 * Every replica reports a change when it has it, so a client that reads an old value from a slow replica is told later.
 * With replication logs, a client reads only from its own rack or the primary, so that rack's report suffices while the
 * cluster is healthy. When a part of this path was interrupted, changes may be missing: then any key counts as changed.
 *
 * A datastore doesn't say which client has changed a key. So a node whose clients aren't told about their own writes
 * (NOLOOP) also learns which keys the clients of other nodes write, before those nodes send their requests.
 */
import type { RackData } from "../contracts/rack_data.ts";
import { decodeLatin1 } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import { ChangeKind, type DataStore } from "../contracts/datastore.ts";
import { type Replica, SendFlags } from "../contracts/replica.ts";
import { noSink, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Announcer } from "./announcer.ts";
import type { Channel } from "./channels.ts";
import { changesChannel, ownRackChannel, writesChannel } from "./interest.ts";
import type { Tracking } from "./tracking.ts";

/** The datastore keeps reporting changes for this long after they were last needed, because clients often reconnect. */
const REPORTING_MS = 60_000;

/** Stands for the datastore of this node, in place of a connection's id. */
const LOCAL = 0;

export interface ChangeCodec {
  /** Returns a message: its first argument is the kind, the others are keys. */
  build(kind: ChangeKind, keys?: readonly Uint8Array[]): Request;
}

/** The parts of a node that `KeyChanges` uses. */
export interface KeyChangesNode {
  readonly parts: { readonly protocol: { readonly pubsub?: { readonly datastoreChanges: ChangeCodec } } };
  readonly tracking: Tracking;
  readonly gate: { update(): void };
  readonly dataStore: DataStore;
  readonly pubsub: { readonly announcer: Announcer };
  readonly clock: Clock;
  readonly rackData: Pick<RackData, "isCurrent">;
  /** True if clients can read keys at their home that this datacenter lacks, and so sees no changes of. */
  readonly mayLackCopies: boolean;
  /** This node and the others. */
  readonly coordinator: { readonly cluster: { readonly replicas: readonly Replica[] } };
}

export class KeyChanges {
  readonly #node: KeyChangesNode;
  /** The peers that receive changes, each with its `Replica.changesLink`. */
  #receivers = new Map<Replica, number>();
  #neededAt = -Infinity;
  /** The internal channels that this node has announced to its peers. */
  readonly #announced = new Set<Channel>();
  /** Clients that wait until the datastore reports changes. */
  #waiting: (() => void)[] = [];

  constructor(node: KeyChangesNode) {
    this.#node = node;
    const { tracking, dataStore, pubsub: { announcer } } = node;
    tracking.onUse = () => {
      this.#announce(changesChannel, tracking.isUsed);
      this.#announce(writesChannel, tracking.hasNoLoop);
      this.update();
    };
    tracking.onWrites = (keys) => this.#tellWrites(keys);
    dataStore.onChanges = (changes) => this.#deliver(changes);
    announcer.onLost = () => tracking.allChanged();
  }

  #announce(channel: Channel, isWanted: boolean): void {
    if (isWanted === this.#announced.has(channel)) return;
    const { announcer } = this.#node.pubsub;
    if (isWanted) {
      this.#announced.add(channel);
      announcer.add(channel);
    } else {
      this.#announced.delete(channel);
      announcer.remove(channel);
    }
  }

  /** The datastore can report changes. */
  get isPossible(): boolean {
    return this.#node.dataStore.reportChanges !== undefined;
  }

  /**
   * Gives `sink` an empty reply for `target` once this node's datastore reports changes (or at the next sweep, if it
   * doesn't), and all nodes know this node's interest.
   */
  whenReady(sink: ReplySink, target: number): void {
    const { tracking, dataStore, pubsub: { announcer } } = this.#node;
    const onReady = () => announcer.whenKnown(sink, target);
    if (!tracking.isUsed || dataStore.reportsChanges === true) onReady();
    else this.#waiting.push(onReady);
  }
  #release(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const onReady of waiting) onReady();
  }

  /** To be called a few times per second. */
  sweep(): void {
    this.update();
    if (this.#node.tracking.isUsed && !this.#isComplete) this.#node.tracking.allChanged();
    this.#release();
  }
  /** To be called when the clients of this node or another one start or stop caching keys. */
  update(): void {
    const { tracking, gate, dataStore, clock, parts: { protocol }, coordinator: { cluster } } = this.#node;
    const codec = protocol.pubsub?.datastoreChanges;
    if (codec === undefined) return;
    this.#announce(ownRackChannel, tracking.isUsed && this.#node.rackData.isCurrent && !this.#node.mayLackCopies);
    const before = this.#receivers;
    const receivers = this.#receivers = new Map<Replica, number>();
    const isReporting = dataStore.reportsChanges === true;
    for (const replica of cluster.replicas) {
      const link = replica.changesLink;
      if (link === undefined) continue;
      receivers.set(replica, link);
      // Unless the peer was already receiving changes over this link, it may have missed some.
      if (isReporting && before.get(replica) === link) continue;
      replica.send(codec.build(ChangeKind.Unknown), noSink, 0, SendFlags.Subscribers);
    }
    tracking.tellsWrites = cluster.replicas.some(({ wantsWrites }) => wantsWrites === true);
    gate.update();
    const now = clock.now();
    if (tracking.isUsed || receivers.size > 0) this.#neededAt = now;
    else if (now - this.#neededAt > REPORTING_MS) this.#neededAt = -Infinity;
    dataStore.reportChanges?.(this.#neededAt !== -Infinity);
  }

  /** True if this node receives the changes of all datastores. */
  get #isComplete(): boolean {
    const { dataStore, pubsub: { announcer }, coordinator: { cluster } } = this.#node;
    let nodes = 0;
    for (const { up, legacy } of cluster.replicas) if (up && legacy !== true) nodes++;
    // The first replica is this node.
    return dataStore.reportsChanges === true && announcer.watcherCount >= nodes - 1;
  }

  #deliver(changes: Request): void {
    this.receive(changes, LOCAL);
    for (const replica of this.#receivers.keys()) replica.send(changes, noSink, 0, SendFlags.Subscribers);
    if (this.#waiting.length > 0 && this.#node.dataStore.reportsChanges === true) this.#release();
  }
  /**
   * Handles a message of the datastore or another node. `from` is the id of the other node's connection.
   */
  receive(changes: Request, from: number): void {
    const { tracking } = this.#node;
    if (!tracking.isUsed) return;
    const kind = decodeLatin1(changes.arg(1));
    const keys = Array.from({ length: changes.argCount - 2 }, (_, i) => changes.arg(i + 2));
    if (kind === ChangeKind.Changed) tracking.changed(keys, from);
    else if (kind === ChangeKind.Written) tracking.othersWrite(keys);
    else if (kind === ChangeKind.Emptied) tracking.emptied();
    else tracking.allChanged();
  }

  #tellWrites(keys: readonly Uint8Array[]): void {
    const { coordinator: { cluster }, parts: { protocol } } = this.#node;
    const message = protocol.pubsub!.datastoreChanges.build(ChangeKind.Written, keys);
    for (const replica of cluster.replicas) {
      if (replica.wantsWrites) replica.send(message, noSink, 0, SendFlags.Subscribers);
    }
  }
}
