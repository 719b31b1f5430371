/**
 * A Memcached server as the datastore of a node with ordered replication. A node that starts resumes from the server's
 * journal. After a reconnection, the server's contents are unknown, and its replicas need a full resync.
 */
import type { ClientCommand, Effect, KeyName } from "../../../core/effects/effect.ts";
import type { DatastoreContent, KeyPage, KeyRange, ReplicaDatastore } from "../../../core/effects/replica_datastore.ts";
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import type { UpstreamParts } from "../../../core/net/upstream_options.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { ServerHost, ServerReplicas } from "../../../core/storage/tcp_datastore.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { CasMask } from "./cas_mask.ts";
import { existsCommand, RequestReader } from "./commands.ts";
import { deletionOf, requestOf } from "./item_effects.ts";
import { Journal } from "./journal.ts";
import { DumpRefused, KeyDumps } from "./key_dump.ts";
import { KeyScans } from "./key_scans.ts";
import { MapItem } from "./map_item.ts";
import { JOURNAL_KEY, readRequest, valueOf, writeRequest } from "./own_items.ts";
import { ServerLink } from "./server_link.ts";
import { type Server, ServerReplica } from "./server_replica.ts";

const RETRY_MS = 100;
/** Retry interval for a server that doesn't support a required command. */
const REFUSED_RETRY_MS = 10_000;
/** Poll interval while a scan waits for keys. */
const POLL_MS = 5;
/** How often the node writes its own items, which keeps an idle server from evicting them. */
const RENEW_MS = 1_000;
/** A cursor that matches no scan, so the next call starts a new scan. */
const NEW_SCAN = "new";

export class ServerLogs implements ServerReplicas, Server {
  onAnswers: (() => void) | undefined;
  isServing = false;
  restarts = 0;
  readonly link: ServerLink;
  readonly journal: Journal;
  readonly mapStore: MapItem;
  readonly dumps: KeyDumps;
  readonly scans: KeyScans;
  mask: CasMask;
  slowCalls = 0;
  readonly parts: UpstreamParts;
  readonly #host: ServerHost;
  /** The value of the write counter when the server was last found empty. */
  #writesWhenEmpty = -1;
  #opening: Promise<void> | undefined;
  /** When the server's refusal to list its keys was last logged. */
  #reportedAt = -Infinity;
  readonly #cancels = new Set<() => void>();
  #isClosed = false;
  #isRenewing = false;

