/**
 * The objects of an archive. They are immutable, have random ids, and each segment names its parent. So two agents
 * can only fork the chain, and a listing alone shows what can be restored (catalog.ts).
 *
 *     changes-FROM-TO-ID-PARENT-FLUSHES-DELETIONS.gz   a segment: its parent's tip, frames, and its own tip
 *     keys-START-ID-INDEX.gz                           a part of the snapshot that follows the segment ID
 *     snapshot-START-ID-FROM-PARTS.gz                  that snapshot is complete, and serves the moments since FROM
 *     damaged-TIME-NAME                                at that time, an agent found the object NAME damaged
 *
 * Times are Unix ms. An object is a gzip file of records, the first of which has its name. A record is
 *
 *     CRC-32 of the rest | length of the header | length of the body | header in JSON | body
 */
import { crc32, gunzipSync, gzipSync } from "node:zlib";
import {
  array,
  type InferOutput,
  literal,
  number,
  object,
  optional,
  record,
  safeParse,
  string,
  variant,
} from "valibot";
import { ByteWriter, concatBytes, decode, encode, NO_BYTES } from "../../lib/bytes.ts";
import { messageOf } from "../../system/logger.ts";
import { addressOf } from "../../system/transport.ts";
import { type BackupSource, backupSource, clusterOptions, groupNames } from "../backup_source.ts";
import { TransferError } from "../errors.ts";
import { savedRules } from "../saved_rules.ts";
import { savedSearch } from "../saved_search.ts";
import type { Store } from "../stores/store.ts";

const VERSION = 1;
const HEAD_BYTES = 12;
/** Zeros have no valid checksum, so `readRecords` stops at them. */
export const END_OF_RECORDS: Uint8Array = new Uint8Array(HEAD_BYTES);
/** The parent of the first segment, and of the first one after a gap. */
export const NO_PARENT = "0";

/** All that an agent needs to continue after a segment. */
const tip = object({
  type: literal("tip"),
  id: string(),
  time: number(),
  cursor: string(),
  source: backupSource,
  /** The chain's latest snapshot, and the size of the changes since. Sizes are uncompressed. */
  base: optional(object({ time: number(), bytes: number(), changedBytes: number() })),
});
/** `users` has the lines of ACL LIST in Latin-1, unless the backup agent wasn't allowed to read them. */
const setup = object({
  type: literal("setup"),
  time: number(),
  users: optional(array(string())),
  settings: record(string(), string()),
  options: optional(clusterOptions),
  rules: optional(savedRules),
  groups: optional(groupNames),
  search: optional(savedSearch),
  /** The id of the cluster. */
  cluster: optional(string()),
});
const header = variant("type", [
  object({ type: literal("object"), version: number(), name: string() }),
  tip,
  setup,
  /** As in backup/frames.ts. `keys` is the datacenter's number of keys, as counted shortly before. */
  object({
    type: literal("changes"),
    time: number(),
    cursor: string(),
    deletions: number(),
    flush: optional(string()),
    keys: optional(number()),
  }),
  object({ type: literal("keys") }),
  /** Why this segment has no parent. */
  object({ type: literal("gap"), reason: string() }),
]);
export type Header = InferOutput<typeof header>;
export type Tip = InferOutput<typeof tip>;
export type Setup = Omit<InferOutput<typeof setup>, "type" | "time">;
export type ArchiveRecord = Header & { readonly body: Uint8Array };
export type Changes = Extract<ArchiveRecord, { type: "changes" }>;

export interface Segment {
  readonly name: string;
  readonly from: number;
  readonly to: number;
  readonly id: string;
  readonly parent: string;
  readonly flushes: number;
  readonly deletions: number;
}
export interface StoredSnapshot {
  readonly name: string;
  /** The end and the id of the last segment whose changes it includes. */
  readonly start: number;
  readonly id: string;
  readonly from: number;
  readonly parts: number;
}

/** A note that an object is damaged. A restore ignores it, because the object may have been repaired since. */
export interface Damage {
  readonly name: string;
  readonly foundAt: number;
  readonly object: string;
}

export function segmentName({ from, to, id, parent, flushes, deletions }: Omit<Segment, "name">): string {
  return `changes-${from}-${to}-${id}-${parent}-${flushes}-${deletions}.gz`;
}
export function parseSegment(name: string): Segment | undefined {
  const [, from, to, id, parent, flushes, deletions] = /^changes-(\d+)-(\d+)-(\w+)-(\w+)-(\d+)-(\d+)\.gz$/.exec(name) ??
    [];
  if (id === undefined) return undefined;
  return { name, from: +from!, to: +to!, id, parent: parent!, flushes: +flushes!, deletions: +deletions! };
}
export function snapshotName({ start, id, from, parts }: Omit<StoredSnapshot, "name">): string {
  return `snapshot-${start}-${id}-${from}-${parts}.gz`;
}
export function parseSnapshot(name: string): StoredSnapshot | undefined {
  const [, start, id, from, parts] = /^snapshot-(\d+)-(\w+)-(\d+)-(\d{1,7})\.gz$/.exec(name) ?? [];
  return id === undefined ? undefined : { name, start: +start!, id, from: +from!, parts: +parts! };
}
export function partName({ start, id }: Pick<StoredSnapshot, "start" | "id">, index: number): string {
  return `keys-${start}-${id}-${index}.gz`;
}
export function partsOf(snapshot: Pick<StoredSnapshot, "start" | "id" | "parts">): string[] {
  return Array.from({ length: snapshot.parts }, (_, index) => partName(snapshot, index));
}
export function damageName({ foundAt, object }: Omit<Damage, "name">): string {
  return `damaged-${foundAt}-${object}`;
}
export function parseDamage(name: string): Damage | undefined {
  const [, foundAt, object] = /^damaged-(\d+)-(.+)$/.exec(name) ?? [];
  return object === undefined || timeOf(object) === undefined ? undefined : { name, foundAt: +foundAt!, object };
}
/** The end of a segment, or the start of a snapshot or its part. Undefined for a name that isn't the archive's. */
export function timeOf(name: string): number | undefined {
  const part = /^keys-(\d+)-\w+-\d+\.gz$/.exec(name);
  return part === null ? parseSegment(name)?.to ?? parseSnapshot(name)?.start : Number(part[1]);
}

