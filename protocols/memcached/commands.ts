/**
 * The command table: the text commands of memcached 1.6
 * (https://github.com/memcached/memcached/blob/master/doc/protocol.txt). Fixed replies are rows too: an invalid request
 * gets the row of its error, and this node answers it.
 */
import { Access, type Command, Merge, Routing, Span } from "../../core/pipeline/request.ts";

/** The syntax of a command line. */
export const Syntax = {
  /** Any words; the line isn't validated. */
  Any: 0,
  /** `get <key>*` */
  Retrieval: 1,
  /** `gat <exptime> <key>*` */
  RetrievalTouch: 2,
  /** `set <key> <flags> <exptime> <bytes> [noreply]`, then the data block */
  Storage: 3,
  /** `cas <key> <flags> <exptime> <bytes> <cas unique> [noreply]`, then the data block */
  Cas: 4,
  /** `delete <key> [0] [noreply]` */
  Delete: 5,
  /** `incr <key> <delta> [noreply]` */
  Arithmetic: 6,
  /** `touch <key> <exptime> [noreply]` */
  Touch: 7,
  /** `flush_all [delay] [noreply]` */
  FlushAll: 8,
  /** `verbosity <level> [noreply]` */
  Verbosity: 9,
  /** `mg <key> <flag>*` */
  MetaGet: 10,
  /** `ms <key> <bytes> <flag>*`, then the data block */
  MetaSet: 11,
  /** `md <key> <flag>*` */
  MetaDelete: 12,
  /** `ma <key> <flag>*` */
  MetaArithmetic: 13,
  /** `me <key> [b]` */
  MetaDebug: 14,
  /** `dynomite.keys <cursor>` */
  Cursor: 15,
  /** `dynomite.item <key in base64>` */
  EncodedKey: 16,
} as const;
export type Syntax = typeof Syntax[keyof typeof Syntax];

/** Index of the argument with the expiry time, or of the first flag. */
export const timeArgs: Readonly<Partial<Record<Syntax, number>>> = {
  [Syntax.RetrievalTouch]: 1,
  [Syntax.Touch]: 2,
  [Syntax.Storage]: 3,
  [Syntax.Cas]: 3,
  [Syntax.MetaGet]: 2,
  [Syntax.MetaDelete]: 2,
  [Syntax.MetaArithmetic]: 2,
  [Syntax.MetaSet]: 3,
};

/** `Request.quiet`: the replies that the client doesn't want. */
export const Quiet = {
  Nothing: 0,
  /** `noreply`: all replies, errors included. */
  Everything: 1,
  /** `mg` with flag q: EN. */
  Miss: 2,
  /** `ms` and `md` with flag q: HD. */
  Done: 3,
  /** `ma` with flag q: HD and VA. */
  Result: 4,
} as const;

export interface MemcachedCommand extends Command {
  readonly syntax: Syntax;
  /** The whole reply without CR LF, if it is always the same. */
  readonly fixedReply: string | undefined;
}

const rows: MemcachedCommand[] = [];
const addsData: ReadonlySet<Syntax> = new Set([Syntax.Storage, Syntax.Cas, Syntax.MetaSet, Syntax.MetaArithmetic]);
const overwriting: ReadonlySet<string> = new Set(["set", "ms", "delete", "md"]);

function row(
  name: string,
  syntax: Syntax,
  access: Access,
  routing: Routing,
  more: Partial<MemcachedCommand> = {},
): MemcachedCommand {
  const expiresFrom = access === Access.Write && name !== "append" && name !== "prepend" ? timeArgs[syntax] : undefined;
  const command: MemcachedCommand = {
    id: rows.length,
    name,
    syntax,
    access,
    routing,
    merge: Merge.None,
    unordered: false,
    nondeterministic: false,
    readsAtPrimary: false,
    isPlaceholder: false,
    isBrief: routing === Owner || routing === Split,
    denyOom: addsData.has(syntax),
    overwrites: overwriting.has(name),
    expiresFrom,
    isIntercepted: expiresFrom !== undefined,
    cursorArg: undefined,
    spans: undefined,
    fixedReply: undefined,
    refusal: undefined,
    asksDatastores: false,
    ...more,
  };
  rows.push(command);
  return command;
}

