import { type Effect, EffectKind } from "../../../../../core/effects/effect.ts";
import { entry } from "../../../../../core/effects/entry_codec.ts";
import type { Entry, EpochStart, LogBase } from "../../../../../core/effects/log_entry.ts";
import { messageEffect } from "../../../../../core/effects/message_effect.ts";
import { type ByteRange, ByteWriter, encode } from "../../../../../core/lib/bytes.ts";
import { VersionVector } from "../../../../../core/replication/log/version_vector.ts";
import type { LogSource, SourceReplica } from "../../../../../core/replication/pubsub/log_source.ts";
import type { Clock } from "../../../../../core/system/clock.ts";
import { entryAt } from "../../../../support/log_entries.ts";
import { NEW } from "./fake_node.ts";

export const LOG = 7;

export function published(text: string, isLocal = false): Effect {
  return messageEffect(encode(text), 0, isLocal);
}
export const write: Effect = { ...published("SET"), kind: EffectKind.Overwrite };

/** The primary of `LOG`, whose majority has each entry at once. Timestamps are times of the monotonic clock. */
export class FakeReplica implements SourceReplica {
  readonly replicaSet = { id: LOG, datacenter: 0 };
  isPrimary = true;
  isLearner = false;
  rounds = 0;
  source: LogSource | undefined;
  readonly followers = { committed: Infinity, lacksMajority: false, requestRound: () => void this.rounds++ };
  readonly primary = { followers: this.followers };
  readonly datastore = { deletesExpired: false };
  readonly node = { timestamps: { ageOf: (timestamp: number) => this.#clock.now() - timestamp } };
  readonly log = new FakeLog();
  readonly #clock: Pick<Clock, "now">;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** A string stands for an entry with one message. */
  append(content: string | readonly Effect[], changes: Partial<Entry> = {}): void {
    const { log } = this;
    const id = changes.id ?? { epoch: log.epoch.epoch, position: log.end + 1 };
    const effects = typeof content === "string" ? [published(content)] : content;
    const out = new ByteWriter();
    entry.write(
      entryAt(++log.end, effects, { id, timestamp: this.#clock.now(), isRepliedEarly: false, ...changes }),
      out,
    );
    const bytes = out.take();
    log.entries.push(bytes);
    log.version.add(id);
    this.source?.appended(bytes, 0, log.end);
  }
  elect(epoch: number, isDegraded = false): void {
    this.log.epoch = { epoch, start: this.log.end, isDegraded };
  }
}

class FakeLog {
  base: LogBase = { version: [], timestamp: 0 };
  after = 0;
  end = 0;
  readonly durableEnd = Infinity;
  epoch: EpochStart = { epoch: NEW, start: 0, isDegraded: false };
  version = new VersionVector();
  readonly entries: Uint8Array[] = [];

  /** Returns at most two entries, like a log of several segments. */
  rangeAfter(position: number): ByteRange {
    const bytes = Uint8Array.from(this.entries.slice(position - this.after).slice(0, 2).flatMap((each) => [...each]));
    return { bytes, start: 0, end: bytes.length };
  }
}
