/** The partial copy of a stream: what is left of the owner's entries, followed by the new ones, which are aside. */
import { encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../../core/pipeline/reply.ts";
import {
  formatId,
  keyOfId,
  LAST_ID,
  parseId,
  type StreamId,
} from "../../../../core/storage/embedded/data_types/stream_id.ts";
import { dataOf, joined, replyOf } from "../../commands/parsed_commands.ts";
import { readFirst, readLast } from "../../handlers/stream_arguments.ts";
import { elementsOf, integerOf, ReplyCursor } from "../../wire/reply_cursor.ts";
import type { LargeValue } from "../fetched_keys.ts";
import { type CopyAccess, PartialCopy } from "./copy.ts";

interface Entry {
  readonly id: StreamId;
  readonly bytes: Uint8Array;
}

export class StreamCopy extends PartialCopy {
  /** The owner's entries below this ID are gone, and so are the next `#trimmed`, which are read only when needed. */
  #firstId = 0n;
  #trimmed = 0;
  readonly #deleted = new Set<string>();
  /** IDs, each with its group. */
  readonly #acknowledged = new Set<string>();

  constructor(key: string, value: LargeValue, access: CopyAccess) {
    super(key, value, access);
    access.aside(["xadd", key, "maxlen", 0, value.lastId, "", ""]);
  }

  get size(): number {
    return this.hidden + this.countAside("xlen", this.key);
  }

  run(words: string[], replyFormat: number): Reply | undefined {
    const [name] = words as [string];
    if (name === "xadd" || name === "xtrim") return this.#addOrTrim(words);
    if (name === "xack") return this.#acknowledge(words[2]!, words.slice(3));
    if (!/^x((rev)?range|del)$/.test(name)) return undefined;
    const reply = this.access.aside(words, replyFormat);
    if (reply.kind === ReplyKind.Error) return reply;
    if (name === "xdel") return dataOf(integerOf(reply) + this.#delete(words.slice(2)));
    const count = Math.min(words.length > 4 ? Number(words.at(-1)) : Infinity, this.size);
    if (count <= 0) return reply;
    const isReverse = name === "xrevrange";
    const [first, last] = (isReverse ? [words[3]!, words[2]!] : words.slice(2, 4)).map(encodeLatin1);
    const [old, added] = [this.#range(readFirst(first!), readLast(last!), count, isReverse), entriesOf(reply)];
    return replyOf(
      joined((isReverse ? added.concat(old) : old.concat(added)).slice(0, count).map(({ bytes }) => bytes)),
    );
  }

  #addOrTrim(words: string[]): Reply | undefined {
    const option = /^(?:maxlen|minid)$/.exec(words[2]!.toLowerCase())?.[0];
    // What "~" leaves depends on the layout of the value, so the owner trims exactly.
    if (option !== undefined && words.length > 4 && /^[~=]$/.test(words[3]!)) words.splice(3, 1);
    const idArg = option === undefined ? 2 : 4;
    if (!/^[\d*]/.test(words[idArg] ?? "*")) return undefined;
    const { size } = this;
    const reply = this.access.aside(words);
    if (reply.kind === ReplyKind.Error) return reply;
    const excess = option === "minid"
      ? this.#range(0n, parseId(words[3]!, 0n)! - 1n, this.hidden).length
      : option === "maxlen"
      ? Math.max(0, this.size - Number(words[3]))
      : 0;
    this.hidden -= excess;
    this.#trimmed += excess;
    if (words[0] === "xtrim") return dataOf(size - this.size);
    words[idArg] = new ReplyCursor().begin(reply).latin1;
    return reply;
  }
  #delete(texts: readonly string[]): number {
    const ids = [...new Map(texts.map((text) => parseId(text, 0n)!).map((id) => [keyOfId(id), id])).values()];
    const found = together(ids, (id) => this.#range(id, id, 1)).flat();
    for (const { id } of found) this.#deleted.add(keyOfId(id));
    this.hidden -= found.length;
    return found.length;
  }
  #acknowledge(group: string, texts: readonly string[]): Reply | undefined {
    const ids = texts.map((text) => parseId(text, 0n));
    if (ids.includes(undefined)) return undefined;
    const { size } = this.#acknowledged;
    together(ids.map((id) => formatId(id!)), (id) => {
      const pending = this.access.atOwner(["xpending", this.key, group, id, id, 1]);
      if (new ReplyCursor().begin(pending).count > 0) this.#acknowledged.add(`${id} ${group}`);
    });
    return dataOf(this.#acknowledged.size - size);
  }

  /** Up to `count` of the owner's entries that are left. */
  #range(first: StreamId, last: StreamId, count: number, isReverse = false): Entry[] {
    if (this.hidden === 0) return [];
    if (this.#trimmed > 0) this.#firstId = this.#read(0n, LAST_ID, this.#trimmed, false).at(-1)!.id + 1n;
    this.#trimmed = 0;
    return this.#read(first, last, count, isReverse);
  }
  #read(from: StreamId, last: StreamId, count: number, isReverse: boolean): Entry[] {
    const first = from > this.#firstId ? from : this.#firstId;
    if (first > last) return [];
    const bounds = (isReverse ? [last, first] : [first, last]).map(formatId);
    const limit = first === last ? 1 : count + this.#deleted.size;
    const reply = this.access.atOwner([isReverse ? "xrevrange" : "xrange", this.key, ...bounds, "count", limit]);
    return entriesOf(reply).filter(({ id }) => !this.#deleted.has(keyOfId(id))).slice(0, count);
  }
}

function entriesOf(reply: Reply): Entry[] {
  const offsets = elementsOf(reply);
  return offsets.slice(1).map((end, i) => {
    const bytes = reply.bytes.subarray(offsets[i], end);
    return { id: parseId(new ReplyCursor().beginAt(bytes, 0).next().latin1, 0n)!, bytes };
  });
}

/** Like `map`, but throws only at the end, so that one round trip has the reads of all items. */
function together<T, R>(items: readonly T[], read: (item: T) => R): R[] {
  const [results, errors]: [R[], unknown[]] = [[], []];
  for (const item of items) {
    try {
      results.push(read(item));
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
  return results;
}
