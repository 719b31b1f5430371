/**
 * The keyspace notifications of Redis 8.8 that name the fields of a hash. For `HSET k a 1 bb 2`:
 *
 *     class   channel                            message
 *     S       __subkeyspace@0__:k                hset|1:a,2:bb
 *     T       __subkeyevent@0__:hset             1:k|1:a,2:bb
 *     I       __subkeyspaceitem@0__:k LF a       hset               and one for bb
 *     V       __subkeyspaceevent@0__:hset|k      1:a,2:bb
 */
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";

const settingFields: ReadonlySet<string> = new Set(["hset", "hincrby", "hincrbyfloat"]);

/** The fields of an event whose command changes all that it names. Other commands call `Call.noteField`. */
export function fieldsOf(request: Request, event: string): Uint8Array[] | undefined {
  if (!settingFields.has(event)) return undefined;
  return Array.from({ length: (request.argCount - 2) / 2 }, (_, i) => request.arg(2 + 2 * i));
}

export function fieldMessages(
  classes: string,
  event: string,
  database: number,
  keyBytes: Uint8Array,
  fieldBytes: readonly Uint8Array[],
): (readonly [channel: Uint8Array, message: Uint8Array])[] {
  const [key, fields] = [decodeLatin1(keyBytes), fieldBytes.map((field) => decodeLatin1(field))];
  const list = fields.map((field) => `${field.length}:${field}`).join();
  const messages: (readonly [Uint8Array, Uint8Array])[] = [];
  const add = (kind: string, name: string, message: string) =>
    messages.push([encodeLatin1(`__subkey${kind}@${database}__:${name}`), encodeLatin1(message)]);
  if (classes.includes("S")) add("space", key, `${event}|${list}`);
  if (classes.includes("T")) add("event", event, `${key.length}:${key}|${list}`);
  // A line break in the key would make the channel ambiguous.
  if (classes.includes("I") && !key.includes("\n")) {
    for (const field of fields) add("spaceitem", `${key}\n${field}`, event);
  }
  if (classes.includes("V")) add("spaceevent", `${event}|${key}`, list);
  return messages;
}

/** Returns the key that such a message is about; undefined for other messages. */
export function readFieldEvent(message: Request): { readonly database: number; readonly key: Uint8Array } | undefined {
  const [, kind, database, name] = CHANNEL.exec(decodeLatin1(message.arg(1))) ?? [];
  if (name === undefined) return undefined;
  let key = name;
  if (kind === "spaceitem") key = name.split("\n", 1)[0]!;
  else if (kind === "spaceevent") key = name.slice(name.indexOf("|") + 1);
  else if (kind === "event") {
    const text = decodeLatin1(message.arg(2));
    const start = text.indexOf(":") + 1;
    key = text.slice(start, start + parseInt(text));
  }
  return { database: Number(database), key: encodeLatin1(key) };
}
const CHANNEL = /^__subkey(space|event|spaceitem|spaceevent)@(\d+)__:([^]*)$/;
