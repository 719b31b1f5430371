/**
 * A Redis server as the datastore of a node with ordered replication:
 *
 *     RedisReplica    one for each shard: clients' commands, effects, copies of keys
 *     WriteLink       the connection that all of them share
 *     Journal         what the server has stored of the logs, and whether it can serve
 *     ServerSyncs     what it has fsynced
 *
 * A separate connection receives keyspace events for the keys that the server expires or evicts.
 */
import { Kinds } from "../../../core/contracts/node_state.ts";
import { type ClientCommand, CommandKind, type KeyName, plainCommand } from "../../../core/effects/effect.ts";
import type {
  DatastoreContent,
  KeyPage,
  KeyRange,
  LogDatastore,
  ReplicaDatastore,
  Rewrite,
} from "../../../core/effects/replica_datastore.ts";
import type { Credentials } from "../../../core/frontend/protocol.ts";
import type { SessionEnd, UpstreamParts } from "../../../core/net/upstream_options.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { DatastoreSubscription } from "../../../core/storage/datastore_subscription.ts";
import { patienceFor, type ServerWork } from "../../../core/storage/server_work.ts";
import type { ServerHost } from "../../../core/storage/tcp_datastore.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import type { RedisProtocol } from "../protocol/mod.ts";
import { buildRequest, commandOf } from "../wire/build_request.ts";
import { readVersion } from "../wire/datastore_version.ts";
import { AofWaiter } from "./aof_waiter.ts";
import { ClockCheck } from "./clock_check.ts";
import { ExpiringKeys } from "./expiring_keys.ts";
import { Journal } from "./journal.ts";
import { MemoryLimit } from "./memory_limit.ts";
import { OwnTransactions } from "./own_transactions.ts";
import { RecentOverwrites } from "./recent_overwrites.ts";
import { RedisReplica, type RedisReplicaParts } from "./redis_replica.ts";
import { ServerMapStore } from "./server_map_store.ts";
import { ServerRewrite } from "./server_rewrite.ts";
import { isRefusal, reasonOf, ServerRights } from "./server_rights.ts";
import { ServerSyncs } from "./server_syncs.ts";
import { WriteLink, type WriteLinkOptions, type WriteLinkOwner } from "./write_link.ts";

import { asWrite, deletionOf, existsCommand } from "../effects/key_commands.ts";
import type { DeletedKey } from "./deleted_keys.ts";
import type { ByteWriter } from "../../../core/lib/bytes.ts";
import type { RedisJournalCodec } from "./journal_codec.ts";
import { callQuery } from "./module_calls.ts";
import { integerOf } from "../wire/reply_cursor.ts";
import { readOutage } from "../wire/failures.ts";

const RETRY_MS = 100;
/** How often the node checks that the server sends events, and if its memory is limited. */
const CHECK_MS = 5_000;
const CLOCK_CHECK_MS = 1_000;
/**
 * How long unlogged deletions wait for a client's command, with which they are logged. Then the node runs one itself.
 */
const UNLOGGED_MS = 5;
/** The server counts as alive this long after a reply on another connection. Those probe it every second. */
const HEARD_MS = 3_000;
/** How long shutdown waits for the last records, which preserve the votes and avoid a full resync at the next start. */
const LAST_RECORDS_MS = 1_000;

export interface RedisLogDatastoreOptions
  extends
    Omit<WriteLinkOptions, "handshake" | "transactions">,
    Pick<ServerHost, "heardAt" | "otherWork" | "ask" | "askCpuMs">,
    Pick<RedisReplicaParts, "cursors" | "codec" | "effects" | "scripts" | "databases"> {
  readonly protocol: RedisProtocol;
  readonly credentials: Credentials;
  /** Longest wait for a reply; 0 for no timeout. */
  readonly timeoutMs: number;
  readonly journalCodec: RedisJournalCodec;
}