export function writeRecord(header: Header, out: ByteWriter, body: Uint8Array = NO_BYTES): void {
  const [start, text] = [out.length, encode(JSON.stringify({ ...header, body: undefined }))];
  out.reserve(HEAD_BYTES + text.length + body.length);
  out.length += HEAD_BYTES;
  out.copy(text);
  out.copy(body);
  const head = new DataView(out.bytes.buffer, start);
  head.setUint32(4, text.length);
  head.setUint32(8, body.length);
  head.setUint32(0, crc32(out.bytes.subarray(start + 4, out.length)));
}

/** Returns the records before the first invalid one. They share the memory of `bytes`. */
export function readRecords(bytes: Uint8Array): { records: ArchiveRecord[]; isWhole: boolean } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const records: ArchiveRecord[] = [];
  let start = 0;
  while (start + HEAD_BYTES <= bytes.length) {
    const middle = start + HEAD_BYTES + view.getUint32(start + 4);
    const end = middle + view.getUint32(start + 8);
    if (end > bytes.length || crc32(bytes.subarray(start + 4, end)) !== view.getUint32(start)) break;
    const { success, output } = safeParse(header, JSON.parse(decode(bytes, start + HEAD_BYTES, middle)));
    if (!success) break;
    records.push({ ...output, body: bytes.subarray(middle, end) });
    start = end;
  }
  return { records, isWhole: start === bytes.length };
}

export function pack(name: string, records: Uint8Array): Uint8Array {
  const first = new ByteWriter();
  writeRecord({ type: "object", version: VERSION, name }, first);
  return gzipSync(concatBytes(first.take(), records), { level: 1, chunkSize: 2 ** 18 });
}

/** The records that an agent needs of a stored object, packed as an object of the same name. They have no user data. */
export function summarize(name: string, records: readonly ArchiveRecord[]): Uint8Array {
  const out = new ByteWriter();
  for (const record of [records.find(({ type }) => type === "gap"), records.findLast(({ type }) => type === "tip")]) {
    if (record !== undefined) writeRecord(record, out);
  }
  // The copy doesn't retain zlib's large buffer.
  return Uint8Array.from(pack(name, out.take()));
}

/** An object is missing or damaged. */
export class BadObject extends TransferError {
  constructor(readonly object: string, problem: string) {
    super(`${object} is ${problem}`);
  }
}

/** Returns the records of an object. Throws `BadObject`. */
export function unpack(name: string, bytes: Uint8Array | undefined): ArchiveRecord[] {
  if (bytes === undefined) throw new BadObject(name, "missing");
  let plain: Uint8Array;
  try {
    plain = gunzipSync(bytes, { chunkSize: 2 ** 18 });
  } catch (error) {
    throw new BadObject(name, `damaged: ${messageOf(error)}`);
  }
  // Unlike that of a Uint8Array, the `slice` of a Buffer doesn't copy.
  const { records: [first, ...records], isWhole } = readRecords(
    new Uint8Array(plain.buffer, plain.byteOffset, plain.length),
  );
  if (first?.type === "object" && first.version > VERSION) {
    throw new TransferError(`${name} has the format ${first.version}, which needs a later release`);
  }
  if (!isWhole || first?.type !== "object") throw new BadObject(name, "damaged: a checksum is wrong");
  if (first.name !== name) throw new BadObject(name, `damaged: it has the content of ${first.name}`);
  return records;
}

export async function readObject(store: Store, name: string): Promise<ArchiveRecord[]> {
  return unpack(name, await store.get(name));
}
/** For `catch`: ignores a missing or damaged object. */
export function unlessBad(error: unknown): undefined {
  if (!(error instanceof BadObject)) throw error;
}
/** Returns undefined if the segment is missing or damaged. */
export async function readTip(store: Store, name: string): Promise<Tip | undefined> {
  return (await readObject(store, name).catch(unlessBad))?.findLast((record) => record.type === "tip");
}

/** A cluster can gain an id, but never loses it. Until it has one, its addresses identify it. */
export function isSameSource(earlier: BackupSource, later: BackupSource): boolean {
  if (earlier.datacenter !== later.datacenter) return false;
  if (earlier.cluster !== undefined) return earlier.cluster === later.cluster;
  return earlier.nodes.some((node) => later.nodes.map(addressOf).includes(addressOf(node)));
}

export class OtherSource extends TransferError {
  constructor(archived: BackupSource, other: BackupSource) {
    const describe = ({ datacenter, cluster, nodes }: BackupSource) =>
      `${datacenter} of the cluster ${cluster ?? `at ${addressOf(nodes[0]!)}`}`;
    super(`the archive belongs to ${describe(archived)}, not to ${describe(other)}; use another folder or prefix`);
  }
}
