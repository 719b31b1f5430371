/** Serves all keys of the cluster and their changes to Redis replicas and to continuous backups. */
import { parse } from "valibot";
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { decode } from "../../../core/lib/bytes.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import type { ChosenRack, RackData } from "../../../core/contracts/rack_data.ts";
import { type Clock, ScopedClock } from "../../../core/system/clock.ts";
import type { Random } from "../../../core/system/random.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { RespWriter } from "../wire/encode.ts";
import type { FeedDatastore } from "./exact_snapshot.ts";
import { Feed, type ReaderState } from "./feed.ts";
import { feedCodec } from "./feed_codec.ts";
import { FrameFeed } from "./frame_feed.ts";
import { RackReader } from "./rack_reader.ts";
import { FEEDS_MAX, sourceQuery, Sources } from "./sources.ts";
import { LibraryWatch } from "./library_watch.ts";

const NO_RACK = "no rack of this datacenter is up with all keys and their changes";

interface SyncCall {
  readonly args: readonly string[];
  readonly client: ClientView;
  readonly node: Pick<NodeView, "rackData" | "logger"> & { readonly metrics: Pick<NodeView["metrics"], "stats"> };
  readonly table: CommandTable;
  readonly out: RespWriter;
}

export class Feeds {
  readonly #sources: Sources;
  readonly #isOfServer: boolean;
  readonly #random: Random;
  readonly #clock: ScopedClock;
  #frameFeeds: FrameFeed[] = [];
  /** The feeds by replication id. */
  readonly #feeds = new Map<string, Feed>();
  /** The highest offset of the feeds that have ended. */
  #endedOffset = 0;

  constructor(
    datastore: FeedDatastore,
    { clock, random }: { readonly clock: Clock; readonly random: Random },
  ) {
    this.#clock = new ScopedClock(clock);
    this.#sources = new Sources(datastore, this.#clock);
    this.#isOfServer = datastore.check !== undefined;
    this.#random = random;
  }

