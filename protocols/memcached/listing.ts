/**
 * The commands with which `dynomite backup` reads the items of embedded engines. Keys are in base64:
 *
 *     dynomite.keys CURSOR   VA, and as its value the next cursor and some keys; the cursor 0 begins and ends a scan
 *     dynomite.items CURSOR  the same with KEY:BYTES:EXPIRY:CAS:FLAGS, for dumps.ts
 *     dynomite.item KEY      VA BYTES FLAGS EXPIRY BINARY, and the value; EN if the item is missing or invalidated
 *
 * EXPIRY is Unix time in ms, or 0. Unlike `mg`, none counts as a use of an item, or takes the right to recache it.
 */
import { CURSOR_STEP } from "../../core/frontend/cursors.ts";
import type { ScanCodec } from "../../core/frontend/protocol.ts";
import { type ByteWriter, decodeLatin1, encodeLatin1, LF } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { ItemMark } from "../../core/storage/embedded/data_types/items.ts";
import type { Engine } from "../../core/storage/embedded/engine.ts";
import { itemsCommand } from "./commands.ts";

const PAGE_KEYS = 1000;

export const scanCodec: ScanCodec = {
  readCursor: (request) => BigInt(decodeLatin1(request.arg(1))),
  writeCursor({ command: { name } }, cursor, target, out) {
    out.ascii(`${name} ${cursor}\r\n`);
    target.start = 0;
    target.end = out.length;
    target.argCount = 2;
    target.setArg(0, 0, name.length);
    target.setArg(1, name.length + 1, out.length - 2);
  },
  writeReply({ bytes, start, end }, replace, out) {
    const text = decodeLatin1(bytes, bytes.indexOf(LF, start) + 1, end - 2);
    writeWords(text.replace(/^\d+/, (cursor) => `${replace(BigInt(cursor))}`), out);
  },
};

/** Answers `dynomite.keys` and `dynomite.items`. */
export function listKeys(request: Request, engine: Engine, out: ByteWriter): void {
  const { items } = engine;
  items.flushIfDue();
  const keys: string[] = [];
  const visit = (key: Uint8Array) => void keys.push(decodeLatin1(key));
  const next = engine.dataset(0).listing.scan(Number(decodeLatin1(request.arg(1))), PAGE_KEYS, visit, CURSOR_STEP);
  const describe = (key: string) =>
    items.load(encodeLatin1(key)) === 0
      ? []
      : [[btoa(key), items.value.length, items.expiresAt, items.cas, items.flags].join(":")];
  writeWords([next, ...request.command === itemsCommand ? keys.flatMap(describe) : keys.map(btoa)].join(" "), out);
}

export type ListedItem = ReturnType<typeof parseListedItem>;
export function parseListedItem(word: string) {
  const [key, bytes, expiresAt, cas, flags] = word.split(":");
  return { key: atob(key!), bytes: Number(bytes), expiresAt: Number(expiresAt), cas, flags };
}

/** Answers `dynomite.item`. */
export function readItem(request: Request, { items }: Engine, out: ByteWriter): void {
  items.flushIfDue();
  if (items.load(request.arg(1)) === 0 || (items.marks & ItemMark.Stale) !== 0) return out.ascii("EN\r\n");
  const { value, flags, expiresAt, marks } = items;
  out.ascii(`VA ${value.length} ${flags} ${expiresAt} ${Number((marks & ItemMark.BinaryKey) !== 0)}\r\n`);
  out.copy(value);
  out.ascii("\r\n");
}

function writeWords(text: string, out: ByteWriter): void {
  out.ascii(`VA ${text.length}\r\n${text}\r\n`);
}
