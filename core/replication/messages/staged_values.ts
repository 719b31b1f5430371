/**
 * Sends a large value to its replicas before its request runs. Entries are ordered, so every later write would wait
 * while an entry carries the value, and so would the heartbeats on that link. Instead, only the value's client waits:
 *
 *     coordinator                         each replica
 *          |------ part, part, ... ------>|    between other messages; the replica maps memory for its copies
 *          |<----- received --------------|
 *          |------ held ----------------->|    names the other holders
 *          :   the request runs; holders cut the value out of their messages to each other (value_cuts.ts)
 *          |<----- released ------------->|    between all holders, once the client has its reply
 *
 * The logs know nothing of this: they receive the bytes that were sent. So retries and elections benefit too, and a
 * replica that lacks the value gets it inside the message. A holder frees a value when the others have released it. If
 * a message refers to a value that is gone, its connection ends, which the logs handle like any lost message.
 */
import { assert } from "../../lib/assert.ts";
import { BinaryError } from "../../lib/binary_codec.ts";
import type { ByteRange } from "../../lib/bytes.ts";
import { type ArgumentPart, LARGE_BYTES, recycleLarge, Reservation, STEP_BYTES } from "../../lib/large_buffers.ts";
import type { Clock } from "../../system/clock.ts";
import { runSlice } from "../../system/slices.ts";
import { restoreValues, ValueBytes } from "./value_cuts.ts";
import { type StagingMessage, VALUE_BYTES_MAX, WINDOW_BYTES } from "./value_messages.ts";

/** Once a value has reached half of the peers, the others get as long again, plus its time at this rate per ms. */
const SLOW_RATE = 20_000;
/** The longest wait for the memory of earlier values, in `primaryTimeout`s. A transaction may be holding them. */
const TURN_TIMEOUTS = 1;
/** A value without progress is dropped after this many `primaryTimeout`s, because its coordinator may be gone. */
const IDLE_TIMEOUTS = 30;
/** The last value's memory stays mapped for this long, because another value is likely to follow. */
const KEEP_MS = 5000;
const CHECK_MS = 50;
/** The values of all coordinators may take this multiple of `bytesMax`. Memory is mapped for the first half. */
const HELD_FACTOR = 4;
const COPIES_MAX = 16;

export interface StagedValuesParts {
  readonly clock: Pick<Clock, "now" | "after">;
  /** Returns a prefix for the id of a value. No other node or run of this node may return the same. */
  idPrefix(): string;
  /** The limit for the values of this node's clients. A single value may exceed it. */
  readonly bytesMax: number;
  readonly primaryTimeout: number;
  /** Returns false if there is no connection. */
  send(peer: number, message: StagingMessage): boolean;
  isDown(peer: number): boolean;
  /** Called with the size of each part that the local datastore will store. */
  expectWrite(bytes: number): void;
  /** Called with each part of a value that the local datastore will pass to a script. */
  expectArgument(part: ArgumentPart): void;
  /** Converts between a peer's number on this node, and the id that all nodes know. */
  idOf(peer: number): number;
  peerOf(id: number): number | undefined;
}

/** A value that a client of this node has sent. */
export interface Staging {
  /** Borrowed until `stage` resolves. */
  readonly bytes: Uint8Array;
  /** The copies that this node will make. */
  readonly copies: number;
  /** True if this node's datastore will store it. */
  readonly hasReplica: boolean;
  /** The copies that each replica will make, by peer. */
  readonly replicas: ReadonlyMap<number, number>;
  /** Set for the argument of a script: the name of its command, and the peer that runs it, unless this node does. */
  readonly script?: { readonly command: string; readonly peer: number | undefined } | undefined;
}

class Value {
  state: "arriving" | "held" | "released" = "arriving";
  /** The bytes up to here are in `stored`. */
  end = 0;
  /** The peers that may refer to it. Unless it is released, this node may do the same in its messages to them. */
  readonly holders = new Set<number>();

  constructor(
    readonly id: string,
    readonly length: number,
    /** The peer that sends the parts; undefined if it is this node's value. */
    readonly source: number | undefined,
    /** Undefined if only memory is mapped, because no peer gets the value. */
    readonly stored: ValueBytes | undefined,
    readonly reservation: Reservation,
    public movedAt: number,
  ) {}

