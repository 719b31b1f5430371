/**
 * Which replica sets of this node have a log, and when logs start, end, or move to another ring.
 *
 *     None ---- all nodes offer logs ----> Merging ---- all keys are merged ----> Running <--. the ring has changed
 *       ^                                                                          |  '------'
 *       '------------- no node offers them any more, or one can't use them --------'
 *
 * All nodes change together (cluster/log_mode.ts). A node that restarts takes part at once, so the logs end when the
 * last node has restarted without the option. After a change of the ring, new owners get a copy of their keys; before
 * it, if too few replicas would have them. A single rack has logs only for that (cluster/handover.ts).
 */
import { encodeLatin1 } from "../lib/bytes.ts";
import type { Consistency } from "../consistency.ts";
import { type DatacenterBacklog, sumOfBacklogs } from "../datacenter_status.ts";
import { type ClientCommand, CommandKind, type KeyName } from "../effects/effect.ts";
import type { RequestId } from "../effects/log_entry.ts";
import { Kinds, type NodeState } from "../node_state.ts";
import type { LogReport } from "../node_view.ts";
import type { KeyPage, LogDatastore } from "../effects/replica_datastore.ts";
import type { Failure, ReplySink } from "../reply.ts";
import type { ReplicaSet } from "../ring/replica_set.ts";
import { isSamePlace, type Topology, type TopologyNode } from "../ring/topology.ts";
import { RunningLogs } from "./running_logs.ts";
import { CopyReports } from "./reports/copy_reports.ts";
import { CopyPace } from "./copy_pace.ts";
import { mergeKeys } from "./cluster/key_merge.ts";
import { type LogInput, LogLinks } from "./messages/log_links.ts";
import { NO_CLUSTER } from "./membership/map_keeper.ts";
import { ProtocolLevel } from "./messages/protocol_level.ts";
import { describeRing, type Mode, Phase, ringId } from "./cluster/log_mode.ts";
import { type InitialKeys, type LogReplicaSet, membersOf } from "./log_node.ts";
import { LogPeers } from "./cluster/log_peers.ts";
import { findInitialKeys, NO_KEYS } from "./cluster/initial_keys.ts";
import type { Request } from "../request.ts";
import { BorrowedCommand } from "./requests/batched_request.ts";
import { awaitLatestWrites } from "./requests/latest_writes.ts";
import { locationOf } from "./cluster/locations.ts";
import { canShareLogs, logReplicaSetOf, ownShares, startOf } from "./cluster/log_replica_sets.ts";
import type { ReplicationOptions, ReplicationParts } from "./replication_parts.ts";
import { ModeChanges, type Transition } from "./cluster/mode_changes.ts";
import { markAsJoining } from "./cluster/own_keys.ts";
import { logRemovedKeys } from "./log/removed_keys.ts";
import { MovedRequests } from "./cluster/moved_requests.ts";
import { haveAllKeys, StrayKeys } from "./cluster/stray_keys.ts";
import { LogReports, reportClock, reportDiscarded, reportMode } from "./reports/log_reports.ts";
import { VoteReports } from "./cluster/vote_reports.ts";
import type { LogRequestSink, WaitingCommand } from "./requests/pending_request.ts";
import { hasAllKeys, hasCaughtUp, markEntries, type OtherReplicas, otherReplicasOf } from "./replica/completeness.ts";
import { noLog } from "./requests/request_failures.ts";
import { sleep } from "../system/clock.ts";

/** Interval of updates while the node starts. */
const UPDATE_MS = 50;
/** Longest wait for what the other nodes of a single rack say: at the start, and after a handover. */
const MEET_MS_MAX = 2_000;

async function hasKeys(datastore: LogDatastore): Promise<boolean> {
  let page: KeyPage | undefined;
  do {
    page = await datastore.scanKeys(page?.cursor, 1);
    if (page.keys.length > 0) return true;
  } while (page.cursor !== undefined);
  return false;
}

