/**
 * Follows a server as its replica. Receiving and writing are independent, and communicate through files:
 *
 *     server --ReplicaLink--> snapshot.rdb --KeyWriter-----> cluster
 *                         '-> Spool --------ChangeWriter--'
 *
 * A round begins with a snapshot, and lasts for as long as the server can resume its replication stream: across lost
 * connections, failovers and restarts of this program.
 */
import { TransferError, Unavailable } from "../../../core/backup/errors.ts";
import { amount } from "../../../core/lib/amounts.ts";
import { sleep } from "../../../core/system/clock.ts";
import { Client } from "../../../protocols/redis/wire/client/client.ts";
import { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { elementsOf, RespParser, textOf } from "../../../protocols/redis/wire/client/resp.ts";
import { Input } from "../../../protocols/redis/wire/input.ts";
import { RdbFile } from "../files/rdb_reader.ts";
import type { Job } from "../job.ts";
import { currentOffset, KeyReader, sum } from "../keys.ts";
import type { ImportState, Position } from "../state.ts";
import { ChangeWriter, type StreamCommand } from "./change_writer.ts";
import { ImportedKeys } from "./imported_keys.ts";
import type { Importer } from "./importer.ts";
import { Refused, ReplicaLink } from "./replica_link.ts";
import { hasFailedOver, type SourceServer } from "./servers.ts";
import { Spool } from "./spool.ts";

const BATCH_COMMANDS = 5000;
const POLL_MS = 20;
/** The interval between checks for a failover of the source. */
const LOCATE_MS = 2000;
/** The interval between checks for a shutdown of the source. */
const SHUTDOWN_MS = 250;
/** If a change is older than this, its key may have expired in the cluster while the change waited. */
const LATE_MS = 10_000;
/** Maximum number of attempts to receive a snapshot, because each one is expensive for the server. */
const SNAPSHOTS_MAX = 5;

/** Ends the work for a round that is over. */
class RoundOver extends Error {}

interface Round {
  readonly position: Position;
  readonly spool: Spool;
  /** `source` and `changes` are set once the snapshot has been written. */
  source?: Client;
  changes?: ChangeWriter;
  isOver: boolean;
}

export class ReplicaImporter implements Importer {
  readonly client: Client;
  readonly #server: SourceServer;
  readonly #job: Job;
  readonly #state: ImportState;
  readonly #folder: string;
  readonly #imported: ImportedKeys;
  #round: Round | undefined;
  /** The replication link; undefined while disconnected. */
  #link: ReplicaLink | undefined;
  #lostSnapshots = 0;
  #isStopped = false;
  /** The earliest time to reconnect. A server that is shutting down needs a moment without this replica. */
  #connectsAt = 0;
  /** The received part of a snapshot. */
  #snapshotBytes = 0;

  private constructor(server: SourceServer, job: Job, state: ImportState) {
    this.#server = server;
    this.#job = job;
    this.#state = state;
    this.#folder = state.folderOf(server.name);
    this.#imported = new ImportedKeys(server.name, job);
    this.client = this.#createClient();
  }

  /** Throws `Refused` if the server doesn't accept replicas. */
  static async open(server: SourceServer, job: Job, state: ImportState): Promise<ReplicaImporter> {
    await job.retries.run(() => refuseIfUnfit(server));
    const importer = new ReplicaImporter(server, job, state);
    const position = state.saved.servers[server.name];
    if (position !== undefined) importer.#begin(position);
    await importer.#connect();
    return importer;
  }

  get backlog(): Importer["backlog"] {
    const round = this.#round;
    return { bytes: round === undefined ? this.#snapshotBytes : round.spool.end - round.position.offset, keys: 0 };
  }

  async run(): Promise<never> {
    for (;;) {
      while (this.#link!.hasSnapshot && this.#round === undefined) await this.#receiveSnapshot();
      const round = this.#round!;
      const writing = this.#write(round).catch((error) => {
        if (!round.isOver) throw error;
      });
      // Receiving ends with the round. Writing ends earlier only if it fails.
      await Promise.race([this.#receive(round), writing]);
      await (this.#isStopped ? new Promise(() => {}) : writing);
    }
  }

  stop(): void {
    this.#isStopped = this.#round!.isOver = true;
    this.#link?.connection.close();
    this.#link = undefined;
  }

  async catchUp(): Promise<void> {
    for (;; await sleep(POLL_MS)) {
      const round = this.#round;
      if (round?.changes === undefined || this.#link === undefined) continue;
      const link = this.#link;
      const offset = await currentOffset(this.client);
      while (link === this.#link && round.position.offset < offset) await sleep(POLL_MS);
      if (link === this.#link && !await hasFailedOver(this.#server, link.connection.name)) return;
    }
  }

  /** Creates a client for the server that the changes come from. Throws `RoundOver` after the end of `round`. */
  #createClient(round?: Round): Client {
    return new Client(this.#server.name, () => {
      if (round?.isOver) throw new RoundOver();
      if (this.#link === undefined) throw new Unavailable(`the replication from ${this.#server.name} is interrupted`);
      return Connection.open(this.#link.endpoint);
    }, this.#job.retries);
  }

  #begin(position: Position): void {
    Deno.mkdirSync(this.#folder, { recursive: true });
    this.#round = { position, spool: new Spool(this.#folder, position.offset), isOver: false };
    this.#state.saved.servers[this.#server.name] = position;
    this.#state.begin();
  }

  /** Continues the round if the server can, and ends it otherwise. */
  async #connect(): Promise<void> {
    const { retries, progress } = this.#job;
    const round = this.#round;
    this.#link?.connection.close();
    this.#link = undefined;
    this.client.disconnect();
    round?.source?.disconnect();
    await sleep(this.#connectsAt - performance.now());
    const known = round && { id: round.position.id, offset: round.spool.end };
    const link = await retries.run(async () => ReplicaLink.open(await this.#server.locate(), known));
    this.#link = link;
    if (round === undefined) return;
    if (!link.hasSnapshot) {
      if (link.start.id !== round.position.id) round.changes?.forgetCopies();
      round.position.id = link.start.id;
      return progress.notice(`${this.#server.name}: resuming without a new snapshot`);
    }
    progress.notice(
      `${this.#server.name} no longer has the changes since the interruption (see its repl-backlog-size): ` +
        "copying all keys again",
    );
    round.isOver = true;
    round.spool[Symbol.dispose]();
    this.#round = undefined;
    delete this.#state.saved.servers[this.#server.name];
    this.#state.save();
  }

  /** Begins a round, or connects again. */
  async #receiveSnapshot(): Promise<void> {
    const { progress } = this.#job;
    const link = this.#link!;
    this.#snapshotBytes = 0;
    await Deno.remove(this.#folder, { recursive: true }).catch(() => {});
    await Deno.mkdir(this.#folder, { recursive: true });
    try {
      await link.receiveSnapshot(`${this.#folder}/snapshot.rdb`, (bytes) => this.#snapshotBytes += bytes);
      this.#begin({ ...link.start, snapshotKeys: 0, database: 0 });
      this.#lostSnapshots = 0;
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      if (++this.#lostSnapshots === SNAPSHOTS_MAX) {
        throw new TransferError(
          `${error.message}, during ${SNAPSHOTS_MAX} snapshots; raise its client-output-buffer-limit for replicas`,
        );
      }
      progress.notice(`${error.message}; asking for a new snapshot`);
      await this.#connect();
    }
  }

  async #receive(round: Round): Promise<void> {
    while (!round.isOver) {
      const link = this.#link!;
      try {
        await Promise.race([link.receiveChanges(round.spool), this.#watch(link), this.#leaveAtShutdown(link, round)]);
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        if (this.#isStopped) return;
        this.#job.progress.notice(error.message);
        await this.#connect();
      }
    }
  }
  /** A master that shuts down pauses writes until its replicas have acknowledged all of them, or have left. */
  async #leaveAtShutdown(link: ReplicaLink, { spool }: Round): Promise<void> {
    using connection = await Connection.open(link.endpoint);
    for (; link === this.#link; await sleep(SHUTDOWN_MS)) {
      const info = (await connection.call([["INFO", "server"], ["INFO", "replication"]])).map(textOf).join();
      const offset = Number(/^master_repl_offset:(\d+)/m.exec(info)?.[1]);
      if (!/^shutdown_in_milliseconds:/m.test(info) || spool.end < offset) continue;
      this.#connectsAt = performance.now() + LOCATE_MS;
      throw new Unavailable(`${connection.name} is shutting down`);
    }
  }
  /** Throws when the link's server is no longer the master. A former master can stay reachable. */
  async #watch(link: ReplicaLink): Promise<void> {
    for (const { name } = link.connection; link === this.#link; await sleep(LOCATE_MS)) {
      if (await hasFailedOver(this.#server, name)) throw new Unavailable(`${name} is no longer the master`);
    }
  }

  async #write(round: Round): Promise<void> {
    const { position, spool } = round;
    if (position.snapshotKeys !== null) await this.#writeSnapshot(round);
    const source = round.source = this.#createClient(round);
    const changes = new ChangeWriter(this.#job, await KeyReader.of(source), this.#imported, position.database);
    changes.markUncertainUntil(await currentOffset(source));
    round.changes = changes;
    const input = new Input(spool.readerFrom(position.offset), position.offset);
    const parser = new RespParser(input);
    const limit = Math.min(BATCH_COMMANDS, this.#job.progress.batchLimit.keys);
    while (!round.isOver) {
      const commands: StreamCommand[] = [];
      for (let value; commands.length < limit && (value = parser.next()) !== undefined;) {
        commands.push({ args: elementsOf(value) as Uint8Array[], offset: input.position });
      }
      if (commands.length === 0) {
        if (await input.fill() || round.isOver) continue;
        throw new TransferError(`${this.#folder}: a file with changes is incomplete; delete ${this.#state.folder}`);
      }
      const startedAt = performance.now();
      await changes.write(commands);
      if (performance.now() - startedAt > LATE_MS) changes.markUncertainUntil(spool.end);
      position.offset = commands.at(-1)!.offset;
      position.database = changes.database;
      spool.trim(position.offset, () => this.#state.save());
    }
  }

  async #writeSnapshot(round: Round): Promise<void> {
    const { selection, writer, progress } = this.#job;
    const { position } = round;
    const file = await RdbFile.check(`${this.#folder}/snapshot.rdb`, selection);
    const skipped = position.snapshotKeys!;
    file.announce(this.#job);
    if (skipped > 0) progress.notice(`${this.#server.name}: resuming after ${amount(skipped, "key")} of its snapshot`);
    progress.total += sum(file.keys.values());
    progress.skipped += skipped;
    await this.#imported.renew(async () => {
      for await (const entries of file.entries()) this.#imported.add(entries);
    });
    if (selection.isAll) await writer.writeLibraries(file.records.libraries);
    await writer.writeAll(file.entries(skipped), (keys) => {
      if (round.isOver) throw new RoundOver();
      position.snapshotKeys! += keys;
    });
    if (round.isOver) throw new RoundOver();
    // A replica passes on the commands of its master, which begin without SELECT.
    position.database = Math.max(0, Number(file.records.facts.get("repl-stream-db") ?? 0));
    position.snapshotKeys = null;
    this.#state.save();
    await Deno.remove(file.path);
  }
}

/** A replica that stays connected counts for `min-replicas-to-write`, whatever it acknowledges. */
async function refuseIfUnfit(server: SourceServer): Promise<void> {
  using connection = await Connection.open(await server.locate());
  const info = textOf((await connection.call([["INFO"]]))[0]);
  // Each feed of a node counts its own offsets, so the import couldn't tell when it has caught up.
  if (/^dynomite_version:/m.test(info)) throw new Refused(`${connection.name} is a Dynomite node`);
  if (/^role:master/m.test(info) && /^min_slaves_good_slaves:/m.test(info)) {
    throw new Refused(
      `${connection.name} would count the import for min-replicas-to-write, unlike one of its replicas`,
    );
  }
}
