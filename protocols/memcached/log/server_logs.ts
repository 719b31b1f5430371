/**
 * A Memcached server as the datastore of a node with ordered replication. The server stores no replication state, so
 * its contents are unknown after each reconnect, and its replicas need a full resync.
 */
import type { ClientCommand, Effect, KeyName } from "../../../core/effects/effect.ts";
import type { DatastoreContent, KeyPage, KeyRange, ReplicaDatastore } from "../../../core/effects/replica_datastore.ts";
import type { UpstreamParts } from "../../../core/net/upstream_options.ts";
import type { ServerHost, ServerReplicas } from "../../../core/storage/tcp_datastore.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { CasMask } from "./cas_mask.ts";
import { createCommand, existsCommand } from "./commands.ts";
import { deletionOf, requestOf } from "./item_effects.ts";
import { DumpRefused, KeyDumps } from "./key_dump.ts";
import { KeyScans } from "./key_scans.ts";
import { ServerLink } from "./server_link.ts";
import { type Server, ServerReplica } from "./server_replica.ts";

const RETRY_MS = 100;
/** Retry interval for a server that doesn't support a required command. */
const REFUSED_RETRY_MS = 10_000;
/** Poll interval while a scan waits for keys. */
const POLL_MS = 5;
/** A cursor that matches no scan, so the next call starts a new scan. */
const NEW_SCAN = "new";

export class ServerLogs implements ServerReplicas, Server {
  onAnswers: (() => void) | undefined;
  isServing = false;
  restarts = 0;
  /** Undefined until a server has shown that it can be a replica. */
  storedLogs: readonly number[] | undefined;
  readonly link: ServerLink;
  readonly dumps: KeyDumps;
  readonly scans: KeyScans;
  mask: CasMask;
  slowCalls = 0;
  readonly parts: UpstreamParts;
  readonly #host: ServerHost;
  /** The value of the write counter when the server was last found empty. */
  #writesWhenEmpty = -1;
  #opening: Promise<void> | undefined;
  readonly #cancels = new Set<() => void>();
  #isClosed = false;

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
        if (this.isServing) this.restarts++;
        this.isServing = false;
        this.onAnswers?.();
      },
    });
  }

  async start(): Promise<void> {
    await this.link.start();
    await this.#opening;
  }
  async #open(): Promise<void> {
    const { logger, random } = this.parts;
    const writes = this.#host.stats.write_requests;
    try {
      const reply = await this.link.ask(requestOf(["mn"]));
      if (reply !== "MN") throw new DumpRefused(reply);
      if (await this.dumps.findKey() === undefined) this.#writesWhenEmpty = writes;
      await this.link.ask(requestOf(["mn"]));
    } catch (error) {
      if (this.#isClosed) return;
      const isRefused = error instanceof DumpRefused;
      if (isRefused) {
        logger.error(
          "datastore {datastore} can't be a replica with replication: ordered: expected Memcached 1.6 that allows " +
            "lru_crawler metadump hash, got {reason}",
          { datastore: formatAddress(this.#host.address), reason: messageOf(error) },
        );
      }
      return this.#after(isRefused ? REFUSED_RETRY_MS : RETRY_MS, () => {
        if (!this.isServing) this.link.reset();
      });
    }
    this.mask = new CasMask(random);
    this.storedLogs = [];
    this.isServing = this.link.up;
    this.onAnswers?.();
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
  inspect(): Promise<DatastoreContent | undefined> {
    return this.dumps.findKey().then((key) => ({ hasKeys: key !== undefined, hasLog: false }), () => undefined);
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
  /** Does nothing: the server stores no replication logs. */
  deleteLogs(): void {}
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
  createCommand({ key }: KeyName): Promise<ClientCommand | undefined> {
    return this.#whenServing(async () => {
      let command: ClientCommand | undefined;
      this.link.readItem(key, (item) => command = createCommand(key, item));
      await this.link.ask(requestOf(["mn"]));
      return command;
    });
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