export class Replication {
  /** The id of the log of each replica set, by `ReplicaSet.id`. */
  ids: readonly number[] = [];
  /** The ring that requests use. With logs, all nodes begin to use a new one together. */
  topology: Topology;
  readonly copyPace: CopyPace;
  readonly #options: ReplicationOptions;
  readonly #parts: ReplicationParts;
  readonly #links: LogLinks;
  readonly #reports: LogReports;
  readonly #peers: LogPeers;
  readonly #changes: ModeChanges;
  readonly #location: string;
  readonly #startedAt: number;
  #announced = "";
  /** The ring that the map got last. */
  #mapped: Topology | "none" | undefined;
  #isInService = true;
  #isLeaving = false;
  #hasStarted = false;
  #hasMap: boolean;
  #isClosed = false;
  /** See HandoverState. */
  #entered = 0;
  /** No logs start while an operator copies data to this node. */
  #isFilled = true;
  #startingDatastore: Promise<void> | undefined;
  #isDatastoreStarted = false;
  #hasMerged = false;
  /** The datastore had no keys when this process started; undefined until that is known. */
  #wasEmpty: boolean | undefined;
  #runningLogs: RunningLogs | undefined;
  readonly #moved: MovedRequests;
  /** Requests that waited for a key in the former logs, and when they are moved at the latest. */
  #waiting: { readonly requests: readonly WaitingCommand[]; readonly until: number } | undefined;
  readonly #command = new BorrowedCommand();
  readonly #strays = new StrayKeys();