  add(part: Uint8Array, now: number): void {
    assert(this.state === "arriving" && this.end + part.length <= this.length, "a value is written once");
    this.stored?.bytes.set(part, this.end);
    this.reservation.touch(this.end += part.length);
    this.movedAt = now;
  }
}

interface Waiting extends Staging {
  readonly since: number;
  readonly resolve: (release: () => void) => void;
}
interface Upload extends Waiting {
  readonly value: Value;
  /** The peers that don't have all parts yet. */
  readonly targets: Map<number, { sent: number; received: number }>;
  readonly begunAt: number;
  deadline: number;
}

export class StagedValues {
  readonly #parts: StagedValuesParts;
  readonly #values = new Map<string, Value>();
  /** At most one for each client connection. */
  readonly #waiting: Waiting[] = [];
  #upload: Upload | undefined;
  #count = 0;
  #lastFreed: Value | undefined;
  #cancelCheck: (() => void) | undefined;
  #cancelCopy: (() => void) | undefined;

  constructor(parts: StagedValuesParts) {
    this.#parts = parts;
  }

  get isEmpty(): boolean {
    return this.#values.size === 0;
  }
  /** The values that may be cut out of a message to the peer, the latest first. */
  heldBy(peer: number): ValueBytes[] {
    const held = this.#values.values().filter(({ state, holders }) => state === "held" && holders.has(peer));
    return held.map(({ stored }) => stored!).toArray().reverse();
  }
  /** Drops all values, and lets their requests continue. */
  close(): void {
    this.#cancelCheck?.();
    this.#cancelCopy?.();
    for (const waiting of [this.#upload, ...this.#waiting.splice(0)]) waiting?.resolve(() => {});
    this.#upload = this.#cancelCheck = undefined;
    for (const value of this.#values.values()) this.#free(value);
  }

  // ---- On the coordinator
  /**
   * Resolves when the request should run. Replicas that fail or are slow aren't waited for. The result releases the
   * value, and is to be called when the request has its reply.
   */
  stage(staging: Staging): Promise<() => void> {
    return new Promise((resolve) => {
      this.#waiting.push({ ...staging, since: this.#parts.clock.now(), resolve });
      this.#beginNext();
    });
  }
  #beginNext(): void {
    const next = this.#waiting[0];
    if (next === undefined || this.#upload !== undefined) return;
    const { clock, idPrefix, bytesMax, primaryTimeout, isDown } = this.#parts;
    const [now, { length }] = [clock.now(), next.bytes];
    const own = [...this.#values.values()].filter(({ source, state }) => source === undefined && state === "held");
    while (own.length > 0 && bytesOf(own) + length > bytesMax) {
      if (now - Math.max(next.since, own[0]!.movedAt) < TURN_TIMEOUTS * primaryTimeout) return;
      this.#release(own.shift()!);
    }
    this.#waiting.shift();
    const peers = [...next.replicas.keys()].filter((peer) => !isDown(peer));
    const value = this.#add(`${idPrefix()}/${this.#count++}`, length, undefined, next.copies, peers.length > 0);
    const targets = new Map(peers.map((peer) => [peer, { sent: 0, received: 0 }]));
    const upload = this.#upload = { ...next, value, targets, begunAt: now, deadline: Infinity };
    this.#cancelCopy = clock.after(0, () => this.#copy(upload));
  }
  #copy(upload: Upload): void {
    const { value, bytes, script } = upload;
    const { clock } = this.#parts;
    const step = () => {
      const part = bytes.subarray(value.end, value.end + STEP_BYTES);
      value.add(part, clock.now());
      if (upload.hasReplica) this.#expect(value, part, script?.peer === undefined ? script?.command : undefined);
      return value.end < value.length;
    };
    // A timer that has fired would keep the value's memory alive.
    this.#cancelCopy = runSlice(step, clock) ? clock.after(0, () => this.#copy(upload)) : undefined;
    this.#continue(upload);
  }
  /** Sends the parts that the windows allow, and ends the upload when nothing is left to wait for. */
  #continue(upload: Upload): void {
    const { value, value: { id, length, holders }, targets, replicas } = upload;
    const { send, idOf } = this.#parts;
    for (const [peer, target] of targets) {
      const [copies, script] = [replicas.get(peer)!, upload.script?.peer === peer ? upload.script.command : ""];
      while (target.sent < value.end && target.sent - target.received < WINDOW_BYTES) {
        const offset = target.sent;
        target.sent = Math.min(offset + STEP_BYTES, length);
        const bytes = { bytes: value.stored!.bytes, start: offset, end: target.sent };
        if (!send(peer, { type: "part", id, length, copies, script, offset, bytes })) targets.delete(peer);
      }
    }
    if (targets.size > 0 || value.end < length) return;
    value.state = "held";
    for (const peer of holders) send(peer, { type: "held", id, others: [...holders].map(idOf) });
    this.#upload = undefined;
    upload.resolve(() => {
      this.#release(value);
      this.#beginNext();
    });
    this.#beginNext();
  }
  #onReceived(peer: number, id: string, end: number): void {
    const upload = this.#upload;
    const target = upload?.value.id === id ? upload.targets.get(peer) : undefined;
    if (upload === undefined || target === undefined) return;
    if (end > target.sent) throw new BinaryError(`an ack for ${end} bytes of a value, but ${target.sent} were sent`);
    const { value, targets, begunAt } = upload;
    const now = value.movedAt = this.#parts.clock.now();
    target.received = end;
    if (end === value.length) {
      targets.delete(peer);
      value.holders.add(peer);
      const deadline = now + (now - begunAt) + value.length / SLOW_RATE;
      if (value.holders.size >= targets.size) upload.deadline = Math.min(upload.deadline, deadline);
    }
    this.#continue(upload);
  }

  // ---- On all nodes
  /** Returns the original of a cut message, which is borrowed. Throws `BinaryError` if the connection has to end. */
  receive(peer: number, message: StagingMessage): ByteRange | undefined {
    switch (message.type) {
      case "part":
        return void this.#onPart(peer, message);
      case "received":
        return void this.#onReceived(peer, message.id, message.end);
      case "held":
        return void this.#onHeld(peer, message.id, message.others);
      case "released":
        return void this.#onReleased(peer, message.id);
      case "cut":
        return restoreValues(message, message.cuts.map(({ id }) => this.#whole(id)));
    }
  }
  #whole(id: string): ValueBytes {
    const value = this.#values.get(id);
    if (value?.stored !== undefined && value.end === value.length) return value.stored;
    throw new BinaryError(`it refers to the value ${id}, which this node doesn't have`);
  }
  #onPart(peer: number, { id, length, copies, script, offset, bytes }: StagingMessage & { type: "part" }): void {
    const { send, clock, bytesMax } = this.#parts;
    const part = bytes.bytes.subarray(bytes.start, bytes.end);
    if (length < LARGE_BYTES || length > VALUE_BYTES_MAX || copies > COPIES_MAX) {
      throw new BinaryError(`${copies} copies of a value of ${length} bytes`);
    }
    if (offset === 0 && !this.#values.has(id)) {
      const hasRoom = this.isEmpty || bytesOf(this.#values.values()) + length <= HELD_FACTOR * bytesMax;
      if (!hasRoom) return void send(peer, { type: "released", id });
      this.#add(id, length, peer, copies, true).holders.add(peer);
    }
    const value = this.#values.get(id);
    if (value?.state !== "arriving" || value.source !== peer) return;
    if (offset !== value.end || offset + part.length > value.length) {
      throw new BinaryError(`a part at ${offset} of a value that has ${value.end} of ${value.length} bytes`);
    }
    value.add(part, clock.now());
    this.#expect(value, part, script);
    if (value.end === value.length) value.state = "held";
    send(peer, { type: "received", id, end: value.end });
  }
  /** Lets the local datastore prepare for the part that was just added. */
  #expect({ length, end }: Value, part: Uint8Array, command = ""): void {
    this.#parts.expectWrite(part.length);
    if (command !== "") this.#parts.expectArgument({ command, length, start: end - part.length, end });
  }
  #onHeld(peer: number, id: string, others: readonly number[]): void {
    const value = this.#values.get(id);
    const isWhole = value?.stored !== undefined && value.state === "held";
    for (const holder of [peer, ...others.map(this.#parts.peerOf)]) {
      if (holder === undefined) continue;
      if (isWhole) value.holders.add(holder);
      else if (value?.holders.has(holder) !== true) this.#parts.send(holder, { type: "released", id });
    }
  }
  #onReleased(peer: number, id: string): void {
    const value = this.#values.get(id);
    if (value === undefined) return;
    if (value === this.#upload?.value) return this.#leaveOut(peer);
    if (!value.holders.has(peer)) return;
    this.#release(value);
    this.#forget(value, peer);
    this.#beginNext();
  }
  /** To be called when a connection to or from the peer was replaced: it may have restarted, or missed messages. */
  opened(peer: number): void {
    for (const value of this.#values.values()) {
      if (value.state === "arriving" && value.source === peer) this.#free(value);
      else if (value.state !== "arriving") this.#forget(value, peer);
      const isWhole = value.state === "held" && value.stored !== undefined;
      if (isWhole) this.#parts.send(peer, { type: "held", id: value.id, others: [] });
    }
    this.#leaveOut(peer);
  }
  /** Continues the upload without the peer. */
  #leaveOut(peer: number): void {
    const upload = this.#upload;
    if (upload === undefined || !(upload.targets.delete(peer) || upload.value.holders.delete(peer))) return;
    this.#parts.send(peer, { type: "released", id: upload.value.id });
    this.#continue(upload);
  }

  #add(id: string, length: number, source: number | undefined, copies: number, isStored: boolean): Value {
    const { clock, bytesMax } = this.#parts;
    const isMapped = this.isEmpty || bytesOf(this.#values.values()) + length <= HELD_FACTOR * bytesMax / 2;
    const stored = isStored ? new ValueBytes(id, length) : undefined;
    const value = new Value(id, length, source, stored, new Reservation(length, isMapped ? copies : 0), clock.now());
    this.#values.set(id, value);
    this.#cancelCheck ??= clock.after(CHECK_MS, this.#check);
    return value;
  }
  #release(value: Value): void {
    if (value.state === "released") return;
    value.state = "released";
    for (const peer of value.holders) {
      if (!this.#parts.send(peer, { type: "released", id: value.id })) value.holders.delete(peer);
    }
    if (value.holders.size === 0) this.#free(value);
  }
  #forget(value: Value, peer: number): void {
    value.holders.delete(peer);
    if (value.state === "released" && value.holders.size === 0) this.#free(value);
  }
  #free(value: Value): void {
    value.state = "released";
    if (!this.#values.delete(value.id)) return;
    value.reservation.release();
    value.movedAt = this.#parts.clock.now();
    this.#lastFreed = value;
    if (value.stored !== undefined) recycleLarge(value.stored.memory);
  }
  readonly #check = (): void => {
    const { clock, primaryTimeout, isDown } = this.#parts;
    const now = clock.now();
    const isIdle = ({ movedAt }: Value) => now - movedAt > IDLE_TIMEOUTS * primaryTimeout;
    const upload = this.#upload;
    for (const peer of [...upload?.targets.keys() ?? []]) {
      if (now > upload!.deadline || isIdle(upload!.value) || isDown(peer)) this.#leaveOut(peer);
    }
    for (const value of this.#values.values()) {
      if (value === this.#upload?.value || !isIdle(value)) continue;
      // The others get as long again to confirm it.
      if (value.state === "released") this.#free(value);
      else this.#release(value);
      value.movedAt = now;
    }
    this.#beginNext();
    if (now - (this.#lastFreed?.movedAt ?? now) > KEEP_MS) this.#lastFreed = undefined;
    this.#cancelCheck = this.isEmpty && this.#lastFreed === undefined ? undefined : clock.after(CHECK_MS, this.#check);
  };
}

function bytesOf(values: Iterable<Value>): number {
  let bytes = 0;
  for (const { length } of values) bytes += length;
  return bytes;
}
