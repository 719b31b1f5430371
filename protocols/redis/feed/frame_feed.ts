/**
 * Sends the frames of frames.ts to one connection. It reads the logs only as fast as the connection takes frames, and
 * ends with it: the reader has the cursor.
 */
import type { FrameHeader } from "../../../core/backup/frames.ts";
import { type CommittedChanges, FeedGap, type SnapshotCut } from "../../../core/contracts/change_feed.ts";
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { isBug } from "../../../core/lib/assert.ts";
import { encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import { type Logger, messageOf, stackOf } from "../../../core/system/logger.ts";
import type { DatastoreVersion } from "../wire/datastore_version.ts";
import { ChangeWriter } from "./change_writer.ts";
import type { LibraryWatch } from "./library_watch.ts";
import type { RackSource } from "./rack_reader.ts";
import { CHUNK_BYTES } from "./snapshot_file.ts";

interface FrameParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, "error">;
  readonly libraries: LibraryWatch;
  /** Undefined for the embedded engine. */
  readonly server?: (() => DatastoreVersion) | undefined;
  openChanges(start: string | SnapshotCut): CommittedChanges;
  /** Throws if no rack has all keys. */
  openRack(): RackSource;
}

const POLL_MS = 100;
const WAIT_MS = 5;
/** A snapshot pauses while the changes lag by this much, so that the nodes needn't spool them. */
const LAG_MS_MAX = 1_000;
const STALLED_MS = 60_000;
const ALIVE_MS = 1_000;
const PING = encode("+PING\r\n");
const CRLF = encode("\r\n");

class Refused extends Error {}

/** Runs tasks one after another. */
class Turns {
  #last: Promise<unknown> = Promise.resolve();

  run(task: () => Promise<void>): Promise<void> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => {});
    return result;
  }
}

export class FrameFeed {
  readonly #client: ClientView;
  readonly #parts: FrameParts;
  readonly #writer: ChangeWriter;
  readonly #reading = new Turns();
  readonly #sending = new Turns();
  #changes: CommittedChanges | undefined;
  #state: "changes" | "snapshot" | "ended" = "changes";
  /** The time of the last frame that has one. */
  #sentTime = 0;

  constructor(client: ClientView, cursor: string | undefined, parts: FrameParts) {
    this.#client = client;
    this.#parts = parts;
    this.#writer = new ChangeWriter("archive", parts.server);
    this.#keepAlive().catch((error) => this.end(error));
    const [position, digest = ""] = cursor?.split(" ") ?? [];
    parts.libraries.digest = digest;
    if (position === undefined) this.requestSnapshot();
    else void this.#follow(() => parts.openChanges(position));
  }

  get hasEnded(): boolean {
    return this.#state === "ended" || this.#client.isClosed === true;
  }
  requestSnapshot(): void {
    if (this.#state !== "changes") return;
    this.#state = "snapshot";
    const abandon = (error: unknown): FrameHeader => {
      if (error instanceof FeedGap || isBug(error) || this.#changes === undefined) throw error;
      return { type: "abandoned", reason: messageOf(error) };
    };
    this.#sendSnapshot().catch(abandon).then((header) => {
      if (this.#state === "snapshot") this.#state = "changes";
      return this.#send(header);
    }).catch((error) => this.end(error));
  }
  end(cause: unknown): void {
    if (this.#state === "ended") return;
    if (isBug(cause)) {
      this.#parts.logger.error("internal error, ending a feed: {reason}", { reason: stackOf(cause) });
    }
    const type = cause instanceof FeedGap ? "gap" : cause instanceof Refused ? "refused" : "unavailable";
    this.#send({ type, reason: messageOf(cause) }).then(() => this.#client.drain?.(), () => this.#client.close());
    this.#state = "ended";
    this.#changes?.close();
  }

  async #keepAlive(): Promise<void> {
    while (true) {
      await this.#pause(ALIVE_MS);
      await this.#sending.run(() => Promise.resolve(this.#client.push(PING, PING.length)));
    }
  }
  async #follow(open: () => CommittedChanges): Promise<void> {
    try {
      for (const changes = this.#changes = open();; await this.#pause(changes.isCurrent ? POLL_MS : 0)) {
        await this.#reading.run(() => this.#sendChanges(changes));
      }
    } catch (error) {
      this.end(error);
    }
  }
  async #sendChanges(changes: CommittedChanges): Promise<void> {
    await changes.next(this.#writer);
    if (changes.isCurrent) this.#parts.libraries.update(this.#writer);
    const { commands, deletions, flush } = this.#writer.take();
    await this.#send({ type: "changes", ...this.#pointOf(changes), deletions, flush }, commands);
  }
  #pointOf({ time, cursor }: CommittedChanges): { time: number; cursor: string } {
    return { time, cursor: `${cursor} ${this.#parts.libraries.digest}`.trimEnd() };
  }

  /** Returns the frame that ends the snapshot. */
  async #sendSnapshot(): Promise<FrameHeader> {
    const { clock, openRack } = this.#parts;
    const lags = () => clock.wall() - (this.#changes?.time ?? Infinity) > LAG_MS_MAX;
    while (lags()) await this.#pause(POLL_MS);
    using rack = openRack();
    for (let state; (state = await rack.prepare()) !== "ready"; await this.#pause(POLL_MS)) {
      if (state === "denied") {
        throw new Refused("a continuous backup needs the right to use CONFIG at the Redis servers");
      }
    }
    await this.#reading.run(async () => this.#beginSnapshot(await rack.fix()));
    for (; rack.hasKeys; await rack.keepAlive()) {
      const parts = lags() ? [] : await rack.readKeys();
      for (const part of parts) await this.#send({ type: "keys" }, part);
      await this.#pause(parts.length === 0 ? WAIT_MS : 0);
    }
    for (const end = clock.wall(); this.#sentTime < end;) await this.#pause(WAIT_MS);
    return { type: "complete", time: this.#sentTime };
  }
  async #beginSnapshot(cut: SnapshotCut): Promise<void> {
    const changes = this.#changes ?? this.#parts.openChanges(cut);
    await changes.aimAt(cut);
    if (this.#changes === undefined) void this.#follow(() => changes);
    else while (!changes.isCurrent) await this.#sendChanges(changes);
    if (!changes.isAt(cut)) throw new Error("a flush was running while the snapshot began");
    await this.#send({ type: "snapshot", ...this.#pointOf(changes) });
  }

  /** `body` is borrowed until the promise settles. */
  #send(header: FrameHeader, body: Uint8Array = NO_BYTES): Promise<void> {
    if (this.hasEnded) return Promise.reject(new Error("the feed has ended"));
    if ("time" in header) this.#sentTime = header.time;
    const [client, { clock }, text] = [this.#client, this.#parts, JSON.stringify(header)];
    const push = async (bytes: Uint8Array) => {
      for (
        const since = clock.now();
        !client.isClosed && client.outputBytes >= CHUNK_BYTES;
        await sleep(WAIT_MS, clock)
      ) {
        if (clock.now() - since > STALLED_MS) client.close();
      }
      client.push(bytes, bytes.length);
    };
    return this.#sending.run(async () => {
      await push(encode(`*2\r\n$${encode(text).length}\r\n${text}\r\n$${body.length}\r\n`));
      for (let start = 0; start < body.length; start += CHUNK_BYTES) {
        await push(body.subarray(start, start + CHUNK_BYTES));
      }
      await push(CRLF);
    });
  }
  /** Throws when the feed has ended. */
  async #pause(ms: number): Promise<void> {
    await sleep(ms, this.#parts.clock);
    if (this.hasEnded) throw new Error("the feed has ended");
  }
}
