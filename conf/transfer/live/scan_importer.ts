/**
 * Follows a server that doesn't accept replicas: it lists the keys with SCAN, and learns of changes from keyspace
 * notifications. Each key that is listed or named is copied as a whole. Notifications aren't stored anywhere, so after
 * a lost connection all keys are listed again. Flushes and function libraries have none, so they are polled.
 */
import { Unavailable } from "../../../core/backup/errors.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { sleep } from "../../../core/system/clock.ts";
import { Client } from "../../../protocols/redis/wire/client/client.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { elementsOf, ErrorReply, textOf } from "../../../protocols/redis/wire/client/resp.ts";
import type { Job } from "../job.ts";
import { countKeys, idOf, KeyReader, librariesOf, scanKeys } from "../keys.ts";
import { refusalOfFlush } from "./changes.ts";
import type { ImportedKeys } from "./imported_keys.ts";
import type { Importer } from "./importer.ts";
import { hasFailedOver, type SourceServer } from "./servers.ts";

/** Memory limit for the names of changed keys, including overhead. Beyond it, all keys are scanned again. */
const CHANGED_BYTES_MAX = 256 * 1024 * 1024;
const KEY_OVERHEAD = 200;
const POLL_MS = 10;
const PING_MS = 2000;

/** Returns why the server's notifications don't cover all changes; undefined if they do, or if that is unknown. */
export async function findMissingEvents(client: Client, notice: (text: string) => void): Promise<string | undefined> {
  const [, value] = elementsOf(await client.probe(["CONFIG", "GET", "notify-keyspace-events"]));
  if (value === undefined) {
    return void notice(
      `${client.name} doesn't report its notify-keyspace-events; changes are followed only if it has EA`,
    );
  }
  const flags = textOf(value);
  return flags.includes("E") && flags.includes("A")
    ? undefined
    : `${client.name} has notify-keyspace-events "${flags}", expected EA`;
}

/** The connection that gets the notifications. */
class Subscription {
  /** Why notifications are missing. */
  problem: Error | undefined;
  /** The changed keys, by `idOf`. */
  changed = new Map<string, { readonly database: number; readonly key: Uint8Array }>();
  #bytes = 0;
  #pings = 0;
  #pongs = 0;

  constructor(readonly connection: Connection, { selection }: Job) {
    const timer = setInterval(() => this.ping(), PING_MS);
    this.#receive(selection).catch((error) => this.problem = error).finally(() => {
      clearInterval(timer);
      connection.close();
    });
  }

  /** Returns a function that returns whether all notifications from before the call have arrived. */
  ping(): () => boolean {
    this.connection.send([["PING"]]);
    const number = ++this.#pings;
    return () => this.#pongs >= number;
  }
  take(): Subscription["changed"] {
    if (this.problem !== undefined) throw this.problem;
    const { changed } = this;
    [this.changed, this.#bytes] = [new Map(), 0];
    return changed;
  }

  async #receive(selection: Job["selection"]): Promise<never> {
    for (;;) {
      const [reply] = await this.connection.receive(1);
      const [kind, , channel, key] = elementsOf(reply) as Uint8Array[];
      if (reply instanceof ErrorReply || textOf(kind ?? reply).toLowerCase() === "pong") this.#pongs++;
      if (key === undefined) continue;
      const database = parseInt(decodeLatin1(channel!).slice("__keyevent@".length));
      const id = idOf(database, key);
      if (!selection.has(database, key) || this.changed.has(id)) continue;
      this.changed.set(id, { database, key: key.slice() });
      if ((this.#bytes += 2 * key.length + KEY_OVERHEAD) > CHANGED_BYTES_MAX) {
        throw new Unavailable(`the keys of ${this.connection.name} change faster than they are copied`);
      }
    }
  }
}

export class ScanImporter implements Importer {
  readonly client: Client;
  /** False to copy each key once. To be set before `run`. */
  followsChanges = true;
  readonly #server: SourceServer;
  readonly #job: Job;
  readonly #imported: ImportedKeys | undefined;
  readonly #target: Pick<ImportedKeys, "copy">;
  #subscription: Subscription | undefined;
  /** The number of completed passes over the changed keys; 0 during a scan. */
  #passes = 0;
  /** How often the server had run each kind of flush when the scan began, or was last asked. */
  #flushes = new Map<string, number>();
  /** The code of the libraries that have been copied. */
  #libraries = new Set<string>();
  /** When both were last polled; -Infinity makes the next pass do that. */
  #polledAt = -Infinity;

