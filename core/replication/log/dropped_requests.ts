import { ByteWriter } from "../../lib/bytes.ts";
import {
  copyRequest,
  endOfEntry,
  EntryFlags,
  hasFlag,
  numberOf,
  originOf,
  positionOf,
  replyLengthOf,
  replyOf,
  timestampOf,
} from "../../effects/entry_codec.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { RequestIndex } from "./request_index.ts";

/** What a log knows about a request that was done. */
export interface LoggedRequest {
  readonly position: number;
  readonly reply: Uint8Array;
}

const PORTION_BYTES = 2 ** 16;
const PORTIONS_MAX = 8;
/** Longer replies aren't kept. */
const REPLY_BYTES_MAX = 2 ** 12;

class Portion {
  /** Entries without their effects. */
  readonly out = new ByteWriter();
  timestamp = 0;
  /** Offsets in `out`, while requests are looked up. */
  index: RequestIndex | undefined;

  find(id: RequestId): LoggedRequest | undefined {
    const { bytes, length } = this.out;
    if (this.index === undefined) {
      this.index = new RequestIndex();
      for (let offset = 0; offset < length; offset = endOfEntry(bytes, offset)) {
        this.index.set(originOf(bytes, offset), numberOf(bytes, offset), offset);
      }
    }
    const offset = this.index.get(id);
    return offset === undefined ? undefined : { position: positionOf(bytes, offset), reply: replyOf(bytes, offset) };
  }
}

/**
 * The last requests whose entries have left a log. A few large values fill a log at once, and the reply to one of them
 * may be lost just then: the client's node sends it again, and gets the reply from here.
 */
export class DroppedRequests {
  /** The timestamp of the newest dropped entry whose request isn't known any more; 0 if there is none. */
  forgotten = 0;
  #portions: Portion[] = [];

  /** `position`: of the entry at `offset` in the log. */
  add(bytes: Uint8Array, offset: number, position: number): void {
    if (!hasFlag(bytes, offset, EntryFlags.Request)) return;
    const timestamp = timestampOf(bytes, offset);
    if (replyLengthOf(bytes, offset) > REPLY_BYTES_MAX) return this.#forget(timestamp);
    let portion = this.#portions.at(-1);
    if (portion === undefined || portion.out.length >= PORTION_BYTES) {
      this.#portions.push(portion = new Portion());
      if (this.#portions.length > PORTIONS_MAX) this.#forget(this.#portions.shift()!.timestamp);
    }
    portion.index = undefined;
    portion.timestamp = Math.max(portion.timestamp, timestamp);
    copyRequest(bytes, offset, position, portion.out);
  }
  #forget(timestamp: number): void {
    this.forgotten = Math.max(this.forgotten, timestamp);
  }
  find(id: RequestId): LoggedRequest | undefined {
    for (const portion of this.#portions) {
      const found = portion.find(id);
      if (found !== undefined) return found;
    }
    return undefined;
  }
  /** `timestamp`: that of the newest entry that was dropped. */
  clear(timestamp: number): void {
    this.#portions = [];
    this.forgotten = timestamp;
  }
}