  constructor(options: ReplicationOptions, parts: ReplicationParts, topology: Topology) {
    this.#options = options;
    this.#parts = parts;
    this.topology = topology;
    this.#hasMap = parts.map.map !== undefined;
    this.copyPace = new CopyPace(options.copyRate);
    const { clock, tick, datastore } = parts;
    this.#location = locationOf(topology.local);
    this.#moved = new MovedRequests(
      (key) => this.#logOf(key),
      (log, { command, level, sink }) => this.submit(log, command, level, sink),
    );
    this.#startedAt = Math.floor(clock.wall());
    this.#links = new LogLinks({
      clock,
      tick,
      handshake: () => ({
        location: this.#location,
        address: topology.local,
        startedAt: this.#startedAt,
        announcement: this.#changes.announcement,
      }),
      commit() {
        const isWritten = datastore === undefined || datastore.commit();
        if (!isWritten) parts.onUnwritten();
        return isWritten;
      },
      isForeign: (cluster) => parts.map.isForeign(cluster),
      observe: (peer) => this.#peers.observe(peer),
    });
    this.#reports = new LogReports(
      (peer, progress) => this.#links.sendProgress(peer, progress),
      new CopyReports(parts.logger, (peer) => this.#peers.describe(peer)),
      new VoteReports(parts.logger),
    );
    this.#peers = new LogPeers(topology.local.datacenter, {
      ...parts,
      links: this.#links,
      reports: this.#reports,
      now: () => clock.now(),
      onAnnouncement: () => this.update(),
      runningLogs: () => this.#runningLogs,
    });
    this.#changes = new ModeChanges({
      ...parts,
      peers: this.#peers,
      isPossible: () => this.#isPossible,
      // After a restart of the whole cluster, what a datastore has stored decides how the logs continue.
      offersLog: () => options.offersLog && datastore?.storedLogs !== undefined && (this.hasLogs || this.#isFilled),
      handsOver: options.offersLog && options.canChange && datastore !== undefined,
      hasGossip: options.hasGossip,
      isLeaving: () => this.#isLeaving,
      isComplete: () =>
        this.#runningLogs?.areComplete ?? (this.#isDatastoreStarted && this.#isFilled && datastore!.isServing),
      entered: () => this.#entered,
      hasAllKeys: () => this.#runningLogs !== undefined && this.hasAllKeys,
      hasMerged: () => (this.hasLogs || this.#isPossible) && this.#isMerged,
      cluster: () => parts.map.cluster,
      isFresh: () => this.#wasEmpty && parts.missedWrites() === 0,
      startedAt: this.#startedAt,
      storedMode: () => this.#storedMode,
      isSettled: () => this.#runningLogs?.isSettled !== false,
      hasPrimaries: () => this.#runningLogs?.hasPrimaries !== false,
      update: () => this.update(),
      enter: (transition) => this.#enter(transition),
    }, topology);
    if (datastore === undefined) return;
    datastore.onAnswers = () => this.#runningLogs?.wake();
    datastore.onExpired = () => void (this.#runningLogs && this.#logRemovedKeys(this.#runningLogs));
    datastore.onPause = (ms, run) => this.#runningLogs === undefined ? run() : this.#runningLogs.pause(ms, run);
  }

  get hasLogs(): boolean {
    return this.#changes.mode.phase !== Phase.None;
  }
  /** This node takes part in handovers; all nodes do. */
  get handsOver(): boolean {
    return this.#changes.handsOver;
  }
  get canHandOver(): boolean {
    return this.#changes.canHandOver;
  }
  /** The ring that requests should use, if they don't yet, and why the change is stuck. */
  get change(): { readonly ring: Topology; readonly obstacle: string | undefined } | undefined {
    const { known: ring, handover: { obstacle }, mode } = this.#changes;
    const isPending = mode.next !== undefined ||
      (mode.ring.length > 0 && ringId(this.topology.nodes) !== ringId(ring.nodes));
    return isPending ? { ring, obstacle } : undefined;
  }
  get #isPossible(): boolean {
    return this.#parts.datastore !== undefined && canShareLogs(this.#changes.known);
  }
  get #isMerged(): boolean {
    return this.#hasMerged || this.#parts.datastore?.isEmpty !== false;
  }

  // ---- Complete copies
  /** Its replicas are complete. Without logs nothing is copied, so this is false only while it may have to join some. */
  get hasAllKeys(): boolean {
    return this.#runningLogs?.replicas.every(hasAllKeys) ?? !this.#mayMissLogs;
  }
  /** Its replicas are complete, and get the writes of the others. */
  get hasCaughtUp(): boolean {
    return this.#runningLogs?.replicas.every(hasCaughtUp) ?? !this.#mayMissLogs;
  }
  /** It has started without logs, and the others may have some: none has said that it hasn't, and one may be running. */
  get #mayMissLogs(): boolean {
    if (!this.#options.offersLog || !this.#isPossible || this.#changes.mode.number > 0) return false;
    const others = this.#changes.known.nodes.slice(1);
    return !others.some((node) => this.#peers.announcementOf(node) !== undefined) && !this.#peers.hasOutsider &&
      !others.every(this.#parts.refusesConnections);
  }
  /** What another node has said last about `hasAllKeys`; undefined if it has no logs, or its version doesn't say it. */
  hasAllKeysAt(node: TopologyNode): boolean | undefined {
    if (!this.hasLogs) return undefined;
    return node.index === 0 ? this.hasAllKeys : this.#peers.announcementOf(node)?.hasAllKeys;
  }
  /** See RunningLogs. True without logs. */
  canServe(needsMajority: boolean): boolean {
    return this.#runningLogs?.canServe(needsMajority) !== false;
  }
  /** One for each replica of this node that has a log and a vote. `isOwnComplete`: this node has all its keys. */
  get copies(): readonly (OtherReplicas & { readonly isOwnComplete: boolean })[] {
    return (this.#runningLogs?.replicas ?? []).filter(({ isLearner }) => !isLearner).map((replica) => ({
      ...otherReplicasOf(replica, this.#peers.hasAllKeys),
      isOwnComplete: hasAllKeys(replica),
    }));
  }
  /** Returns a test that is true when other nodes have the writes that this one has run so far. */
  markWrites(): () => boolean {
    const marks = (this.#runningLogs?.replicas ?? []).map(markEntries);
    return () => marks.every((isReached) => isReached());
  }

  // ---- Requests
  /** Too many bytes of requests wait for their reply. */
  throttles(): boolean {
    return this.#runningLogs !== undefined && this.#runningLogs.requestBytes > this.#options.requestBytesMax / 2;
  }
  /** Undefined if the request was planned before the ring changed. */
  #logsFor(id: number): RunningLogs | undefined {
    const runningLogs = this.#runningLogs;
    if (runningLogs?.coordinatorOf(id) === undefined) return undefined;
    this.#links.scheduleFlush();
    if (runningLogs.requestBytes > this.#options.requestBytesMax) this.#parts.onBusy(this);
    return runningLogs;
  }
  submit(id: number, command: ClientCommand, level: Consistency, sink: LogRequestSink): RequestId | undefined {
    const runningLogs = this.#logsFor(id);
    return runningLogs === undefined ? void sink.failed(noLog) : runningLogs.submit(id, command, level, sink);
  }
  send(id: number, request: Request, level: Consistency, sink: ReplySink, target: number): void {
    const runningLogs = this.#logsFor(id);
    if (runningLogs === undefined) sink.onFailure(target, noLog);
    else runningLogs.submitBatched(id, this.#command.borrow(request), level, sink, target);
  }
  awaitLatestWrites(nodes: readonly number[], level: Consistency, done: (failure: Failure | undefined) => void): void {
    this.#links.scheduleFlush();
    if (this.#runningLogs === undefined) return done(noLog);
    awaitLatestWrites(this.#runningLogs, this.ids, this.topology, this.#peers.numberOf, nodes, level, done);
  }
  readsHere(id: number): boolean {
    return this.#runningLogs?.coordinatorOf(id)?.readsHere === true;
  }
  leads(id: number): boolean {
    return this.#runningLogs?.coordinatorOf(id)?.replica?.isPrimary === true;
  }
  cancel(id: number, request: RequestId): void {
    this.#links.scheduleFlush();
    const moved = this.#moved.find(request);
    this.#runningLogs?.cancel(moved?.log ?? id, moved?.id ?? request);
  }
  readonly openInput = (): LogInput => this.#links.openInput();

  /** Connects to the other nodes. Settles when it is known if this node takes part in logs, or after `limitMs`. */
  async start(limitMs: number): Promise<void> {
    this.#hasStarted = true;
    this.update();
    if (!this.#isPossible) await this.#meetOthers();
    this.#changes.handover.hasMetOthers = true;
    this.update();
    if (!this.#options.offersLog || !this.#isPossible || this.#isDecided) return;
    const { clock } = this.#parts;
    for (const startedAt = clock.now(); !this.#isDecided; this.update()) {
      const { known } = this.#changes;
      const live = this.#peers.liveOf(known);
      // If all are about to use logs, clients' writes would bypass them until then. Logs don't start without a node.
      const areAllReady = live.length === known.nodes.length - 1 && live.every((node) => node?.offersLog === true) &&
        this.#peers.areAllUp;
      if (clock.now() - startedAt > limitMs * (areAllReady ? 5 : 1)) break;
      await sleep(UPDATE_MS, this.#parts.clock);
    }
    // From now on, clients' writes bypass them.
    if (!this.hasLogs && this.#isDatastoreStarted) this.#parts.datastore!.deleteLogs();
  }
  /** In a single rack, this node's ranges may still be at other nodes. */
  async #meetOthers(): Promise<void> {
    const { clock } = this.#parts;
    const isKnown = () => {
      const { listed, mode, handover: { ownKeys } } = this.#changes;
      const isCurrent = this.#peers.present.every((node) => node.mode.number <= mode.number);
      return listed.nodes.length === 1 ||
        (this.#peers.haveAllSpoken && isCurrent && (ownKeys.wasAsked || mode.ring.length > 0));
    };
    for (const end = clock.now() + MEET_MS_MAX; this.canHandOver && !isKnown() && clock.now() < end; this.update()) {
      await sleep(UPDATE_MS / 10, this.#parts.clock);
    }
  }
  get #isDecided(): boolean {
    const { mode: { phase, ring, next }, known } = this.#changes;
    if (phase === Phase.None) return ring.length > 0;
    return phase === Phase.Running && ringId(next ?? ring) === ringId(known.nodes);
  }
  /** Tells another node to leave the ring. Returns false if it can't be told. */
  askToLeave(node: TopologyNode): boolean {
    const canLeave = this.canHandOver && this.#peers.presentAnnouncementOf(node) !== undefined;
    return canLeave && this.#links.askToLeave(this.#peers.numberOf(node));
  }
  /** Settles when a node that is leaving owns no keys any more, if other nodes are up to take them. */
  async handOver(limitMs: number): Promise<void> {
    const { clock } = this.#parts;
    const isDue = () =>
      this.#isLeaving && this.change?.ring.local.tokens.length === 0 && this.topology.local.tokens.length > 0 &&
      this.#peers.present.length > 0;
    if (isDue()) this.#parts.logger.notice("waiting until other nodes have the keys of this one", {});
    for (const end = clock.now() + limitMs; isDue() && clock.now() < end;) await sleep(UPDATE_MS, this.#parts.clock);
  }
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#changes.close();
    this.#runningLogs?.stop();
    this.#runningLogs = undefined;
    await this.#peers.close();
  }

  report(): LogReport | undefined {
    if (this.#runningLogs === undefined) return undefined;
    return this.#reports.report(this.#runningLogs, this.ids, this.topology, this.#peers.numberOf);
  }
  /** When the node was last heard over its link for logs, monotonic ms; -Infinity for never. */
  heardAt(node: TopologyNode): number {
    return this.#links.heardAt(this.#peers.numberOf(node));
  }
  /**
   * What another datacenter lacks of the writes whose primary is this node. `cutMs`: how long ago it was cut off.
   * Undefined while there are no logs.
   */
  backlogOf(datacenter: string, cutMs: number): DatacenterBacklog | undefined {
    const runningLogs = this.#runningLogs;
    if (runningLogs === undefined) return undefined;
    const peers = this.#peers.numbersIn(datacenter);
    const backlogs = this.ids.flatMap((id) => {
      const replica = runningLogs.coordinatorOf(id)?.replica;
      const remote = replica?.isPrimary && replica.replicaSet.remote.find(({ peer }) => peers.includes(peer));
      return remote ? [replica.datacenters.streams.backlogOf(remote.datacenter, cutMs)] : [];
    });
    return sumOfBacklogs(backlogs);
  }

  /** In STANDBY, its replicas take no part in their logs. */
  set nodeState(state: NodeState) {
    const wasInService = this.#isInService;
    const wasLeaving = this.#isLeaving;
    this.#isLeaving = state === "LEAVING";
    if (this.#isLeaving !== wasLeaving) this.update();
    this.#isInService = state !== "STANDBY";
    this.#isFilled = this.#isInService && state !== "WRITES_ONLY" && state !== "RESUMING";
    if (this.#isInService === wasInService) return;
    if (this.#isInService) this.#parts.datastore?.recheck?.();
    this.#runningLogs?.wake();
  }

  // ---- Changes
  useTopology(topology: Topology): void {
    this.#changes.list(topology);
    if (!this.#hasStarted) this.#changes.handover.held.presume(describeRing(topology));
    this.update();
  }

  /** The datastore commits the map, and the others hear of a new id. */
  onMapChange(): void {
    this.#links.scheduleFlush();
    // A server that was down at the start has told the members only now.
    if (!this.#hasMap) this.#changes.handover.held.presume(describeRing(this.#changes.listed));
    this.#hasMap = true;
    if (this.#hasStarted) this.update();
  }

  /** Connects to the nodes that have come up, and starts or ends the logs. To be called often. */
  update(): void {
    if (this.#isClosed || this.#parts.map.refusal !== undefined) return;
    const changes = this.#changes;
    this.#peers.compareClusters(this.#parts.map);
    const isWanted = this.hasLogs || (this.#isPossible && this.#isOffered);
    this.#peers.update([changes.listed, this.topology], isWanted || changes.handsOver);
    this.#runningLogs?.usePeers(this.#peers.numbersIn(this.topology.local.datacenter));
    changes.updateRings();
    if (changes.topology !== this.topology) {
      this.topology = changes.topology;
      this.#parts.onChange();
    }
    this.#takeOverCopies();
    if (!(isWanted || this.#expectsHandover) || this.#startDatastore()) changes.decide();
    this.#updateMap();
    this.#announce();
    this.#parts.datastore?.refuseLaterWrites?.(
      this.#peers.numbers.some((peer) => this.#peers.levelOf(peer) === ProtocolLevel.First),
    );
    if (this.#runningLogs !== undefined) this.#reportAndExpire(this.#runningLogs);
    this.#moveWaiting();
    this.#removeStrays();
  }
  /** Gives the map the ring that the nodes have agreed on. */
  #updateMap(): void {
    const { map } = this.#parts;
    const { topology } = this;
    const { number, phase, ring } = this.#changes.mode;
    const isAgreed = ring.length > 0 && phase !== Phase.Merging;
    const isLeaderless = ring.length === 0 && (number > 0 || this.#peers.hasOutsider);
    const agreed = isAgreed ? topology : isLeaderless ? "none" : undefined;
    if (agreed === undefined || map.map === undefined) return;
    if (agreed !== this.#mapped) map.useRing(agreed === "none" ? [] : topology.owners);
    this.#mapped = agreed;
    if (!isAgreed || map.cluster !== NO_CLUSTER) return;
    const [first, ...others] = topology.owners.toSorted((a, b) => locationOf(a) < locationOf(b) ? -1 : 1);
    const hasNone = (node: TopologyNode) => this.#peers.presentAnnouncementOf(node)?.cluster === NO_CLUSTER;
    if (first === topology.local && others.length > 0 && others.every(hasNone)) void map.found();
  }
  /** Until then, a single rack needs nothing of its datastore that logs need. */
  get #expectsHandover(): boolean {
    const { mode, known, handover, handsOver } = this.#changes;
    if (!handsOver) return false;
    const isChanging = (ring: number) => mode.ring.length > 0 && ring !== ringId(this.topology.nodes);
    return handover.ownKeys.areCopies || isChanging(ringId(known.nodes)) ||
      this.#peers.present.some((node) => node.mode.number > 0 || isChanging(node.ring));
  }
  /** No other node has the keys any more of which this one has copies. */
  #takeOverCopies(): void {
    const { handover: { ownKeys }, mode } = this.#changes;
    if (!ownKeys.areCopies || this.hasLogs || !this.#isDatastoreStarted) return;
    if (!mode.ring.some((node) => isSamePlace(node, this.topology.local))) return;
    ownKeys.areCopies = false;
    this.#parts.datastore!.deleteLogs();
  }
  /** Returns true when it has been started. */
  #startDatastore(): boolean {
    this.#startingDatastore ??= this.#openDatastore(this.#parts.datastore!);
    return this.#isDatastoreStarted;
  }
  async #openDatastore(datastore: LogDatastore): Promise<void> {
    await datastore.start?.();
    this.#isDatastoreStarted = true;
    this.update();
    // This waits for a server that isn't there.
    this.#wasEmpty = !await hasKeys(datastore);
    this.update();
  }
  get #isOffered(): boolean {
    return this.#options.offersLog || this.#peers.live.some((node) => node?.offersLog === true);
  }
  #announce(): void {
    const { announcement } = this.#changes;
    const text = JSON.stringify(announcement);
    if (text === this.#announced) return;
    this.#announced = text;
    this.#links.announce(announcement);
  }

  /** After a restart of the whole cluster, the logs continue with what the datastores have stored. */
  get #storedMode(): Mode | undefined {
    const { known } = this.#changes;
    const storedLogs = this.#parts.datastore?.storedLogs ?? [];
    if (storedLogs.length === 0 || !this.#isPossible) return undefined;
    const mode = { number: Math.max(...storedLogs.map(startOf)), phase: Phase.Running, ring: describeRing(known) };
    const own = this.#replicaSetsOf(known, mode).filter(({ replicas }) => replicas.includes(this.#self));
    return own.length > 0 && own.every(({ id }) => storedLogs.includes(id)) ? mode : undefined;
  }

  get #self(): number {
    return this.#links.numberOf(this.#location);
  }
  #replicaSetsOf(topology: Topology, { phase, number }: Pick<Mode, "phase" | "number">): readonly LogReplicaSet[] {
    return topology.replicaSets.replicaSets.map((replicaSet) =>
      logReplicaSetOf(replicaSet, topology, this.#peers.numberOf, number, phase === Phase.Merging)
    );
  }

  #enter({ last, before, isPrepared, source }: Transition): void {
    const { mode, topology, handover: { ownKeys } } = this.#changes;
    const { clock, datastore, tokenOf } = this.#parts;
    const former = { phase: last.phase, topology: before, ids: this.ids };
    const initialKeys = source !== undefined
      ? () => isSamePlace(source, topology.local) ? { type: "only", changed: undefined } as const : NO_KEYS
      : isPrepared
      ? findInitialKeys(topology, former, this.#runningLogs, tokenOf)
      : () => undefined;
    this.topology = topology;
    const waiting = this.#runningLogs?.takeWaiting() ?? [];
    this.#runningLogs?.stop();
    this.#runningLogs = undefined;
    this.#announce();
    const isOwner = topology.local.tokens.length > 0;
    const isJoining = !isOwner && mode.next?.some((node) => isSamePlace(node, topology.local)) === true;
    // A node that was dropped while it was away may have the only copy of its keys.
    const hasHandedOver = isPrepared && before.local.tokens.length > 0;
    ownKeys.areCopies = !isOwner && (ownKeys.areCopies || isJoining || hasHandedOver);
    const isHeld = mode.phase === Phase.None && mode.ring.length > 0;
    if (mode.phase === Phase.None) this.#strays.reset(isHeld && (isOwner || ownKeys.areCopies) ? 0 : Infinity);
    else if (last.phase === Phase.Running) this.#strays.ringChanged(clock.now());
    // Logs of a handover that a restart has ended can have the same ids.
    if (last.next !== undefined || (mode.next !== undefined && isPrepared)) datastore!.deleteLogs();
    if (mode.phase === Phase.None) this.#end();
    else this.#startLogs(mode, initialKeys);
    if (isJoining) this.#markAsJoining(mode);
    reportMode(mode, last, before, topology, this.#parts.logger);
    this.#noteEntered(mode.number, isHeld);
    this.#parts.onChange();
    this.#waiting = {
      requests: [...this.#waiting?.requests ?? [], ...waiting],
      until: isHeld ? clock.now() + MEET_MS_MAX : 0,
    };
    this.#moveWaiting();
  }
  /** A new owner that still has logs would refuse them. */
  #moveWaiting(): void {
    const waiting = this.#waiting;
    if (waiting === undefined || (this.#parts.clock.now() < waiting.until && !this.#changes.haveAllEntered)) return;
    this.#waiting = undefined;
    this.#moved.move(waiting.requests);
  }
  async #markAsJoining(mode: Mode): Promise<void> {
    const datastore = this.#parts.datastore!;
    markAsJoining(datastore);
    // A server gets records in front of the commands of their tick, one of which deletes those of the former logs.
    await datastore.scanKeys(undefined, 1);
    if (this.#changes.mode === mode && !this.#isClosed) markAsJoining(datastore);
  }
  /** A server may still be running writes of the logs. Requests without logs use other connections. */
  async #noteEntered(number: number, mustWait: boolean): Promise<void> {
    if (mustWait) await this.#parts.datastore!.scanKeys(undefined, 1);
    this.#entered = Math.max(this.#entered, number);
    if (mustWait) this.update();
  }
  #startLogs(mode: Mode, initialKeys: (replicaSet: ReplicaSet) => InitialKeys | undefined): void {
    const isMerging = mode.phase === Phase.Merging;
    const logs = this.#replicaSetsOf(this.topology, mode);
    this.ids = logs.map(({ id }) => id);
    this.#parts.datastore!.deleteLogs(new Set(this.ids));
    const peers = this.#peers.numbersIn(this.topology.local.datacenter);
    const replicas = logs.flatMap(membersOf);
    const isWhole = mode.next === undefined ? new Set(replicas).size === replicas.length : logs.length === 1;
    const runningLogs = this.#runningLogs = this.#createRunningLogs(!isMerging && isWhole);
    const { replicaSets } = this.topology.replicaSets;
    const keys = new Map(replicaSets.map((replicaSet, i) => [this.ids[i]!, initialKeys(replicaSet)]));
    runningLogs.start(this.#self, peers, logs, keys);
    for (const peer of this.#peers.refusing) runningLogs.closed(peer);
    this.#peers.askForStatuses();
    if (isMerging) this.#merge(runningLogs, new Map(logs.map(({ id, replicas }) => [id, replicas[0]!])));
  }
  #end(): void {
    this.#hasMerged = false;
    this.ids = [];
    this.#parts.datastore?.deleteLogs();
  }
  #createRunningLogs(isWhole: boolean): RunningLogs {
    const { clock, random, datastore, protocol } = this.#parts;
    const { timings, sizes } = this.#options;
    const shares = new Map([...ownShares(this.topology)].map(([replicaSet, share]) => [this.ids[replicaSet]!, share]));
    const isInService = () => this.#isInService;
    const status = {
      get isServing() {
        return datastore!.isServing && isInService();
      },
      get restarts() {
        return datastore!.restarts;
      },
      get patience() {
        return datastore!.patience ?? 0;
      },
    };
    return new RunningLogs({
      clock,
      tick: this.#links,
      random,
      links: this.#links,
      datastore: status,
      datastoreOf: ({ id, remote }) =>
        datastore!.openReplica({
          replicaSet: id,
          isWhole,
          share: shares.get(id),
          isShared: remote.length > 0,
          owns: (key) => isWhole || this.#logOf(key) === id,
        }),
      timings,
      sizes,
      copyPace: this.copyPace,
      archive: this.#parts.archive,
      keys: {
        scan: async (replicaSet, cursor, count) => {
          const { keys, cursor: next } = await datastore!.scanKeys(cursor, count);
          return { keys: keys.filter(({ key }) => this.#logOf(encodeLatin1(key)) === replicaSet), cursor: next };
        },
        existsCommand: (key) => ({ ...datastore!.existsCommand(key), kind: CommandKind.Read }),
        deleteCommand: (key) => datastore!.deleteCommand?.(key),
      },
      describe: this.#peers.describe,
      levelOf: this.#peers.levelOf,
      onDiscarded: (ids) => reportDiscarded(ids, this.#parts.logger),
      onClockChange: (peer, ms, isFar) => reportClock(this.#peers.describe(peer).name, ms, isFar, this.#parts.logger),
      isError: (bytes, start, end) => protocol.isError(bytes, start, end),
      lateForm: (effect) => protocol.lateEffects?.lateForm(effect) ?? effect,
      keysOf: (effect) => protocol.lateEffects?.keysOf(effect) ?? [],
      isFull: (error) => protocol.readOutage(error)?.kinds === Kinds.Writes,
    });
  }
  #logOf(key: Uint8Array): number {
    return this.ids[this.topology.replicaSetOf(this.#parts.tokenOf(key)).id]!;
  }

  #merge(runningLogs: RunningLogs, preferred: ReadonlyMap<number, number>): void {
    if (this.#isMerged) return;
    const self = this.#self;
    const isCancelled = () => this.#runningLogs !== runningLogs;
    const merged = mergeKeys({
      datastore: this.#parts.datastore!,
      run: (key, command, level) =>
        new Promise((resolve) => {
          this.submit(this.#logOf(encodeLatin1(key.key)), command, level, {
            replied: resolve,
            failed: () => resolve(undefined),
          });
        }),
      isRemote: (key) => preferred.get(this.#logOf(encodeLatin1(key.key))) !== self,
      isCancelled,
    });
    merged.then(() => {
      if (isCancelled()) return;
      this.#hasMerged = true;
      this.update();
    });
  }

  #reportAndExpire(runningLogs: RunningLogs): void {
    this.#reports.share(runningLogs, this.ids, this.#peers.numbers);
    this.#logRemovedKeys(runningLogs);
  }
  #removeStrays(): void {
    const { clock, datastore, tokenOf } = this.#parts;
    if (!this.#strays.areDue(clock.now())) return;
    if (this.hasLogs ? !haveAllKeys(this.report()!) : !this.#changes.haveAllEntered) return;
    this.#strays.remove(datastore!, (key) => {
      const { nearest, learners } = this.topology.replicaSetOf(tokenOf(key));
      return nearest.includes(0) || learners?.includes(0) === true;
    });
    if (!this.hasLogs) datastore!.deleteLogs();
  }
  #logRemovedKeys(runningLogs: RunningLogs): void {
    const logOf = ({ key }: KeyName) => this.#logOf(encodeLatin1(key));
    logRemovedKeys(
      this.#parts.datastore!,
      (key) => runningLogs.primaryOf(logOf(key)) === runningLogs.self,
      (key, command) => void this.submit(logOf(key), command, 0, { replied() {}, failed() {} }),
    );
  }
}
