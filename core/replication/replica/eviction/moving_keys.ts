/**
 * A primary's part in giving a new home the keys that it has evicted (node/homes/missing_keys.ts). The others list
 * their moving keys, and the new home asks for the values of those that it lacks. A datacenter from which keys are barred
 * lists them in the same way, and deletes them (node/homes/purge.ts).
 */
import type { Storage } from "../../../contracts/residency.ts";
import { asEvicted, type ClientCommand, CommandKind, emptyCommand, type KeyName } from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import { keyName } from "../../../effects/log_codec.ts";
import { BinaryReader, type Codec, flag, integer, latin1, list, optional, struct } from "../../../lib/binary_codec.ts";
import { ByteWriter } from "../../../lib/bytes.ts";
import { isClientKey, nameOf } from "../../log/entry_log.ts";
import { Applying } from "../base/datastore_link.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { EvictedKeys, LackingReplica } from "./evicted_keys.ts";

/** A page ends with this many keys, or after this long. It is scanned in steps, between which clients have their turn. */
const PAGE_KEYS = 4096;
const PAGE_MS = 200;
const STEP_KEYS = 1024;

export const movingKinds: ReadonlySet<CommandKind> = new Set(
  [CommandKind.ListMoving, CommandKind.FetchMoving, CommandKind.Purge],
);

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
/** Replies with only the cursor. */
export function purgeCommand(cursor: Cursor | undefined): ClientCommand {
  return commandOf(CommandKind.Purge, cursorCodec, cursor, []);
}
export function readMovingKeys(reply: Uint8Array): MovingKeys {
  return replyCodec.read(new BinaryReader(reply));
}

export interface MovingReplica
  extends Pick<SharedReplica, "node" | "log" | "replicaSet" | "datastore" | "isPrimary" | "coordinator"> {
  readonly datacenters: LackingReplica["datacenters"] & {
    readonly evicted: Pick<EvictedKeys, "findExisting">;
    mayChange(isWanted: (name: string) => boolean): boolean;
  };
}

interface Logger {
  logEvictions(effects: EffectList): void;
}

/** Runs one of these commands. `answer` gets the reply, or undefined if the command has to be repeated. */
export function answerMoving(
  replica: MovingReplica,
  primary: Logger,
  { kind, bytes, start, end, awaited }: ClientCommand,
  answer: (reply: Uint8Array | undefined) => void,
): void {
  const input = new BinaryReader(bytes.subarray(start, end));
  const reply = (result: MovingKeys | undefined) => answer(result && encoded(replyCodec, result));
  const fail = () => reply(undefined);
  if (kind === CommandKind.ListMoving) {
    listPage(replica, cursorCodec.read(input), (key) => replica.node.homes?.isMoving(key) === true).then(reply, fail);
  } else if (kind === CommandKind.Purge) {
    listPage(replica, cursorCodec.read(input), (key) => storageHere(replica, key) === "barred")
      .then((page) => replica.node.after(0, () => deletePage(replica, primary, page, reply)), fail);
  } else if (flag.read(input)) fetchMissing(replica, awaited, reply);
  else {
    const names = new Set(awaited.map(({ database, key }) => nameOf(database, key)));
    reply({ keys: replica.datacenters.mayChange((name) => names.has(name)) ? awaited : [], cursor: undefined });
  }
}

function storageHere({ node, replicaSet: { names, datacenter } }: MovingReplica, key: KeyName): Storage {
  const residency = isClientKey(nameOf(key.database, key.key)) ? node.homes?.residency : undefined;
  return residency?.of(key, names![datacenter]!) ?? "stores";
}

/** Like evictions, the deletions stay in this datacenter. */
function deletePage(
  replica: MovingReplica,
  primary: Logger,
  { keys, cursor }: MovingKeys,
  reply: (result: MovingKeys | undefined) => void,
): void {
  const { node, datastore, coordinator } = replica;
  datastore.whenAnswered(() => {
    if (!replica.isPrimary || coordinator.isFrozen || node.isChangingRing) return reply(undefined);
    const barred = keys.filter((key) => storageHere(replica, key) === "barred");
    const deletions = EffectList.of(barred.map((key) => asEvicted(node.keys.deletionOf!(key))));
    const applied = (isRefused: boolean) => {
      if (!isRefused) primary.logEvictions(deletions);
      reply(isRefused ? undefined : { keys: [], cursor });
    };
    if (barred.length === 0) applied(false);
    else datastore.apply(deletions, new Applying(applied));
  }, () => reply(undefined));
}

async function listPage(
  { node, log, replicaSet }: MovingReplica,
  cursor: Cursor | undefined,
  isListed: (key: KeyName) => boolean,
): Promise<MovingKeys> {
  const [{ epoch }, deadline] = [log.epoch, node.clock.now() + PAGE_MS];
  const keys: KeyName[] = [];
  let text = cursor?.epoch === epoch ? cursor.text : undefined;
  for (;;) {
    const page = await node.keys.scan(replicaSet.id, text, STEP_KEYS);
    for (const key of page.keys) if (isListed(key)) keys.push(key);
    text = page.cursor;
    await new Promise<void>((resolve) => node.after(0, resolve));
    if (text === undefined) return { keys, cursor: undefined };
    if (keys.length >= PAGE_KEYS || node.clock.now() >= deadline) return { keys, cursor: { epoch, text } };
  }
}

function fetchMissing(
  replica: MovingReplica,
  listed: readonly KeyName[],
  reply: (result: MovingKeys | undefined) => void,
): void {
  const { node: { homes }, datacenters: { evicted, conflicts } } = replica;
  const needs = (key: KeyName) => homes!.willBeHomeOf(key) || storageHere(replica, key) === "fetches";
  const own = listed.filter((key) => homes?.isMoving(key) && needs(key));
  evicted.findExisting(own, false, (existing) => {
    const keys = existing && own.filter(({ database, key }) => !existing.has(nameOf(database, key)));
    const areAsked = keys?.every(({ database, key }) => conflicts.fetch(nameOf(database, key), "missing"));
    reply(areAsked ? { keys: keys!, cursor: undefined } : undefined);
  });
}
