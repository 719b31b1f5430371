/** Deleting entries of streams, and what happens to the references that consumer groups have to them. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { LAST_ID, type StreamId } from "../../../core/storage/embedded/data_types/stream_id.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, readCount } from "./arguments.ts";
import type { Call } from "./call.ts";
import { readIds } from "./stream_arguments.ts";

/**
 * - `keepref`: a deleted entry stays pending.
 * - `delref`: it is no longer pending in any group.
 * - `acked`: it is deleted only if all groups have read and acknowledged it.
 */
export type Policy = "keepref" | "delref" | "acked";

export function isPolicy(word: string): word is Policy {
  return word === "keepref" || word === "delref" || word === "acked";
}

/** The reply for each id. */
const Result = { Missing: -1, Deleted: 1, Referenced: 2 } as const;
type Result = typeof Result[keyof typeof Result];

/** Applies a policy to the entries of one stream. */
export class References {
  /** The policy keeps all entries after this id. */
  readonly lastId: StreamId = LAST_ID;
  readonly #dataset: Dataset;
  readonly #stream: number;
  readonly #policy: Policy;
  readonly #groups: readonly Uint8Array[];

  constructor(dataset: Dataset, stream: number, policy: Policy) {
    this.#dataset = dataset;
    this.#stream = stream;
    this.#policy = policy;
    const groups = policy === "keepref" ? [] : dataset.groups.groups(stream);
    this.#groups = groups.map(({ name }) => name);
    if (policy === "acked") { for (const { lastId } of groups) if (lastId < this.lastId) this.lastId = lastId; }
  }

  /** Prepares the deletion of an entry. Returns false if it has to stay. */
  release(id: StreamId): boolean {
    const { groups } = this.#dataset;
    if (this.#policy === "acked") {
      return id <= this.lastId && this.#groups.every((name) => groups.pending(this.#stream, name, id) === undefined);
    }
    for (const name of this.#groups) groups.deletePending(this.#stream, name, id);
    return true;
  }
}

/** Deletes an entry of the stream that was found last. Returns false if it doesn't exist. */
function deleteEntry({ streams, keyspace }: Dataset, stream: number, id: StreamId): boolean {
  if (!streams.remove(stream, id)) return false;
  const metadata = streams.metadata(stream);
  if (id > metadata.deletedId) streams.setMetadata(stream, { ...metadata, deletedId: id });
  keyspace.setLength(stream, keyspace.count - 1);
  return true;
}

export function xdel(call: Call): void {
  const stream = findKey(call, 1, KeyType.Stream);
  const ids = stream === 0 ? [] : readIds(call, 2, call.argCount - 2);
  call.out.integer(ids.filter((id) => deleteEntry(call.dataset, stream, id)).length);
}

interface Options {
  readonly policy: Policy;
  /** The argument with the first id, and the number of ids. */
  readonly first: number;
  readonly count: number;
}

/** Reads `[KEEPREF | DELREF | ACKED] IDS count id [id ...]`, in any order. */
function readOptions(call: Call, from: number): Options {
  let policy: Policy | undefined;
  let [first, count] = [0, 0];
  for (let i = from; i < call.argCount; i++) {
    const word = call.word(i);
    if (isPolicy(word) && policy === undefined) policy = word;
    else if (word === "ids" && i + 1 < call.argCount) {
      count = readCount(call, i + 1, 1, "ERR Number of IDs must be a positive integer");
      first = i + 2;
      i += 1 + count;
      if (i >= call.argCount) throw new CommandError("ERR The `numids` parameter must match the number of arguments");
    } else throw new CommandError(syntaxError);
  }
  if (first === 0) throw new CommandError("ERR IDS option is required");
  return { policy: policy ?? "keepref", first, count };
}

/** `stream` is 0 if the key or the group is missing. */
function deleteEach(
  call: Call,
  stream: number,
  { policy, first, count }: Options,
  deleteOne: (id: StreamId, references: References) => Result,
): void {
  const { dataset, out } = call;
  const ids = stream === 0 ? undefined : readIds(call, first, count);
  out.array(count);
  if (ids === undefined) {
    for (let i = 0; i < count; i++) out.integer(Result.Missing);
    return;
  }
  const references = new References(dataset, stream, policy);
  const length = dataset.keyspace.count;
  for (const id of ids) out.integer(deleteOne(id, references));
  if (dataset.keyspace.count === length) call.events = [];
}

export function xdelex(call: Call): void {
  const stream = findKey(call, 1, KeyType.Stream);
  deleteEach(call, stream, readOptions(call, 2), (id, references) => {
    if (!references.release(id)) return Result.Referenced;
    return deleteEntry(call.dataset, stream, id) ? Result.Deleted : Result.Missing;
  });
}

export function xackdel(call: Call): void {
  const { groups } = call.dataset;
  const stream = findKey(call, 1, KeyType.Stream);
  const group = call.arg(2);
  const hasGroup = stream !== 0 && groups.group(stream, group) !== undefined;
  deleteEach(call, hasGroup ? stream : 0, readOptions(call, 3), (id, references) => {
    if (!groups.deletePending(stream, group, id)) return Result.Missing;
    if (!references.release(id)) return Result.Referenced;
    deleteEntry(call.dataset, stream, id);
    return Result.Deleted;
  });
}
