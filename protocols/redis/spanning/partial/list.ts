/**
 * The partial copy of a list is a sequence of new elements, and of runs of the owner's indexes:
 *
 *     LPOP, LSET 4 x, RPUSH y     [1, 5) x [6, 100000) y
 */
import { encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../../core/pipeline/reply.ts";
import { dataOf, replyOf } from "../../commands/parsed_commands.ts";
import type { ReplyData } from "../../handlers/reply_data.ts";
import { ReplyCursor } from "../../wire/reply_cursor.ts";
import { textsOf } from "../fetched_keys.ts";
import { PartialCopy, rounded, spanOf } from "./copy.ts";

type Piece = string | { readonly from: number; readonly to: number };

const OK = replyOf("+OK\r\n");
const lengthOf = (piece: Piece) => typeof piece === "string" ? 1 : piece.to - piece.from;

export class ListCopy extends PartialCopy {
  readonly #pieces: Piece[] = [{ from: 0, to: this.hidden }];
  #size = this.hidden;
  /** The elements that were read, by their index at the owner. */
  readonly #read = new Map<number, Uint8Array>();

  get size(): number {
    return this.#size;
  }

  run(words: string[], replyFormat: number): Reply | undefined {
    const [name, , first, second, third] = words as [string, string, string, string, string];
    const { size } = this;
    const reply = (data: ReplyData) => dataOf(data, replyFormat);
    if (/^[lr]pushx?$/.test(name)) {
      for (const element of words.slice(2)) this.#splice(name[0] === "l" ? 0 : this.#size, 0, element);
      return reply(this.#size);
    }
    if (!/^(rpop|l(m?pop|index|range|set|trim|rem|insert|pos))$/.test(name)) return undefined;
    // The engine checks the arguments on a list of its own.
    this.access.aside(["rpush", this.key, ""]);
    const checked = this.access.aside(name === "lset" ? ["lindex", this.key, first] : words);
    this.access.aside(["del", this.key]);
    if (checked.kind === ReplyKind.Error) return checked;
    switch (name) {
      case "lmpop":
        return reply([encodeLatin1(this.key), this.#pop(/^left$/i.test(second), Number(words[5] ?? 1))]);
      case "lpop":
      case "rpop": {
        const elements = this.#pop(name === "lpop", Number(words[2] ?? 1));
        return reply(words.length > 2 ? elements : elements[0]);
      }
      case "lindex":
        return reply(this.#slice(...spanOf(first, first, size))[0]);
      case "lrange":
        return reply(this.#slice(...spanOf(first, second, size)));
      case "lset": {
        const [index, count] = spanOf(first, first, size);
        if (count === 0) return replyOf("-ERR index out of range\r\n");
        this.#splice(index, 1, second);
        return OK;
      }
      case "ltrim": {
        const [index, count] = spanOf(first, second, size);
        this.#splice(index + count, size - index - count);
        this.#splice(0, index);
        return OK;
      }
      case "lrem": {
        const found = this.#find(second, Number(first) >= 0, Math.abs(Number(first)) || size);
        for (const index of found.sort((a, b) => b - a)) this.#splice(index, 1);
        return reply(found.length);
      }
      case "linsert": {
        const [index] = this.#find(second, true, 1);
        if (index !== undefined) this.#splice(/^before$/i.test(first) ? index : index + 1, 0, third);
        return reply(index === undefined ? -1 : this.#size);
      }
      default:
        return reply(this.#positions(words));
    }
  }

  #pop(isLeft: boolean, wanted: number): Uint8Array[] {
    const count = Math.min(wanted, this.#size);
    const index = isLeft ? 0 : this.#size - count;
    const elements = this.#slice(index, count);
    this.#splice(index, count);
    return isLeft ? elements : elements.reverse();
  }
  #positions(words: readonly string[]): ReplyData {
    const [rank = 1, count, within] = ["rank", "count", "maxlen"].map((option) => {
      const arg = words.findLastIndex((word, i) => i > 2 && word.toLowerCase() === option);
      return arg < 0 ? undefined : Number(words[arg + 1]);
    });
    const skipped = Math.abs(rank) - 1;
    const found = this.#find(words[2]!, rank > 0, skipped + ((count ?? 1) || this.#size)).slice(skipped)
      .filter((index) => !within || (rank > 0 ? index : this.#size - 1 - index) < within);
    return count === undefined ? found[0] : found;
  }

  /** Makes a piece begin at `index`, and returns its position among the pieces. The search starts at the nearer end. */
  #cut(index: number): number {
    const pieces = this.#pieces;
    let [position, start] = 2 * index < this.#size ? [0, 0] : [pieces.length, this.#size];
    while (start < index) start += lengthOf(pieces[position++]!);
    while (start > index) start -= lengthOf(pieces[--position]!);
    if (start === index) return position;
    const { from, to } = pieces[position] as Exclude<Piece, string>;
    pieces.splice(position, 1, { from, to: from + index - start }, { from: from + index - start, to });
    return position + 1;
  }
  #splice(index: number, count: number, ...added: string[]): void {
    const first = this.#cut(index);
    for (const piece of this.#pieces.splice(first, this.#cut(index + count) - first, ...added)) {
      if (typeof piece !== "string") this.hidden -= lengthOf(piece);
    }
    this.#size += added.length - count;
  }
  #slice(index: number, count: number): Uint8Array[] {
    return this.#pieces.slice(this.#cut(index), this.#cut(index + count))
      .flatMap((piece) => typeof piece === "string" ? [encodeLatin1(piece)] : this.#elementsOf(piece));
  }
  /** A read that continues another one also takes as many elements again as are known, in the same direction. */
  #elementsOf({ from, to }: Exclude<Piece, string>): Uint8Array[] {
    const read = this.#read;
    const indexes = Array.from({ length: to - from }, (_, i) => from + i);
    if (!indexes.every((index) => read.has(index))) {
      const first = Math.max(0, from - (read.has(to) ? read.size : 3));
      const last = to - 1 + (read.has(from - 1) ? read.size : 3);
      const cursor = new ReplyCursor().begin(this.access.atOwner(["lrange", this.key, first, last]));
      for (let i = 0, { count } = cursor; i < count; i++) read.set(first + i, cursor.next().value);
    }
    return indexes.map((index) => read.get(index)!);
  }
  /** The indexes of the first `limit` elements from one end that equal `element`. */
  #find(element: string, isLeft: boolean, limit: number): number[] {
    // Each element that the run has removed may be among the owner's matches.
    const count = rounded(Math.min(limit, this.#size) + this.value.size - this.hidden);
    const reply = this.access.atOwner(["lpos", this.key, element, "rank", isLeft ? 1 : -1, "count", count]);
    const matches = textsOf(new ReplyCursor().begin(reply)).map(Number).sort((a, b) => b - a);
    const found: number[] = [];
    let start = 0;
    for (const piece of this.#pieces) {
      if (piece === element) found.push(start);
      while (typeof piece !== "string" && (matches.at(-1) ?? Infinity) < piece.to) {
        const offset = matches.pop()! - piece.from;
        if (offset >= 0) found.push(start + offset);
      }
      start += lengthOf(piece);
    }
    return (isLeft ? found : found.reverse()).slice(0, limit);
  }
}