  constructor(host: ServerHost, parts: UpstreamParts) {
    this.#host = host;
    this.parts = parts;
    this.mask = new CasMask(parts.random);
    this.dumps = new KeyDumps(host.address, parts);
    this.scans = new KeyScans(this.dumps, parts, parts.random.below(2 ** 31));
    this.link = new ServerLink(host, parts, {
      onAlive: () => {
        this.scans.dropOld();
        this.onAnswers?.();
      },
      onUp: () => void (this.#opening = this.#open()),
      onDown: () => {
        if (this.isServing) {
          this.restarts++;
          this.journal.closed();
        }
        this.isServing = false;
        this.onAnswers?.();
      },
    });
    this.journal = new Journal(this.link, parts.random);
    this.mapStore = new MapItem(host, this.link, () => this.deleteLogs());
  }

  async start(): Promise<void> {
    await this.link.start();
    await this.#opening;
  }
  async #open(): Promise<void> {
    const { random } = this.parts;
    const writes = this.#host.stats.write_requests;
    let item;
    try {
      this.link.measureClock();
      const reply = await this.link.ask(requestOf(["mn"]));
      if (reply !== "MN") throw new DumpRefused(reply);
      if (await this.dumps.findKey() === undefined) this.#writesWhenEmpty = writes;
      const map = await this.mapStore.read();
      if (map === undefined || !await this.mapStore.admits(map)) throw new Error("its cluster map can't be used");
      item = await new Promise<Uint8Array>((resolve, reject) =>
        this.link.send(
          readRequest(JOURNAL_KEY),
          (reply) => reply ? resolve(valueOf(reply)) : reject(new Error("the connection has ended")),
        )
      );
    } catch (error) {
      if (this.#isClosed) return;
      const isRefused = error instanceof DumpRefused;
      if (isRefused) this.#reportRefusal(error);
      return this.#after(isRefused ? REFUSED_RETRY_MS : RETRY_MS, () => {
        if (!this.isServing) this.link.reset();
      });
    }
    this.mask = new CasMask(random);
    if (!this.link.up) return;
    this.journal.isStored ||= this.mapStore.isStored;
    if (this.journal.opened(item)) this.restarts++;
    this.isServing = true;
    this.onAnswers?.();
  }
  #reportRefusal(error: DumpRefused): void {
    const { clock, logger } = this.parts;
    if (clock.now() < this.#reportedAt + REFUSED_RETRY_MS) return;
    this.#reportedAt = clock.now();
    logger.error(
      "datastore {datastore} can't be a replica with replication: ordered: expected Memcached 1.6 that allows " +
        "lru_crawler metadump hash, got {reason}. For other servers, set replication: leaderless",
      { datastore: formatAddress(this.#host.address), reason: messageOf(error) },
    );
  }
  allowJournal(): void {
    if (this.#isRenewing) return;
    this.#isRenewing = this.journal.isStored = this.mapStore.isStored = true;
    const renew = () => {
      this.renew();
      this.#after(RENEW_MS, renew);
    };
    renew();
  }
  renew(): void {
    if (!this.isServing) return;
    this.journal.renew();
    this.mapStore.renew();
  }
  /** Undefined until a server has shown that it can be a replica. */
  get storedLogs(): readonly number[] | undefined {
    return this.journal.storedLogs;
  }
  /** Undefined without a cluster map, because such a server has no journal either. */
  get deleteRequest(): Request | undefined {
    if (!this.mapStore.isStored) return undefined;
    const bytes = writeRequest(JOURNAL_KEY, NO_BYTES);
    return new RequestReader().first({ bytes, start: 0, end: bytes.length });
  }
  get isStarted(): boolean {
    return this.link.isStarted;
  }
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const cancel of this.#cancels) cancel();
    await Promise.all([this.link.close(), this.dumps.close()]);
  }

  get patience(): number {
    return this.slowCalls > 0 ? Infinity : 0;
  }
  async askCpuMs(): Promise<number | undefined> {
    return await this.#host.askCpuMs?.();
  }
  get isEmpty(): boolean {
    return this.#host.stats.write_requests === this.#writesWhenEmpty;
  }
  async inspect(): Promise<DatastoreContent | undefined> {
    try {
      return { hasKeys: await this.dumps.findKey() !== undefined, hasLog: false };
    } catch (error) {
      if (error instanceof DumpRefused) this.#reportRefusal(error);
      return undefined;
    }
  }
  recheck(): void {
    this.link.reset();
  }
  openReplica(range: KeyRange): ReplicaDatastore {
    void this.link.start();
    return new ServerReplica(this, range);
  }
  /** Always succeeds: a write that the server has executed is never rolled back. */
  commit(): boolean {
    return true;
  }
  deleteLogs(except?: ReadonlySet<number>): void {
    this.journal.deleteLogs(except);
  }
  /** Returns no keys: each server removes its own expired keys. */
  findExpired(): readonly KeyName[] {
    return [];
  }

  async scanKeys(cursor: string | undefined, count: number): Promise<KeyPage> {
    const pageOf = (keys: readonly string[], cursor?: string) => ({
      keys: keys.map((key) => ({ database: 0, key })),
      cursor,
    });
    await this.#whenServing(() => this.link.ask(requestOf(["mn"])));
    if (cursor === undefined && count === 1) {
      // The caller only wants to know if there are keys.
      const key = await this.#whenServing(() => this.dumps.findKey());
      return key === undefined ? pageOf([]) : pageOf([key], NEW_SCAN);
    }
    const page = this.scans.next(cursor, count, () => true);
    if (page.keys.length === 0) await this.#pause(POLL_MS);
    return pageOf(page.keys, page.cursor);
  }
  readonly deletionOf = ({ key }: KeyName): Effect => deletionOf(key);
  existsCommand(key: KeyName): ClientCommand {
    return existsCommand(key);
  }

  /** Tries until `run` succeeds. Doesn't settle after `close`. */
  async #whenServing<T>(run: () => Promise<T>): Promise<T> {
    for (;; await this.#pause(RETRY_MS)) {
      const result = this.isServing ? await run().then((value) => ({ value }), () => undefined) : undefined;
      if (result !== undefined) return result.value;
    }
  }
  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#after(ms, resolve));
  }
  /** `task` doesn't run after `close`. */
  #after(ms: number, task: () => void): void {
    if (this.#isClosed) return;
    const cancel = this.parts.clock.after(ms, () => {
      this.#cancels.delete(cancel);
      task();
    });
    this.#cancels.add(cancel);
  }
}