export class RedisLogDatastore implements LogDatastore, WriteLinkOwner {
  onAnswers: (() => void) | undefined;
  onSynced: (() => void) | undefined;
  onMayDiffer: ((reason: string) => void) | undefined;
  onExpired: (() => void) | undefined;
  /** The number of writes when the server had no keys. */
  #writesWhenEmpty = -1;
  /** The number of writes when the server was last checked for keys. */
  #checkedWrites = -1;
  readonly journal: Journal;
  readonly syncs: ServerSyncs;
  readonly mapStore: ServerMapStore;
  readonly #options: RedisLogDatastoreOptions;
  readonly #parts: UpstreamParts;
  /** The address of the server, for the node log. */
  readonly #address: string;
  readonly #link: WriteLink;
  readonly #memoryLimit: MemoryLimit;
  readonly #transactions: OwnTransactions;
  readonly #rights: ServerRights;
  readonly #clockCheck: ClockCheck;
  /** A script has failed to publish although the server seemed to allow it. */
  #avoidsChannel = false;
  readonly #replicas = new Map<number, RedisReplica>();
  readonly #events: DatastoreSubscription<DeletedKey>;
  readonly #overwrites: RecentOverwrites;
  readonly #expiring: ExpiringKeys;
  /** Why the command connection was lost, if the event connection stayed up. */
  #linkProblem: string | undefined;
  /** When only the connection for events was lost, clock ms. */
  #eventsLostAt: number | undefined;
  /** The number of dropped expiry events as of the last warning. */
  #droppedReports = 0;
  #cancelUnlogged: (() => void) | undefined;
  #keyCount = 0;
  /** Counts the connections that have ended. */
  #endedConnections = 0;
  #hasWarned = false;
  #isTooOld = false;
  #isClosed = false;
  #cancelRetry: (() => void) | undefined;
  #stopChecks: (() => void) | undefined;
  #stopClockChecks: (() => void) | undefined;

