/** Turns the effects of the replication logs into commands for a reader that has all keys. */
import { Mark } from "../../../core/backup/frames.ts";
import { type ChangeSink, FeedGap } from "../../../core/contracts/change_feed.ts";
import type { EffectList } from "../../../core/effects/effect_list.ts";
import { ByteWriter, CR, equalsIgnoreCase, LF } from "../../../core/lib/bytes.ts";
import type { Word } from "../commands/parsed_commands.ts";
import { convertPayload, losslessPayload, portablePayload } from "../rdb/conversion.ts";
import { VALKEY_VERSION } from "../rdb/payload.ts";
import { commandOf, encodeCommands } from "../wire/build_request.ts";
import type { DatastoreVersion } from "../wire/datastore_version.ts";
import { describeFlush, wordsOfEffect } from "./feed_codec.ts";

export type ReaderKind = "redis" | "valkey" | "archive";

/** The commands that aren't simply copied. */
const treatments = {
  publish: "drop",
  spublish: "drop",
  script: "drop",
  touch: "drop",
  // Redis before 8.6 has no idempotent producers.
  xidmprecord: "archive",
  xcfgset: "archive",
  // See library_watch.ts.
  function: "drop",
  restore: "restore",
  del: "count",
} as const;
const treatmentsByLength = Map.groupBy(Object.entries(treatments), ([name]) => name.length);
const MULTI = commandOf("MULTI");
const EXEC = commandOf("EXEC");

export const UNSUPPORTED_TYPE = "Valkey doesn't support the type of a value";

/** The payload of RESTORE in the oldest form that a replica can read; undefined if there is none. */
export function payloadForReplica(payload: Uint8Array, isForValkey: boolean): Uint8Array | undefined {
  const portable = portablePayload(payload);
  return isForValkey ? convertPayload(portable, VALKEY_VERSION) : portable;
}

export class ChangeWriter implements ChangeSink {
  readonly #reader: ReaderKind;
  readonly #out = new ByteWriter();
  readonly #server: (() => DatastoreVersion) | undefined;
  #database = -1;
  #time: number | undefined;
  /** The offset of the commands since the last `commit`, and their number. */
  #start = 0;
  #count = 0;
  #deletions = 0;
  #flush: string | undefined;

  /** With `server`, the changes get a `Mark` of each kind. */
  constructor(reader: ReaderKind, server?: () => DatastoreVersion) {
    this.#server = server;
    this.#reader = reader;
  }

  get byteCount(): number {
    return this.#out.length;
  }
  add(effects: EffectList, isOfClient: boolean, time: number): void {
    const treatment = treatmentOf(effects);
    const [out, isArchive] = [this.#out, this.#reader === "archive"];
    if (treatment === "drop" || (treatment === "archive" && !isArchive)) return;
    if (effects.database !== this.#database) out.copy(commandOf("SELECT", String(this.#database = effects.database)));
    if (this.#server !== undefined && time !== this.#time) this.#mark(this.#server(), time);
    if (treatment === "count" && isOfClient) this.#deletions++;
    if (!effects.hasKeys) this.#flush ??= describeFlush(effects);
    if (treatment === "restore" && !isArchive) return this.#writeRestore(wordsOfEffect(effects));
    out.copy(effects.bytes, effects.start, effects.end);
    this.#count++;
  }
  commit(): void {
    const out = this.#out;
    if (this.#count > 1 && this.#reader !== "archive") {
      out.copy(MULTI);
      out.bytes.copyWithin(this.#start + MULTI.length, this.#start, out.length - MULTI.length);
      out.bytes.set(MULTI, this.#start);
      out.copy(EXEC);
    }
    this.#start = out.length;
    this.#count = 0;
  }
  /** Returns all that was added, and starts over. `commands` is valid until the next `add`. */
  take(): { readonly commands: Uint8Array; readonly deletions: number; readonly flush: string | undefined } {
    const out = this.#out;
    const taken = { commands: out.bytes.subarray(0, out.length), deletions: this.#deletions, flush: this.#flush };
    out.reset();
    [this.#database, this.#time, this.#start, this.#deletions, this.#flush] = [-1, undefined, 0, 0, undefined];
    return taken;
  }

  #mark({ server, version }: DatastoreVersion, time: number): void {
    if (this.#time === undefined) this.#out.copy(commandOf("PUBLISH", Mark.Server, `${server} ${version}`));
    this.#out.copy(commandOf("PUBLISH", Mark.Time, String(this.#time = time)));
  }
  #writeRestore(words: Uint8Array[]): void {
    const payload = this.#reader === "archive"
      ? losslessPayload(words[3]!)
      : payloadForReplica(words[3]!, this.#reader === "valkey");
    if (payload === undefined) throw new FeedGap(UNSUPPORTED_TYPE);
    this.write([words.with(3, payload)]);
  }
  write(commands: readonly (readonly Word[])[]): void {
    this.#out.copy(encodeCommands(commands));
    this.#count += commands.length;
  }
}

function treatmentOf({ bytes, start }: EffectList): typeof treatments[keyof typeof treatments] | undefined {
  while (bytes[start++] !== LF);
  while (bytes[start++] !== LF);
  let end = start;
  while (bytes[end] !== CR) end++;
  for (const row of treatmentsByLength.get(end - start) ?? []) {
    if (equalsIgnoreCase(bytes, start, end, row[0])) return row[1];
  }
}
