/** Reads the frames of a simulated cluster's feed into an engine, as a continuous backup and a restore would. */
import { assert, assertEquals } from "@std/assert";
import type { FrameHeader } from "../../core/backup/frames.ts";
import { ExpiryMode } from "../../core/storage/embedded/expiry.ts";
import { PayloadReader } from "../../protocols/redis/rdb/encoding.ts";
import { HEADER_BYTES, payloadOf, RdbParser, versionOfFile } from "../../protocols/redis/rdb/rdb_file.ts";
import { EmbeddedRedis } from "./embedded_redis.ts";
import { fromLatin1, parseReply } from "./resp_value.ts";
import type { SimClient, SimCluster } from "./sim_cluster.ts";

/** The strings of database 0. */
function contentsOf(redis: EmbeddedRedis): Record<string, string> {
  redis.database = 0;
  const keys = redis.run("KEYS *").slice(1, -1).split(" ").filter(Boolean);
  return Object.fromEntries(keys.map((key) => [key, redis.args("GET", key)]));
}

interface PendingSnapshot {
  readonly keys: EmbeddedRedis;
  /** What the changes gave up to it; undefined for a first snapshot, whose `later` changes wait. */
  readonly expected: Record<string, string> | undefined;
  readonly later: Uint8Array[];
}

export class FeedFollower {
  redis = new EmbeddedRedis();
  cursor: string | undefined;
  time = 0;
  snapshots = 0;
  readonly gaps: string[] = [];
  readonly problems: string[] = [];
  /** Called before each frame of changes is applied, and after it. */
  beforeChanges = (_header: FrameHeader & { type: "changes" }) => {};
  onPoint = () => {};
  readonly #cluster: SimCluster;
  #client: SimClient | undefined;
  #snapshot: PendingSnapshot | undefined;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  get contents(): Record<string, string> {
    return contentsOf(this.redis);
  }
  /** Applies the frames that have arrived. Connects to the node if there is no connection. */
  async poll(node: number): Promise<void> {
    for (const { type, text, items } of this.#client?.arrived.splice(0) ?? []) {
      if (type === "-") this.#onFrame({ type: "unavailable", reason: text }, new Uint8Array());
      else if (items !== undefined) this.#onFrame(JSON.parse(items[0]!.text), fromLatin1(items[1]!.text));
    }
    if (this.#client?.ended === false) return;
    this.disconnect();
    this.#client = await this.#cluster.connect(node);
    this.#client.send([["REPLCONF", "frames", 1], ["PSYNC", this.cursor ?? "?", 0]]);
  }
  /** Returns when it has all writes so far, and any snapshot that has begun. */
  async catchUp(node = 0): Promise<void> {
    const { clock } = this.#cluster;
    for (const time = clock.wall(); this.time <= time || this.#snapshot !== undefined; await clock.run(50)) {
      assert(clock.wall() - time < 30_000, `the feed is stuck: ${[...this.gaps, ...this.problems.slice(-2)]}`);
      await this.poll(node);
    }
  }
  requestSnapshot(): void {
    this.#client?.send([["REPLCONF", "snapshot", 1]]);
  }
  /** Forgets the frames that haven't been applied. */
  disconnect(): void {
    this.#client?.close();
    if (this.#snapshot !== undefined && this.#snapshot.expected === undefined) this.cursor = undefined;
    this.#client = this.#snapshot = undefined;
  }

  #onFrame(header: FrameHeader, body: Uint8Array): void {
    if (this.#client === undefined) return;
    const snapshot = this.#snapshot;
    const isFirst = snapshot !== undefined && snapshot.expected === undefined;
    switch (header.type) {
      case "changes":
        assert(header.time >= this.time, "times never decrease");
        this.cursor = header.cursor;
        if (isFirst) return void snapshot.later.push(body);
        this.beforeChanges(header);
        this.time = header.time;
        this.#apply(body);
        return this.onPoint();
      case "snapshot":
        this.#snapshot = { keys: new EmbeddedRedis(), expected: this.cursor ? this.contents : undefined, later: [] };
        return void (this.cursor = header.cursor);
      case "keys":
        return load(body, snapshot!.keys);
      case "complete":
        if (!isFirst) assertEquals(contentsOf(snapshot!.keys), snapshot!.expected, "a snapshot equals its changes");
        else this.redis = snapshot.keys;
        for (const commands of snapshot!.later) this.#apply(commands);
        this.snapshots++;
        return this.#snapshot = undefined;
      case "gap":
        this.gaps.push(header.reason);
        this.cursor = undefined;
        return this.disconnect();
      default:
        this.problems.push(header.reason);
        if (isFirst || header.type !== "abandoned") this.disconnect();
        this.#snapshot = undefined;
    }
  }
  #apply(commands: Uint8Array): void {
    this.redis.engine.expiry.mode = ExpiryMode.Ignore;
    for (let offset = 0, next; (next = parseReply(commands, offset, commands.length)); offset += next.raw.length) {
      const words = next.items!.map(({ text }) => text);
      if (words[0] === "SELECT") this.redis.database = Number(words[1]);
      else assert(!/^-[A-Z]/.test(this.redis.args(...words.map(fromLatin1))), `${words.join(" ")} fails`);
    }
    this.redis.database = 0;
  }
}

function load(part: Uint8Array, redis: EmbeddedRedis): void {
  for (const entry of new RdbParser(versionOfFile(part)!).readWhole(new PayloadReader(part.subarray(HEADER_BYTES)))) {
    redis.database = entry.database;
    assertEquals(redis.args("RESTORE", entry.key, String(entry.expiresAt), payloadOf(entry), "ABSTTL"), "OK");
  }
}