  constructor(options: RedisLogDatastoreOptions, parts: UpstreamParts) {
    this.#options = options;
    this.#parts = parts;
    const { codec, credentials } = options;
    this.#address = formatAddress(options.address);
    const linkOptions = { ...options, handshake: codec.handshake(credentials), transactions: codec.transactions };
    this.#link = new WriteLink(linkOptions, parts, this);
    this.#memoryLimit = new MemoryLimit(this.#link, options.journalCodec);
    this.#transactions = new OwnTransactions(this.#link, options.protocol.table, codec.locksDatabase);
    this.#rights = new ServerRights(options.protocol.table, parts.logger, this.#address);
    this.#overwrites = new RecentOverwrites(() => parts.clock.wall());
    this.#expiring = new ExpiringKeys(options.protocol, () => parts.clock.wall());
    this.#events = new DatastoreSubscription({
      ...options,
      messages: codec.events,
      warning:
        "datastore {datastore} doesn't notify this node of keys that expire or are evicted: {reason}. Until it " +
        "does, replicas can differ in such keys",
      datastoreIsUp: () => this.#link.isOpen,
      onMessage: (key) => this.#report(key),
      onInterruption: () => this.#onEventsInterrupted(),
    }, parts);
    const stored = { ...parts, codec: options.journalCodec, datastore: this.#address };
    const reservedDatabase = credentials.database ? undefined : codec.locksDatabase;
    this.mapStore = new ServerMapStore({ ...stored, ask: options.ask, reservedDatabase });
    this.journal = new Journal({
      ...stored,
      admits: (map, note) => {
        this.mapStore.found(map, note);
        return this.mapStore.admits(map);
      },
      onMayDiffer: (reason) => this.onMayDiffer?.(reason),
    });
    this.#clockCheck = new ClockCheck({
      ...stored,
      link: this.#link,
      reopen: () => this.journal.reopen(),
      deleteJournal: () => this.#link.run(this.deleteRequest),
    });
    this.syncs = new ServerSyncs({
      ...stored,
      link: this.#link,
      journal: this.journal,
      waiter: new AofWaiter(linkOptions, parts, options.journalCodec.touchCommand),
      ask: (command) => this.#ask(command),
      onSynced: () => this.onSynced?.(),
    });
  }

  /** Settles after the first attempt to connect, even if it failed. */
  async start(): Promise<void> {
    await Promise.all([this.#link.start(), this.#events.start()]);
  }
  get isStarted(): boolean {
    return this.#link.isStarted;
  }
  /** The request that deletes the journal's records. */
  get deleteRequest(): Request {
    return this.#options.journalCodec.deleteRequest;
  }
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopChecks?.();
    this.#stopClockChecks?.();
    this.#cancelRetry?.();
    this.#cancelUnlogged?.();
    if (this.isServing) await this.#writeLastRecords();
    await Promise.all([this.#link.close(), this.#events.close(), this.syncs.close()]);
  }
  async #writeLastRecords(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const cancel = this.#parts.clock.after(LAST_RECORDS_MS, () => resolve(undefined));
    const isIdle = (replicaSet: number) => this.#replicas.get(replicaSet)?.isIdle === true;
    this.journal.renew();
    // The probe's reply arrives after the replies to all writes.
    this.#link.ask(this.#options.protocol.peers.probe)
      .then(() => this.journal.finish(this.mapStore.confirmedChecksum, isIdle))
      .then(resolve, resolve);
    await promise;
    cancel();
  }

  async inspect(replicaSet: number): Promise<DatastoreContent | undefined> {
    const { ask, journalCodec } = this.#options;
    const keyCount = await this.#askKeyCount();
    if (keyCount === undefined) return undefined;
    if (keyCount === 0) return { hasKeys: false, keyCount, hasLog: false };
    const fields = await ask(journalCodec.readRequest);
    if (fields === undefined) return undefined;
    // A server that can't store a journal has none.
    if (fields.kind === ReplyKind.Value) {
      return { hasKeys: true, keyCount, hasLog: journalCodec.readFields(fields).has(String(replicaSet)) };
    }
    return readOutage(fields) === undefined ? { hasKeys: true, keyCount, hasLog: false } : undefined;
  }
  /** Returns undefined if the server doesn't answer. */
  async #askKeyCount(): Promise<number | undefined> {
    const { ask, codec, journalCodec, databases, protocol } = this.#options;
    const size = await ask(journalCodec.sizeRequest);
    if (size === undefined) return undefined;
    if (size.kind === ReplyKind.Value) return codec.readSize(size, databases);
    // The server refuses INFO.
    let sum = 0;
    for (let database = 0; database < databases; database++) {
      const count = await ask(Object.assign(buildRequest(protocol.table.find("dbsize")!, "DBSIZE"), { database }));
      if (count?.kind !== ReplyKind.Value) return undefined;
      sum += integerOf(count);
    }
    return sum;
  }
  onSettings(): void {
    this.#link.checkMemory();
    this.syncs.checkSoon();
    // The check rejects only if the connection ends, and the next one is checked when it opens.
    this.journal.checkMemory(this.#link).catch(() => {});
  }
  recheck(): void {
    this.#link.reset();
  }
  get isEmpty(): boolean {
    const writes = this.#options.stats.write_requests;
    // Something was written since the server was asked.
    if (writes !== this.#checkedWrites && this.#replicas.size === 0 && this.isServing) void this.#checkEmpty(writes);
    return writes === this.#writesWhenEmpty;
  }
  async #checkEmpty(writes: number): Promise<void> {
    this.#checkedWrites = writes;
    let page: KeyPage | undefined;
    do page = await this.scanKeys(page?.cursor, 1); while (page.keys.length === 0 && page.cursor !== undefined);
    if (page.keys.length === 0) this.#writesWhenEmpty = writes;
    this.onAnswers?.();
  }
  get isServing(): boolean {
    return this.#link.isOpen && this.journal.isServing;
  }
  get patience(): number {
    const { otherWork, heardAt, timeoutMs } = this.#options;
    const slowCalls = this.#link.slowCalls + otherWork.slowCalls;
    // After 5 s, a server that is running a script replies BUSY on the other connections.
    if (slowCalls > 0 && this.#parts.clock.now() - heardAt() < HEARD_MS) return Infinity;
    const linearCalls = this.#link.linearCalls + otherWork.linearCalls;
    return Math.max(patienceFor({ slowCalls, linearCalls }, timeoutMs), this.#link.copyCalls.patience);
  }
  async askCpuMs(): Promise<number | undefined> {
    return await this.#options.askCpuMs?.();
  }
  workOf(request: Request): keyof ServerWork | undefined {
    return this.#options.codec.workOf(request);
  }
  /** True if lock records can be stored in the journal's database. Nodes that share a server would collide there. */
  get canLock(): boolean {
    return !this.#options.credentials.database && !this.journal.isRefused;
  }
  get lacksLaterCommands(): boolean {
    return this.#options.protocol.table.lacksLaterCommands;
  }
  allowLaterCommands(isAllowed: boolean): void {
    this.#options.effects.usesLaterCommands = isAllowed && !this.lacksLaterCommands;
  }
  get restarts(): number {
    return this.journal.restarts;
  }
  get storedLogs(): readonly number[] | undefined {
    return this.journal.storedLogs;
  }

  openReplica(range: KeyRange): ReplicaDatastore {
    void this.start();
    this.#options.effects.isOfServer = true;
    this.#options.effects.isDenied = (query) => this.#rights.queryRefusal(query) !== undefined;
    this.#options.effects.logFor(range);
    const { journal } = this;
    const own = {
      journal,
      syncs: this.syncs,
      link: this.#link,
      transactions: this.#transactions,
      memoryLimit: this.#memoryLimit,
      overwrites: this.#overwrites,
      expiring: this.#expiring,
      keyCount: () => this.#keyCount,
      canLock: () => this.canLock,
      rights: this.#rights,
      clockCheck: this.#clockCheck,
      onUnlogged: () => this.#onUnlogged(),
      onUntracked: (reason: string) => this.#onUntracked(reason),
    };
    const replica = new RedisReplica({ ...this.#options, ...this.#parts, ...own }, range);
    this.#replicas.set(range.replicaSet, replica);
    return replica;
  }
  rewrite(): Rewrite {
    this.journal.writtenKeys.clear();
    for (const replicaSet of this.#replicas.keys()) this.journal.logChanged(replicaSet);
    return new ServerRewrite((command) => this.#ask(command));
  }
  /** Always succeeds: a server's writes are never rolled back. */
  commit(): boolean {
    return true;
  }
  deleteLogs(except?: ReadonlySet<number>): void {
    for (const replicaSet of this.#replicas.keys()) if (!except?.has(replicaSet)) this.#replicas.delete(replicaSet);
    this.journal.deleteLogs(except);
  }

  /** Returns one key for each replica with unlogged deletions. Any command on that replica logs them all. */
  findExpired(limit: number): readonly KeyName[] {
    const found: KeyName[] = [];
    for (const { unloggedKey } of this.#replicas.values()) {
      if (unloggedKey !== undefined && found.length < limit) found.push(unloggedKey);
    }
    return found;
  }
  #onUnlogged(): void {
    if (this.#isClosed) return;
    this.#cancelUnlogged ??= this.#parts.clock.after(UNLOGGED_MS, () => {
      this.#cancelUnlogged = undefined;
      this.onExpired?.();
    });
  }
  /** Handles a write with unknown effects by reconnecting: replicas resume from the journal, as after a restart. */
  #onUntracked(reason: string): void {
    this.#parts.logger.error(
      "datastore {datastore} ran a write, but didn't report what it changed: {reason}. Resyncing the affected keys",
      { datastore: this.#address, reason },
    );
    this.#avoidsChannel ||= !/\bOOM /.test(reason);
    this.journal.reopen();
  }
  takeEvicted(): readonly KeyName[] {
    return [...this.#replicas.values()].flatMap((replica) => replica.takeEvicted());
  }
  deleteCommand(key: KeyName): ClientCommand {
    return asWrite(deletionOf(key));
  }
  async scanKeys(position: string | undefined, count: number): Promise<KeyPage> {
    const { codec, databases } = this.#options;
    const [database, cursor] = position === undefined ? [0, "0"] : position.split(" ") as [string, string];
    const scan = { database: Number(database), cursor };
    const page = codec.readCopies([], scan, await this.#run(() => codec.copyRequest([], scan, count)));
    const next = page.cursor === "0" ? scan.database + 1 : scan.database;
    return { keys: page.names, cursor: next === databases ? undefined : `${next} ${page.cursor}` };
  }
  readonly existsCommand = existsCommand;
  readonly deletionOf = deletionOf;
  readonly idleCommand = plainCommand(CommandKind.Write, commandOf("PING"), 0, 0);

  /** Waits until the server answers. Doesn't settle after `close`. */
  async #run(request: () => Request): Promise<Reply> {
    for (;;) {
      if (this.isServing) {
        const reply = await this.#transactions.run(request()).catch(() => undefined);
        if (reply?.kind === ReplyKind.Value) return reply;
      }
      await this.#pause();
    }
  }
  #pause(): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isClosed) this.#cancelRetry = this.#parts.clock.after(RETRY_MS, resolve);
    });
  }
  /**
   * Retries while the server is busy or loading, which hides whether a command is allowed. Rejects like
   * `WriteLink.ask`.
   */
  async #ask(command: Uint8Array): Promise<Reply> {
    const connection = this.#endedConnections;
    for (;;) {
      const reply = await this.#link.ask(command);
      if (reply.kind !== ReplyKind.Error || readOutage(reply)?.kinds !== Kinds.All) return reply;
      await this.#pause();
      if (connection !== this.#endedConnections) throw new Error("the connection has ended");
    }
  }

  // ---- Events of the link
  get recordSink(): ServerSyncs {
    return this.syncs;
  }
  async onOpening(): Promise<void> {
    this.#events.connectNow();
    const { codec } = this.#options;
    this.#checkVersion(await this.#ask(commandOf("INFO", "server")));
    codec.readPayloadVersion(await this.#ask(codec.payloadQuery));
    await this.#clockCheck.onOpening();
    await this.#checkRights();
    await this.#enableEvents();
    await this.#enableScripts();
    codec.learnCalls(await this.#ask(callQuery));
    await this.#countKeys();
    await this.syncs.check();
    await this.#memoryLimit.onOpening();
    await this.journal.opened(this.#link);
  }
  /** Throws if the server is older than Redis 7.0, whose commands the effects of writes use. */
  #checkVersion(info: Reply): void {
    const version = readVersion(info)?.version ?? "";
    const isTooOld = parseInt(version) < 7;
    const problem = `expected Valkey, or Redis 7.0 or later, got Redis ${version}`;
    if (isTooOld && !this.#isTooOld) {
      this.#parts.logger.error("datastore {datastore} isn't used: {problem}; upgrade it", {
        datastore: this.#address,
        problem,
      });
    }
    this.#isTooOld = isTooOld;
    if (isTooOld) throw new Error(problem);
  }
  onOpen(): void {
    this.syncs.opened();
    if (this.journal.hasMemoryLimit) this.#link.checkMemory();
    if (this.#linkProblem !== undefined) {
      this.#parts.logger.warn(
        "datastore {datastore} is up, but its replication connection was lost: {reason}; reconnected",
        { datastore: this.#address, reason: this.#linkProblem },
      );
      this.#linkProblem = undefined;
    }
    this.#stopClockChecks = this.#parts.clock.every(CLOCK_CHECK_MS, () => this.#clockCheck.check());
    // Clients can change the settings with CONFIG SET.
    this.#stopChecks = this.#parts.clock.every(CHECK_MS, () => {
      this.#logDroppedReports();
      this.#logUnstorableKeys();
      // The check rejects only if the connection ends, and the next one is checked when it opens.
      this.#checkSettings().catch(() => {});
      this.syncs.checkSoon();
      this.journal.renew();
    });
    this.onAnswers?.();
  }
  async #checkSettings(): Promise<void> {
    const { scripts } = this.#options;
    if (scripts.canPublish && isRefusal(await this.#link.ask(scripts.limitCommand))) return this.journal.reopen();
    if (!this.#rights.allowsAll) await this.#checkRights();
    await this.#enableEvents();
    await this.journal.checkMemory(this.#link);
    await this.#countKeys();
  }
  #checkRights(): Promise<void> {
    return this.#rights.check((command) => this.#link.ask(command));
  }
  onDown({ kind, reason }: SessionEnd): void {
    this.#endedConnections++;
    this.#options.cursors.renew();
    this.#stopChecks?.();
    this.#stopClockChecks?.();
    if (this.#events.up && kind !== "reset" && this.#clockCheck.problem === undefined) this.#linkProblem = reason;
    // The replicas find out what they have missed.
    this.#eventsLostAt = undefined;
    this.journal.closed();
    this.syncs.closed();
    this.onAnswers?.();
  }
  onReplies(): void {
    this.onAnswers?.();
  }
  writeRecord(out: ByteWriter): number {
    return this.syncs.writeRecord(out);
  }
  onMessage(message: Reply): void {
    this.#options.scripts.onMessage(message);
  }
  /** The connection for events is lost, or there is a new one. */
  #onEventsInterrupted(): void {
    const { clock, logger } = this.#parts;
    // The server itself was lost, and other connections log that.
    if (!this.#events.up) this.#linkProblem = undefined;
    if (!this.#events.up) return void (this.#eventsLostAt ??= this.#link.isOpen ? clock.now() : undefined);
    if (this.#eventsLostAt === undefined) return;
    logger.warn(
      "datastore {datastore} sent no notifications of expired or evicted keys for {ms} ms. If such keys were " +
        "written again at that time, the replicas can differ until the nodes have repaired them",
      { datastore: this.#address, ms: Math.ceil(clock.now() - this.#eventsLostAt) },
    );
    this.onMayDiffer?.("notifications of the datastore were lost");
    this.#eventsLostAt = undefined;
  }
  #logDroppedReports(): void {
    const dropped = [...this.#replicas.values()].reduce((sum, { droppedReports }) => sum + droppedReports, 0);
    if (dropped > this.#droppedReports) {
      this.#parts.logger.warn(
        "datastore {datastore} deleted expired keys faster than this node could replicate: {count} were skipped. If " +
          "they were written again at that time, the replicas can differ until the nodes have repaired them",
        { datastore: this.#address, count: dropped - this.#droppedReports },
      );
      this.onMayDiffer?.("notifications of the datastore were dropped");
    }
    this.#droppedReports = dropped;
  }
  #logUnstorableKeys(): void {
    const count = this.#options.codec.takeUnstorableKeys();
    if (count === 0) return;
    this.#parts.logger.error(
      "datastore {datastore} can't store {count} keys: their types need a newer server version or a module. " +
        "The keys are repaired once that is installed",
      { datastore: this.#address, count },
    );
    this.onMayDiffer?.("the datastore can't store some keys");
  }
  #report(key: DeletedKey): void {
    if (key.database < 0 || key.database >= this.#options.databases) return;
    for (const replica of this.#replicas.values()) if (replica.owns(key)) return replica.report(key);
  }

  async #countKeys(): Promise<void> {
    const { codec, effects, databases } = this.#options;
    const size = await this.#link.ask(codec.sizeQuery);
    if (size.kind === ReplyKind.Error) return;
    this.#keyCount = codec.readSize(size, databases);
    effects.learnKeyspace(size);
  }
  async #enableScripts(): Promise<void> {
    const { scripts } = this.#options;
    let canPublish = !this.#avoidsChannel;
    if (canPublish && this.#options.codec.isOfValkey) {
      const reply = await this.#ask(scripts.copyCommand);
      canPublish = reply.kind !== ReplyKind.Error || reasonOf(reply).includes("Unknown option");
    }
    for (const command of [scripts.publishCommand, scripts.limitCommand, scripts.subscribeCommand]) {
      canPublish &&= (await this.#ask(command)).kind !== ReplyKind.Error;
    }
    scripts.connected(canPublish);
  }
  /** Without events, the log learns of an expired key only when the replicas compare their data. */
  async #enableEvents(): Promise<void> {
    const { codec } = this.#options;
    const current = await this.#link.ask(codec.eventsQuery);
    const command = codec.eventsCommand(current);
    const reply = command === undefined ? current : await this.#link.ask(command);
    if (!isRefusal(reply) || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#parts.logger.warn(
      "datastore {datastore} doesn't let this node set notify-keyspace-events: {reason}. Set it to Exe there, or " +
        "replicas can differ in keys that expire or are evicted",
      { datastore: this.#address, reason: reasonOf(reply) },
    );
  }
}