export function actsOnServer(name: string): string {
  return `CLIENT_ERROR ${name} acts on one server; send it to the server directly`;
}
function refusedRow(name: string, error: string): MemcachedCommand {
  return row(name, Syntax.Any, Access.None, Routing.Refused, { fixedReply: error, refusal: error });
}

const { Read, Write, None } = Access;
const { Owner, Split, AllNodes, Local } = Routing;
const byKey = { merge: Merge.KeyOrder } as const;
/** Each replica has its own CAS values and access times, so these replies can't be compared. */
const nondeterministic = { nondeterministic: true, readsAtPrimary: true } as const;
/** The replies to a write are compared without the CAS value (`Protocol.equalUnordered`). */
const mayReturnCas = { unordered: true } as const;

/** The row of `delete`, which also replaces a write that is too large (request_parser.ts). */
export const deleteCommand = row("delete", Syntax.Delete, Write, Owner);

/** The commands of backups (listing.ts). */
const scansKeys = { merge: Merge.Cursor, cursorArg: 1, spans: Span.Keys } as const;
export const keysCommand = row("dynomite.keys", Syntax.Cursor, Read, AllNodes, scansKeys);
export const itemsCommand = row("dynomite.items", Syntax.Cursor, Read, AllNodes, scansKeys);
export const itemCommand = row("dynomite.item", Syntax.EncodedKey, Read, Owner);

const named: readonly MemcachedCommand[] = [
  row("get", Syntax.Retrieval, Read, Split, byKey),
  row("gets", Syntax.Retrieval, Read, Split, { ...byKey, ...nondeterministic }),
  // An old name of get that memcached still supports.
  row("bget", Syntax.Retrieval, Read, Split, byKey),
  // Writes, because they set the expiration time in all replicas.
  row("gat", Syntax.RetrievalTouch, Write, Split, byKey),
  row("gats", Syntax.RetrievalTouch, Write, Split, byKey),
  row("set", Syntax.Storage, Write, Owner),
  row("add", Syntax.Storage, Write, Owner),
  row("replace", Syntax.Storage, Write, Owner),
  row("append", Syntax.Storage, Write, Owner),
  row("prepend", Syntax.Storage, Write, Owner),
  row("cas", Syntax.Cas, Write, Owner),
  deleteCommand,
  row("incr", Syntax.Arithmetic, Write, Owner),
  row("decr", Syntax.Arithmetic, Write, Owner),
  row("touch", Syntax.Touch, Write, Owner),
  row("mg", Syntax.MetaGet, Read, Owner),
  row("ms", Syntax.MetaSet, Write, Owner, mayReturnCas),
  row("md", Syntax.MetaDelete, Write, Owner),
  row("ma", Syntax.MetaArithmetic, Write, Owner, mayReturnCas),
  row("me", Syntax.MetaDebug, Read, Owner, nondeterministic),
  keysCommand,
  itemsCommand,
  itemCommand,
  // A barrier for quiet commands. Replies have the order of the requests, so answering it here is enough.
  row("mn", Syntax.Any, None, Local, { fixedReply: "MN" }),
  row("flush_all", Syntax.FlushAll, Write, AllNodes, { merge: Merge.AllSucceeded }),
  row("verbosity", Syntax.Verbosity, None, AllNodes, { merge: Merge.AllSucceeded }),
  row("version", Syntax.Any, None, Local),
  row("stats", Syntax.Any, None, Local, { asksDatastores: true }),
  row("lru_crawler", Syntax.Any, None, Local, { asksDatastores: true }),
  row("quit", Syntax.Any, None, Local),
  refusedRow("shutdown", "ERROR: shutdown not enabled"),
  ...["slabs", "lru", "watch", "cache_memlimit", "extstore", "refresh_certs"].map((name) =>
    refusedRow(name, actsOnServer(name))
  ),
];

