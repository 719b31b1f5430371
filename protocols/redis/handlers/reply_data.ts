/** Nested replies as data, for commands that describe something. Frequent commands write theirs directly. */
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";

/** Undefined is null, a number is an integer, and an object is a map. A function writes one value itself. */
export type ReplyData =
  | string
  | Uint8Array
  | number
  | bigint
  | undefined
  | (() => void)
  | readonly ReplyData[]
  | { readonly [name: string]: ReplyData };

export function writeData(out: ValueWriter, data: ReplyData): void {
  if (data === undefined) out.nil();
  else if (typeof data === "string") out.bulkText(data);
  else if (typeof data === "function") data();
  else if (typeof data !== "object") out.integer(data);
  else if (data instanceof Uint8Array) out.bulk(data);
  else if (Array.isArray(data)) {
    out.array(data.length);
    for (const element of data) writeData(out, element);
  } else {
    const fields = Object.entries(data);
    out.map(fields.length);
    for (const [name, value] of fields) {
      out.bulkText(name);
      writeData(out, value);
    }
  }
}
