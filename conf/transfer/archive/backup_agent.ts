/**
 * `dynomite backup --follow`. The nodes buffer nothing for it, so reading never waits for the store:
 *
 *     any node --feed--> Recorder --> Outbox (a local folder) --> Uploader --> store
 *         ^------ DYNO_BACKUP, ACL LIST: reports what is stored, and faults; learns the nodes, settings and users
 *
 * Errors that are probably mistakes in the command end it at the start. Once it has worked, it retries everything.
 */
import { parse } from "valibot";
import { Catalog } from "../../../core/backup/archive/catalog.ts";
import { isSameSource, OtherSource, readTip } from "../../../core/backup/archive/format.ts";
import type { Outbox } from "../../../core/backup/archive/outbox.ts";
import { Recorder } from "../../../core/backup/archive/recorder.ts";
import { Uploader, type UploaderOptions } from "../../../core/backup/archive/uploader.ts";
import { type BackupSource, sourceReply } from "../../../core/backup/backup_source.ts";
import { barredIn } from "../../../core/backup/saved_rules.ts";
import { isSystemError, TransferError, Unavailable } from "../../../core/backup/errors.ts";
import type { Store } from "../../../core/backup/stores/store.ts";
import type { BackupFault } from "../../../core/contracts/backup.ts";
import { amount } from "../../../core/lib/amounts.ts";
import { decodeLatin1, NO_BYTES } from "../../../core/lib/bytes.ts";
import { sleep, SystemClock, within } from "../../../core/system/clock.ts";
import { addressOf } from "../../../core/system/transport.ts";
import type { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { FeedReader } from "../../../protocols/redis/wire/client/feed_reader.ts";
import { elementsOf, ErrorReply, textOf } from "../../../protocols/redis/wire/client/resp.ts";
import { keyCountsIn, sum } from "../keys.ts";
import { indexesIn, LIST_INDEXES, savedSearchOf } from "../search_indexes.ts";

/** A node that is silent for this time is left for another one. Leaving costs more during a snapshot. */
export const SILENCE_MS = 5000;
const SNAPSHOT_SILENCE_MS = 20_000;
const REPORT_MS = 1000;
const POLL_MS = 50;
const NODE_PAUSE_MS_MAX = 1000;
const STORE_PAUSE_MS_MAX = 10_000;
/** The time for the last uploads. It is below the 30 s that Kubernetes grants by default. */
const STOP_MS = 20_000;
/** A new archive is given up if this many snapshots fail. */
const FIRST_FAILURES_MAX = 6;
const ADDRESSES_MAX = 64;

type Address = BackupSource["nodes"][number];

export interface BackupAgentParts extends UploaderOptions {
  readonly store: Store;
  readonly outbox: Outbox;
  readonly intervalMs: number;
  readonly stop: AbortController;
  /** False if only the results of `discover` may be used, and not the addresses that the nodes report. */
  readonly learnsNodes: boolean;
  /** Returns client ports, from the node that the operator has named. Throws `Unavailable` if that is down. */
  discover(): Promise<readonly Address[]>;
  /** Connects with the current credentials. */
  connect(address: Address): Promise<Connection>;
}

class NoFirstSnapshot extends TransferError {}

export class BackupAgent {
  readonly #parts: BackupAgentParts;
  readonly #recorder: Recorder;
  readonly #uploader: Uploader;
  /** "following": a frame has arrived. "draining": only uploads remain. */
  #state: "starting" | "following" | "draining" | "ended" = "starting";
  /** The archive was empty at the start, and has no snapshot yet. */
  #isNew = false;
  /** The most recently reported first. */
  #addresses: readonly Address[] = [];
  /** The time of the last fault of each kind that a node has accepted. */
  readonly #reported = new Map<BackupFault, number>();
  /** The requests for a snapshot up to this Unix time in ms need no further one. */
  #requestedAt = 0;
  /** The connections to nodes of a release that knows neither faults nor requests. */
  readonly #outdated = new WeakSet<Connection>();
  /** The connections whose user may not count the keys. */
  readonly #uncounted = new WeakSet<Connection>();
  readonly #indexRefusals = new WeakMap<Connection, ErrorReply>();

  constructor(parts: BackupAgentParts) {
    this.#parts = parts;
    this.#recorder = new Recorder(parts.outbox, { ...parts, discard: (names) => this.#uploader.discard(names) });
    this.#uploader = new Uploader(parts.store, parts.outbox, this.#recorder, parts);
  }

  /** Runs until `stop`. Throws if it can't store what it has received by then. */
  async run(): Promise<void> {
    const { stop, outbox } = this.#parts;
    await this.#resume();
    this.#isNew = this.#recorder.tip === undefined;
    this.#requestedAt = this.#recorder.tip?.base?.time ?? 0;
    let failure: unknown;
    const fail = (error: unknown) => {
      failure ??= error;
      stop.abort();
    };
    const uploading = this.#upload().catch(fail);
    await this.#read().then(() => this.#recorder.sealAll()).catch(fail);
    this.#state = "draining";
    await within(uploading, STOP_MS, new SystemClock());
    this.#state = "ended";
    if (outbox.count === 0 && (this.#recorder.isIdle || !this.#recorder.tip)) outbox.writeJournal(0, NO_BYTES);
    if (failure !== undefined) throw failure;
    if (outbox.count === 0) return;
    throw new TransferError(
      `not stored: ${amount(outbox.count, "object")} in ${outbox.folder}; the same command resumes`,
    );
  }

  /** With a journal, reading resumes even while the store is down. */
  async #resume(): Promise<void> {
    const { outbox, store } = this.#parts;
    const [first, ...records] = outbox.readJournal();
    if (first?.type === "tip") return this.#recorder.resume(first, records);
    for (const { name } of new Catalog(await store.list()).segments.toReversed()) {
      const tip = await readTip(store, name);
      if (tip !== undefined) return this.#recorder.resume(tip);
    }
  }

  async #upload(): Promise<void> {
    const { outbox, notice, store } = this.#parts;
    for (let failures = 0, retryAt = 0; this.#state !== "ended";) {
      const isDraining = this.#state === "draining";
      if (isDraining && (outbox.count === 0 || this.#recorder.source === undefined)) return;
      try {
        if ((performance.now() < retryAt && !isDraining) || !await this.#uploader.step()) await sleep(POLL_MS);
        else if (failures > 0) {
          notice(`${store.name} works again`);
          failures = 0;
        }
      } catch (error) {
        const isTemporary = error instanceof Unavailable || isSystemError(error) &&
            !(error instanceof Deno.errors.PermissionDenied);
        const isKnown = isSystemError(error) || (error instanceof TransferError && !(error instanceof OtherSource));
        if (!isKnown || !(isTemporary || this.#uploader.hasStored)) throw error;
        notice(`${error.message}; keeping the changes in ${outbox.folder}`);
        retryAt = performance.now() + Math.min(STORE_PAUSE_MS_MAX, 10 * POLL_MS * 2 ** failures++);
        await sleep(10 * POLL_MS);
      }
    }
  }

  async #read(): Promise<void> {
    const { stop: { signal }, notice, learnsNodes } = this.#parts;
    if (learnsNodes) this.#learn(this.#recorder.source?.nodes ?? []);
    const tried = new Set<string>();
    await this.#discover();
    for (let failures = 0; !signal.aborted;) {
      const address = this.#addresses.find((address) => !tried.has(addressOf(address)));
      if (address === undefined) {
        await sleep(Math.min(NODE_PAUSE_MS_MAX, POLL_MS * 2 ** failures++));
        await this.#discover();
        tried.clear();
        continue;
      }
      const startedAt = performance.now();
      const before = this.#recorder.tip?.time;
      try {
        await this.#follow(address);
      } catch (error) {
        if (!this.#retries(error)) throw error;
        if (!signal.aborted) this.#checkFailures(error.message);
        const hint = this.#state === "starting" ? " (if this persists, see --clients, --tls and --cert-file)" : "";
        if (!signal.aborted) notice(`${error.message}; retrying${hint}`);
      }
      await this.#recorder.onDisconnect();
      if (this.#recorder.tip?.time !== before && performance.now() - startedAt > NODE_PAUSE_MS_MAX) {
        failures = 0;
        tried.clear();
      }
      tried.add(addressOf(address));
    }
  }
  #checkFailures(reason: string): void {
    if (!this.#isNew || this.#recorder.failures < FIRST_FAILURES_MAX) return;
    throw new NoFirstSnapshot(`the cluster can't take a snapshot: ${reason}`);
  }
  #retries(error: unknown): error is TransferError {
    if (error instanceof NoFirstSnapshot) return false;
    return error instanceof (this.#state === "starting" ? Unavailable : TransferError);
  }
  async #discover(): Promise<void> {
    try {
      this.#learn(await this.#parts.discover());
    } catch (error) {
      if (this.#addresses.length === 0 || !this.#retries(error)) throw error;
    }
  }
  #learn(addresses: readonly Address[]): void {
    const byName = new Map([...addresses, ...this.#addresses].map((address) => [addressOf(address), address]));
    this.#addresses = [...byName.values()].slice(0, ADDRESSES_MAX);
  }

  /** Reads the feed of one node until it ends. */
  async #follow(address: Address): Promise<void> {
    const { connect, stop: { signal }, notice } = this.#parts;
    const recorder = this.#recorder;
    // A feed without a cursor begins with a snapshot.
    while (recorder.tip === undefined && recorder.pauseMs > 0 && !signal.aborted) await sleep(POLL_MS);
    using control = await connect(address);
    await this.#exchange(control, address);
    using connection = await connect(address);
    const feed = await FeedReader.open(connection, recorder.tip?.cursor);
    if (recorder.tip === undefined) recorder.beginsSnapshot();
    notice(`following ${connection.name}`);
    control.silenceMsMax = SNAPSHOT_SILENCE_MS;
    let exchange: Promise<void> | undefined;
    const timer = setInterval(() => {
      exchange ??= this.#exchange(control, address)
        .then(() => exchange = undefined, (error) => connection.close(error.message));
    }, REPORT_MS);
    const close = () => connection.close();
    signal.addEventListener("abort", close);
    try {
      while (!signal.aborted && await this.#readFrame(feed, connection));
    } finally {
      clearInterval(timer);
      signal.removeEventListener("abort", close);
    }
  }
  /** Returns false if the feed has to be opened again. */
  async #readFrame(feed: FeedReader, connection: Connection): Promise<boolean> {
    const recorder = this.#recorder;
    this.#isNew &&= recorder.tip?.base === undefined;
    connection.silenceMsMax = recorder.isInSnapshot ? SNAPSHOT_SILENCE_MS : SILENCE_MS;
    const frame = await feed.next();
    this.#state = "following";
    await recorder.add(frame);
    if (frame.type === "abandoned") this.#checkFailures(frame.reason);
    if (recorder.tip === undefined) return false;
    if (recorder.beginsSnapshot()) feed.requestSnapshot();
    await recorder.sealIfDue();
    return true;
  }

  /** Checks that the node belongs to the archive's datacenter, and only then reports to it. */
  async #exchange(control: Connection, address: Address): Promise<void> {
    const recorder = this.#recorder;
    const [info] = this.#uncounted.has(control) ? [] : await control.call([["INFO", "keyspace"]]);
    // Each denial would appear in ACL LOG.
    if (info instanceof ErrorReply && info.text.startsWith("NOPERM")) this.#uncounted.add(control);
    const reply = await control.expect(["DYNO_BACKUP", "SOURCE"]);
    const { source, settings, options, rules, groups, search: commands = [], time } = parse(
      sourceReply,
      JSON.parse(textOf(reply)),
    );
    source.nodes = [address, ...source.nodes.filter((node) => addressOf(node) !== addressOf(address))].slice(
      0,
      ADDRESSES_MAX,
    );
    if (recorder.source && !isSameSource(recorder.source, source)) throw new OtherSource(recorder.source, source);
    if (this.#parts.learnsNodes) this.#learn(source.nodes);
    // A node that is down now may be the only one that is up at the next start.
    recorder.source = { ...source, nodes: [...this.#addresses] };
    const [list] = await control.call([["ACL", "LIST"]]);
    const users = list instanceof ErrorReply
      ? undefined
      : elementsOf(list).map((line) => decodeLatin1(line as Uint8Array));
    if (info instanceof Uint8Array && time !== undefined) recorder.noteCount(sum(keyCountsIn(info).values()), time);
    const search = savedSearchOf(commands, await this.#indexesAt(control));
    const setup = { users, settings, options, rules, groups, search, cluster: source.cluster };
    if (JSON.stringify(setup) !== JSON.stringify(recorder.setup)) {
      if (users === undefined) this.#parts.notice(`not saving the users: ${textOf(list)}`);
      if (search?.unsaved.length) this.#parts.notice(`not saving the search indexes ${search.unsaved.join(", ")}`);
      const barred = barredIn(rules ?? [], source.datacenter);
      if (barred !== undefined) this.#parts.notice(barred.notice);
      recorder.setup = setup;
    }
    const { storedUntil } = this.#uploader;
    if (storedUntil !== undefined) await control.expect(["DYNO_BACKUP", "STORED", String(storedUntil)]);
    if (!this.#outdated.has(control)) await this.#exchangeNews(control);
  }
  /** A refusal is remembered, because each would count as an error, or appear in ACL LOG. */
  async #indexesAt(control: Connection): Promise<readonly string[]> {
    const reply = this.#indexRefusals.get(control) ?? (await control.call([LIST_INDEXES]))[0];
    if (reply instanceof ErrorReply && /^(NOPERM|ERR un)/.test(reply.text)) this.#indexRefusals.set(control, reply);
    return indexesIn(reply);
  }
  async #exchangeNews(control: Connection): Promise<void> {
    const [recorder, { notice }] = [this.#recorder, this.#parts];
    const [reply] = await control.call([["DYNO_BACKUP", "REQUESTED"]]);
    if (reply instanceof ErrorReply) {
      this.#outdated.add(control);
      return notice(`${control.name} can neither show gaps and damage, nor request snapshots: ${reply.text}`);
    }
    if (Number(reply) > this.#requestedAt) {
      this.#requestedAt = Number(reply);
      notice("a snapshot was requested");
      recorder.wantsSnapshot = true;
    }
    for (const [kind, { time, text }] of this.#uploader.faults) {
      if (this.#reported.get(kind) === time) continue;
      await control.expect(["DYNO_BACKUP", kind, String(time), text]);
      this.#reported.set(kind, time);
    }
  }
}
