/**
 * A primary's part in giving a new home the keys that it has evicted (node/homes/missing_keys.ts). The others list
 * their moving keys, and the new home asks for the values of those that it lacks.
 */
import { type ClientCommand, CommandKind, emptyCommand, type KeyName } from "../../../effects/effect.ts";
import { keyName } from "../../../effects/log_codec.ts";
import { BinaryReader, type Codec, flag, integer, latin1, list, optional, struct } from "../../../lib/binary_codec.ts";
import { ByteWriter } from "../../../lib/bytes.ts";
import { nameOf } from "../../log/entry_log.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { EvictedKeys, LackingReplica } from "./evicted_keys.ts";

/** A page ends with this many keys, or after this long. It is scanned in steps, between which clients have their turn. */
const PAGE_KEYS = 4096;
const PAGE_MS = 200;
const STEP_KEYS = 1024;

/** A scan's cursor is valid only at the primary that has made it. */
export interface Cursor {
  readonly epoch: number;
  readonly text: string;
}
export interface MovingKeys {
  readonly keys: readonly KeyName[];
  /** For `listCommand`; undefined after the last page. */
  readonly cursor: Cursor | undefined;
}
const cursorCodec = optional(struct<Cursor>({ epoch: integer, text: latin1 }));
const replyCodec = struct<MovingKeys>({ keys: list(keyName), cursor: cursorCodec });

function encoded<T>(codec: Codec<T>, value: T): Uint8Array {
  const out = new ByteWriter();
  codec.write(value, out);
  return out.take();
}
function commandOf<T>(kind: CommandKind, codec: Codec<T>, value: T, awaited: readonly KeyName[]): ClientCommand {
  const bytes = encoded(codec, value);
  return { ...emptyCommand(kind), bytes, end: bytes.length, awaited };
}

/** Replies with the next moving keys that the primary has. */
export function listCommand(cursor: Cursor | undefined): ClientCommand {
  return commandOf(CommandKind.ListMoving, cursorCodec, cursor, []);
}
/** Replies with the keys whose values are awaited. If `isFirst`, it asks for those that are missing. */
export function fetchCommand(keys: readonly KeyName[], isFirst: boolean): ClientCommand {
  return commandOf(CommandKind.FetchMoving, flag, isFirst, keys);
}
export function readMovingKeys(reply: Uint8Array): MovingKeys {
  return replyCodec.read(new BinaryReader(reply));
}

export interface MovingReplica extends Pick<SharedReplica, "node" | "log" | "replicaSet"> {
  readonly datacenters: LackingReplica["datacenters"] & {
    readonly evicted: Pick<EvictedKeys, "findExisting">;
    mayChange(isWanted: (name: string) => boolean): boolean;
  };
}

/** Runs either command. `answer` gets the reply, or undefined if the command has to be repeated. */
export function answerMoving(
  replica: MovingReplica,
  { kind, bytes, start, end, awaited }: ClientCommand,
  answer: (reply: Uint8Array | undefined) => void,
): void {
  const input = new BinaryReader(bytes.subarray(start, end));
  const reply = (result: MovingKeys | undefined) => answer(result && encoded(replyCodec, result));
  if (kind === CommandKind.ListMoving) listPage(replica, cursorCodec.read(input)).then(reply, () => reply(undefined));
  else if (flag.read(input)) fetchMissing(replica, awaited, reply);
  else {
    const names = new Set(awaited.map(({ database, key }) => nameOf(database, key)));
    reply({ keys: replica.datacenters.mayChange((name) => names.has(name)) ? awaited : [], cursor: undefined });
  }
}

async function listPage({ node, log, replicaSet }: MovingReplica, cursor: Cursor | undefined): Promise<MovingKeys> {
  const [{ epoch }, deadline] = [log.epoch, node.clock.now() + PAGE_MS];
  const keys: KeyName[] = [];
  let text = cursor?.epoch === epoch ? cursor.text : undefined;
  for (;;) {
    const page = await node.keys.scan(replicaSet.id, text, STEP_KEYS);
    for (const key of page.keys) if (node.homes?.isMoving(key)) keys.push(key);
    text = page.cursor;
    await new Promise<void>((resolve) => node.after(0, resolve));
    if (text === undefined) return { keys, cursor: undefined };
    if (keys.length >= PAGE_KEYS || node.clock.now() >= deadline) return { keys, cursor: { epoch, text } };
  }
}

function fetchMissing(
  { node: { homes }, datacenters: { evicted, conflicts } }: MovingReplica,
  listed: readonly KeyName[],
  reply: (result: MovingKeys | undefined) => void,
): void {
  const own = listed.filter((key) => homes?.isMoving(key) && homes.willBeHomeOf(key));
  evicted.findExisting(own, false, (existing) => {
    const keys = existing && own.filter(({ database, key }) => !existing.has(nameOf(database, key)));
    const areAsked = keys?.every(({ database, key }) => conflicts.fetch(nameOf(database, key), "missing"));
    reply(areAsked ? { keys: keys!, cursor: undefined } : undefined);
  });
}