  get #connected(): Feed[] {
    return [...this.#feeds.values()].filter(({ client }) => !client.isClosed);
  }
  /** The replication offset of this node: the highest of its feeds. A new feed begins there. */
  get offset(): number {
    const connected = this.#connected.map(({ offset }) => offset);
    if (connected.length > 0) return Math.max(...connected);
    return Math.max(this.#endedOffset, ...this.#feeds.values().map(({ offset }) => offset));
  }
  /**
   * The readers that are connected. Their feeds differ in length, so the `offset` of each is that of this node, less
   * what the reader hasn't acknowledged.
   */
  list(): (ReaderState & { readonly host: string; readonly isOnline: boolean })[] {
    return this.#connected.map(({ client, reader, state, offset }) => ({
      ...reader,
      offset: reader.offset === 0 ? 0 : this.offset - (offset - reader.offset),
      host: client.remote.replace(/^\[?(.*?)\]?:\d+$/, "$1"),
      isOnline: state === "streaming",
    }));
  }
  /** Answers another node's query for a part of a feed. Returns undefined if the query is invalid. */
  answer(text: Uint8Array, rack: RackData): Uint8Array | undefined {
    let query;
    try {
      query = parse(sourceQuery, JSON.parse(decode(text)));
    } catch {
      return undefined;
    }
    return this.#sources.answer(query, rack);
  }
  close(): void {
    for (const feed of this.#feeds.values()) feed.end();
    for (const feed of this.#frameFeeds) feed.end(new Error("it is shutting down"));
    this.#sources.close();
    this.#clock.close();
  }

  /** SYNC, or PSYNC id offset. Returns the error if it is refused. */
  begin(call: SyncCall, reader: ReaderState): string | undefined {
    if (reader.frames !== undefined) return this.#beginFrames(call, reader);
    const { args, client, node: { rackData, logger, metrics: { stats } }, table, out } = call;
    const { logs, openSpool } = rackData!;
    const former = this.#feeds.get(args[1] ?? "");
    // A replica tries again after this error, and falls back to SYNC after others.
    if (former?.outage !== undefined) return `NOMASTERLINK ${former.outage}`;
    if (!reader.hasKeys && former?.resume(client, reader, Number(args[2]) - 1)) {
      stats.sync_partial_ok++;
      return void out.status("CONTINUE");
    }
    former?.end("it has asked for changes that are no longer kept");
    const rack = rackData!.choose(!reader.wantsOnlyKeys);
    if (rack === undefined) return `NOMASTERLINK ${NO_RACK}`;
    if (this.#feeds.size >= FEEDS_MAX) this.#feeds.values().find(({ client }) => client.isClosed)?.end();
    if (this.#feeds.size >= FEEDS_MAX) return `NOMASTERLINK this node serves ${FEEDS_MAX} replicas already`;
    const [id, offset] = reader.hasKeys ? [args[1]!, Number(args[2]) - 1] : [this.#randomId(), this.offset];
    if (!Number.isSafeInteger(offset) || offset < 0) return "ERR expected a replication id and an offset";
    // A lone node's own changes are committed and whole, and a log would slow its clients.
    const readsLogs = !reader.wantsOnlyKeys && logs.refusal === undefined && !logs.isAlone;
    const feed = new Feed(client, reader, {
      clock: this.#clock,
      logger,
      offset,
      mark: this.#randomId(),
      openSpool,
      libraries: this.#watchLibraries(call),
      openRack: this.#rackOpener(call, () => rack, reader.valkeyVersion !== undefined),
      openChanges: readsLogs ? (cut) => logs.open(cut, feedCodec(table), this.#clock) : undefined,
      onEnd: () => {
        this.#endedOffset = Math.max(this.#endedOffset, feed.offset);
        this.#feeds.delete(id);
      },
    });
    this.#feeds.set(id, feed);
    if (reader.hasKeys) return void out.status("CONTINUE");
    stats.sync_full++;
    if ((args[1] ?? "?") !== "?") stats.sync_partial_err++;
    logger.notice("replica {client} gets all keys from {rack}", {
      category: "clients",
      client: client.remote,
      rack: rack.name,
    });
    if (args.length > 1) out.status(`FULLRESYNC ${id} ${offset}`);
    return undefined;
  }
  #beginFrames(call: SyncCall, reader: ReaderState): string | undefined {
    const { args: [, cursor = "?"], client, node: { rackData }, table, out } = call;
    const { logs, choose } = rackData!;
    if (logs.refusal !== undefined) {
      // A node that has just started or joined may not know its cluster yet.
      return `${
        cursor === "?" && rackData!.isComplete ? "ERR" : "NOMASTERLINK"
      } this cluster has no continuous backup, because ${logs.refusal}`;
    }
    this.#frameFeeds = this.#frameFeeds.filter(({ hasEnded }) => !hasEnded);
    if (this.#frameFeeds.length >= FEEDS_MAX) return `NOMASTERLINK this node serves ${FEEDS_MAX} backups already`;
    reader.frames = new FrameFeed(client, cursor === "?" ? undefined : cursor, {
      clock: this.#clock,
      logger: call.node.logger,
      server: this.#isOfServer ? () => table.dialect.version : undefined,
      libraries: this.#watchLibraries(call),
      openChanges: (start) => logs.open(start, feedCodec(table), this.#clock, true),
      openRack: this.#rackOpener(call, () => choose(true), false),
    });
    this.#frameFeeds.push(reader.frames);
    out.status("CONTINUE");
  }
  #rackOpener({ node: { rackData }, table }: SyncCall, choose: () => ChosenRack | undefined, isForValkey: boolean) {
    const parts = { isForValkey, rackData: rackData!, sources: this.#sources, table, clock: this.#clock };
    return (): RackReader => {
      const rack = choose();
      if (rack === undefined) throw new Error(NO_RACK);
      return new RackReader(rack, { ...parts, id: this.#randomId() });
    };
  }
  #watchLibraries({ node: { rackData }, table }: SyncCall): LibraryWatch {
    return new LibraryWatch({
      store: rackData!.store,
      table,
      clock: this.#clock,
      isComplete: () => rackData!.isComplete,
    });
  }
  #randomId(): string {
    return Array.from({ length: 40 }, () => this.#random.below(16).toString(16)).join("");
  }
}