/** `mg` with a flag whose value differs between replicas: the CAS value (c, C), access history (h, l) or TTL (t). */
export const metaGetOfReplica = row("mg", Syntax.MetaGet, Read, Owner, nondeterministic);
/** `mg` with a flag that changes the item (T, N, R) is a write. */
export const metaGetWrite = row("mg", Syntax.MetaGet, Write, Owner, mayReturnCas);
/** A browser was tricked into sending HTTP to this port: the connection is closed without a reply, as in memcached. */
export const httpRequest = row("http", Syntax.Any, None, Local, { isPlaceholder: true });
/**
 * The `decr` of this key with which a node greets a peer that may be C Dynomite. It must not reach the engine: a
 * starting node would take it for an unlogged write, and delete its stored replication logs.
 */
export const PROBED_KEY = "dynomite:alive?";
export const legacyProbe = row("probe", Syntax.Any, None, Local, { isPlaceholder: true });
/** `stats` for the node's own datastore. */
export const datastoreStats = row("stats", Syntax.Any, Read, AllNodes, { isPlaceholder: true });
/** Only peers can send these two (inspection.ts). */
export const inspectCommand = row("dynomite.inspect", Syntax.Any, Read, AllNodes, { isPlaceholder: true });
export const rewriteCommand = row("dynomite.rewrite", Syntax.Any, Write, AllNodes, { isPlaceholder: true });

/** The fixed replies, worded as in memcached 1.6.18. */
const texts = {
  unknown: "ERROR",
  badFormat: "CLIENT_ERROR bad command line format",
  badExptime: "CLIENT_ERROR invalid exptime argument",
  badDelta: "CLIENT_ERROR invalid numeric delta argument",
  badDelete: "CLIENT_ERROR bad command line format.  Usage: delete <key> [noreply]",
  badDataChunk: "CLIENT_ERROR bad data chunk",
  tooLarge: "SERVER_ERROR object too large for cache",
  getFlagsTooLong: "CLIENT_ERROR options flags are too long",
  flagsTooLong: "CLIENT_ERROR options flags too long",
  duplicateFlag: "CLIENT_ERROR duplicate flag",
  invalidFlag: "CLIENT_ERROR invalid flag",
  invalidOrDuplicateFlag: "CLIENT_ERROR invalid or duplicate flag",
  badKeyCode: "CLIENT_ERROR error decoding key",
  badToken: "CLIENT_ERROR bad token in command line format",
  badModeLength: "CLIENT_ERROR incorrect length for M token",
  badInitial: "CLIENT_ERROR invalid numeric initial value",
  badMetaDelta: "CLIENT_ERROR invalid numeric delta value",
  badSetMode: "CLIENT_ERROR invalid mode for ms M token",
  badArithmeticMode: "CLIENT_ERROR invalid mode for ma M token",
  opaqueTooLong: "CLIENT_ERROR opaque token too long",
  unprintableKey: "CLIENT_ERROR a key that holds a line end cannot be returned",
  nothing: "END",
} as const;

/** The rows of `texts`. */
export const fixedReplies = Object.fromEntries(
  Object.entries(texts).map(([name, text]) => [
    name,
    row(name, Syntax.Any, None, Local, { fixedReply: text, isPlaceholder: true }),
  ]),
) as unknown as Readonly<Record<keyof typeof texts, MemcachedCommand>>;

/** Every row; `commands[i].id` is i. */
export const commands: readonly MemcachedCommand[] = rows;

/** Commands by the low five bits of the first letter. */
const byFirstLetter: readonly (readonly MemcachedCommand[])[] = Array.from(
  { length: 32 },
  (_, letter) => named.filter((command) => (command.name.charCodeAt(0) & 31) === letter),
);

/** The command with the name `bytes[start, end)`, in lower case as in memcached. */
export function findCommand(bytes: Uint8Array, start: number, end: number): MemcachedCommand | undefined {
  const candidates = byFirstLetter[bytes[start]! & 31]!;
  for (let i = 0; i < candidates.length; i++) {
    const { name } = candidates[i]!;
    if (name.length !== end - start) continue;
    let at = 0;
    while (at < name.length && bytes[start + at] === name.charCodeAt(at)) at++;
    if (at === name.length) return candidates[i];
  }
  return undefined;
}