  /** `imported` is undefined if the import deletes nothing. */
  constructor(server: SourceServer, job: Job, imported: ImportedKeys | undefined) {
    this.#imported = imported;
    this.#target = imported ?? job.writer;
    this.#server = server;
    this.#job = job;
    this.client = new Client(server.name, async () => Connection.open(await server.locate()), job.retries);
  }

  get backlog(): Importer["backlog"] {
    return { bytes: 0, keys: this.#subscription?.changed.size ?? 0 };
  }

  async run(): Promise<never> {
    const { retries, progress } = this.#job;
    const reader = await KeyReader.of(this.client);
    for (;;) {
      if (this.followsChanges) this.#subscription = await retries.run(() => this.#subscribe());
      try {
        await (this.#imported?.renew(() => this.#scan(reader)) ?? this.#scan(reader));
        for (;; await sleep(POLL_MS)) {
          await this.#copyChanged(reader);
          if (performance.now() - this.#polledAt >= PING_MS) await this.#poll();
          this.#passes++;
        }
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        this.#passes = 0;
        this.#subscription?.connection.close();
        this.client.disconnect();
        progress.notice(`${error.message}: copying all keys again`);
      }
    }
  }

  async catchUp(): Promise<void> {
    for (;; await sleep(POLL_MS)) {
      if (this.#passes === 0) continue;
      const subscription = this.#subscription;
      const isIntact = () => this.#passes > 0 && subscription === this.#subscription;
      for (const hasPong = subscription?.ping(); hasPong?.() === false && isIntact();) await sleep(POLL_MS);
      this.#polledAt = -Infinity;
      // The pass that is running may have begun before the last notification.
      for (const passes = this.#passes + 2; this.#passes < passes && isIntact();) await sleep(POLL_MS);
      if (isIntact()) return;
    }
  }

  async #subscribe(): Promise<Subscription> {
    const connection = await Connection.open(await this.#server.locate());
    await connection.expect(["PSUBSCRIBE", "__keyevent@*__:*"]);
    return new Subscription(connection, this.#job);
  }
  async #poll(): Promise<void> {
    this.#polledAt = performance.now();
    const name = this.#subscription?.connection.name;
    if (name === undefined) return;
    if (await hasFailedOver(this.#server, name)) throw new Unavailable(`${name} is no longer the master`);
    const before = this.#flushes;
    this.#flushes = await this.#countFlushes();
    for (const [command, count] of this.#flushes) if (count > (before.get(command) ?? 0)) throw refusalOfFlush(command);
    await this.#copyLibraries();
  }
  async #countFlushes(): Promise<Map<string, number>> {
    const info = textOf(await this.client.probe(["INFO", "commandstats"]) ?? "");
    const lines = info.matchAll(/^cmdstat_(flushall|flushdb|swapdb):calls=(\d+)/gm);
    return new Map(lines.map(([, command, calls]) => [command!, Number(calls)]));
  }
  async #copyLibraries(): Promise<void> {
    const { selection, writer } = this.#job;
    const codes = selection.isAll ? await librariesOf(this.client) : [];
    await writer.writeLibraries(codes.filter((code) => !this.#libraries.has(decodeLatin1(code))));
    this.#libraries = new Set(codes.map((code) => decodeLatin1(code)));
  }

  async #scan(reader: KeyReader): Promise<void> {
    const { selection, writer, progress } = this.#job;
    if (this.followsChanges) this.#flushes = await this.#countFlushes();
    const sizes = [...await countKeys(this.client)].filter(([database]) => selection.hasDatabase(database));
    for (const [database, size] of sizes) {
      writer.checkDatabase(database);
      if (selection.pattern === "*") progress.total += size;
    }
    if (this.#imported !== undefined) this.#job.state!.begin();
    await this.#copyLibraries();
    for (const [database] of sizes) {
      for await (const keys of scanKeys(this.client, database, selection.pattern)) {
        for await (const read of reader.read(database, keys)) await this.#target.copy(database, read, "written");
        await this.#copyChanged(reader);
      }
    }
  }

  async #copyChanged(reader: KeyReader): Promise<void> {
    const changed = this.#subscription?.take().values() ?? [];
    for (const [database, keys] of Map.groupBy(changed, ({ database }) => database)) {
      for await (const read of reader.read(database, keys.map(({ key }) => key))) {
        await this.#target.copy(database, read, "changes");
      }
    }
  }
}
