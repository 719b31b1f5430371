/**
 * The command table: all commands of Redis 7.0 as its COMMAND reply describes them (commands.json: arity, flags,
 * positions of the keys), combined with what this node decides about each (rows.ts).
 */
import { Access, type Command, Merge, type Request, Routing, type StatsGroup } from "../../../core/pipeline/request.ts";
import { buildRequest } from "../wire/build_request.ts";
import { endOfName, hasCaller } from "../wire/caller_codec.ts";
import type { DatastoreVersion } from "../wire/datastore_version.ts";
import { baseDialect, type Dialect, dialectOf } from "../wire/dialect.ts";
import { isTransaction } from "../wire/transaction_codec.ts";
import { type CommandMetadata, commandMetadata, noKeys } from "./command_metadata.ts";
import { moduleWriters } from "./log_rules/modules.ts";
import type { KnownOptions } from "./log_rules/options.ts";
import { NameTable } from "./name_table.ts";
import type { EffectRule, Row } from "./row.ts";
import { rowOf, rows as commandRows, SNAPSHOT } from "./rows.ts";

export interface RedisCommand extends Command {
  readonly row: Row;
  readonly cost: Row["cost"];
  readonly metadata: CommandMetadata;
  /** A copy of `metadata.arity`: every request reads it, and access to `metadata` is polymorphic. */
  readonly arity: number;
  /** Argument index of the first key; 0 if there is none or its position varies. */
  readonly firstKey: number;
  readonly subcommands: NameTable<RedisCommand> | undefined;
  /** True if the command isn't built in, but was learned from the datastore. */
  readonly isLearned: boolean;
  /** True if the command belongs to a module of the datastore. */
  readonly isOfModule: boolean;
  /** How a write is logged; undefined for commands that change no data. */
  readonly effect: EffectRule | undefined;
  /** The options of a write whose effect depends on them, except SET, which has a faster function. */
  readonly options: KnownOptions | undefined;
  /** The row for a call with the option BLOCK (XREAD, XREADGROUP). */
  readonly whenBlocking: RedisCommand | undefined;
}

const TEST_REFUSAL = "not allowed; it is for tests, and the option enable_debug_command allows it";
/** Number of rows for commands that a datastore has and this program doesn't know. Statistics reserve them too. */
const SPARE_ROWS = 500;
const overwriting: ReadonlySet<string> = new Set([
  "set",
  "setex",
  "psetex",
  "mset",
  "getset",
  "del",
  "unlink",
  "getdel",
]);

export class CommandTable {
  /** The dialect of the datastore whose commands the table contains. */
  dialect: Dialect = baseDialect;
  readonly #rows: RedisCommand[] = [];
  readonly #all = new Map<string, RedisCommand>();
  readonly rows: readonly RedisCommand[] = this.#rows;
  readonly byName: ReadonlyMap<string, RedisCommand> = this.#all;
  /** Rows for invalid requests, which get Redis' error text. */
  readonly unknown: RedisCommand;
  readonly wrongArity: RedisCommand;
  readonly unknownSubcommand: RedisCommand;
  readonly missingDatabase: RedisCommand;
  /** The client's user may not send the request (acl/users.ts). */
  readonly denied: RedisCommand;
  /** `POST` and `Host:`: a browser was tricked into sending HTTP to this port. Redis rejects the same words. */
  readonly http: RedisCommand;
  /** A whole transaction (transaction_codec.ts). Only other nodes can send it. */
  readonly transaction: RedisCommand;
  /** Returns digests of keys, to compare replicas (copies.ts). Only other nodes can send it. */
  readonly digest: RedisCommand;
  /** Repairs a large key on a follower (copies.ts). Only other nodes can send it. */
  readonly refetch: RedisCommand;
  /** Reports which keys have changed (ChangeKind). Only other nodes and the datastore can send it. */
  readonly changes: RedisCommand;
  /** A query between nodes about scripts, subscribers or feeds (effects/queries.ts). Clients can't send it. */
  readonly ask: RedisCommand;
  /** Rows for this node's own queries to the datastores. */
  readonly info: RedisCommand;
  readonly infoKeyspace: RedisCommand;
  readonly size: RedisCommand;
  readonly configGet: RedisCommand;
  readonly configSet: RedisCommand;
  /** The row for any request that is passed to the node's datastore unchanged. */
  readonly passedOn: RedisCommand;
  /** A command of a transaction that fails when it is executed, because it names a missing database. */
  readonly selectMissing: Request;
  #names: NameTable<RedisCommand>;
  readonly #top = new Map<string, RedisCommand>();
  /** Id of the first row that `learn` can use. */
  #spareId: number;
  /** The names of the commands that the datastore has reported last. */
  #reported: ReadonlySet<string> | undefined;
  readonly #multi: RedisCommand;
  /** The datastore has modules. */
  hasModules = false;
  /** Incremented whenever the rows change. 0 until the commands of a datastore are known. */
  generation = 0;
  /** The categories of access control, such as `string` and `dangerous`. */
  categories: ReadonlySet<string> = new Set();

  constructor() {
    const [rows, top, all] = [this.#rows, this.#top, this.#all];
    const put = (row: RedisCommand): RedisCommand => {
      rows.push(row);
      return row;
    };
    const add = (name: string, metadata: CommandMetadata, subcommands?: NameTable<RedisCommand>): RedisCommand => {
      const whenBlocking = hasBlockOption(metadata)
        ? put({ ...buildRow(rows.length, name, metadata), byPrimary: "block" })
        : undefined;
      const row = put(buildRow(rows.length, name, metadata, subcommands, whenBlocking));
      all.set(name, row);
      return row;
    };
    const placeholder = (name: string, fields?: Partial<RedisCommand>, metadata = noKeys) =>
      put(Object.assign(buildRow(rows.length, name, metadata), fields, { isPlaceholder: true }));
    this.unknown = placeholder("(unknown)");
    this.wrongArity = placeholder("(wrong arity)");
    this.unknownSubcommand = placeholder("(unknown subcommand)");
    this.missingDatabase = placeholder("(missing database)");
    this.denied = placeholder("(denied)");
    this.http = placeholder("(http)");
    this.transaction = placeholder("(transaction)", {
      access: Access.Write,
      routing: Routing.SameOwner,
      byPrimary: "transaction",
      effect: "transaction",
      hasCost: true,
    });
    this.digest = placeholder("dynomite.digest", { asksDatastores: true });
    this.refetch = placeholder("dynomite.refetch", { asksDatastores: true });
    this.changes = placeholder("dynomite.changes", { routing: Routing.Subscribers });
    this.ask = placeholder("dynomite.ask", { routing: Routing.Subscribers });
    top.set("post", this.http);
    top.set("host:", this.http);
    for (const [name, metadata] of Object.entries({ ...commandMetadata, ...addedMetadata("") })) {
      let subcommands: NameTable<RedisCommand> | undefined;
      if (metadata.subcommands !== undefined) {
        const inner = new Map<string, RedisCommand>();
        for (const [sub, subMetadata] of Object.entries({ ...metadata.subcommands, ...addedMetadata(`${name}|`) })) {
          inner.set(sub, add(`${name}|${sub}`, subMetadata));
        }
        subcommands = new NameTable(inner);
      }
      top.set(name, add(name, metadata, subcommands));
    }
    const ofAllNodes = {
      access: Access.Read,
      routing: Routing.AllNodes,
      nondeterministic: true,
      ignoresDatabase: true,
    };
    const query = (name: string, merge: Merge) => placeholder(name, { ...ofAllNodes, merge }, all.get(name)!.metadata);
    this.info = query("info", Merge.None);
    this.infoKeyspace = query("info", Merge.Keyspace);
    this.size = query("dbsize", Merge.Sum);
    this.configGet = query("config|get", Merge.None);
    this.configSet = Object.assign(query("config|set", Merge.None), { isIntercepted: true });
    this.passedOn = query("debug", Merge.None);
    this.#spareId = rows.length;
    for (let i = 0; i < SPARE_ROWS; i++) placeholder("(spare)");
    this.#names = new NameTable(top);
    this.#multi = all.get("multi")!;
    this.selectMissing = buildRequest(all.get("select")!, "SELECT", "-1");
    this.#findCategories();
  }

  get version(): DatastoreVersion {
    return this.dialect.version;
  }
  set version(version: DatastoreVersion) {
    this.dialect = dialectOf(version);
  }

  /** Routes scans of a key to its primary. Needed with a server, whose cursors are invalid on other replicas. */
  scanAtOneReplica(): void {
    for (const row of this.#rows) {
      if (row.cursorArg !== undefined && row.routing === Routing.Owner) Object.assign(row, { readsAtPrimary: true });
    }
  }

  #findCategories(): void {
    this.categories = new Set([...this.#all.values()].flatMap(({ metadata }) => metadata.categories));
  }
  /** Whether a rule of access control names a command, `command|argument` or `@category` that exists. */
  knows(name: string): boolean {
    if (name.startsWith("@")) return name === "@all" || this.categories.has(name.slice(1));
    const command = this.#all.get(name.split("|")[0]!);
    return this.#all.has(name) || (command !== undefined && command.subcommands === undefined);
  }

  /**
   * Adds the commands of a datastore that aren't known yet (datastore_commands.ts). Keyless commands act on the data of
   * one node, so they require racks with one node each.
   */
  learn(commands: ReadonlyMap<string, CommandMetadata>): void {
    for (const [name, metadata] of commands) {
      this.hasModules ||= metadata.flags.includes("module");
      const known = this.#top.get(name);
      if (known !== undefined) {
        this.#widen(known, metadata);
        continue;
      }
      if (this.#spareId === this.#rows.length) continue;
      const row = buildRow(this.#spareId, name, metadata);
      const isWrite = metadata.flags.includes("write");
      const learned: RedisCommand = {
        ...row,
        isLearned: true,
        routing: row.routing === Routing.Local ? Routing.SameOwner : row.routing,
        access: isWrite ? Access.Write : Access.Read,
        effect: isWrite ? row.effect ?? (row.isOfModule && moduleWriters.has(name) ? "module" : "values") : undefined,
        groups: [],
      };
      this.#rows[this.#spareId++] = learned;
      this.#all.set(name, learned);
      this.#top.set(name, learned);
    }
    this.#names = new NameTable(this.#top);
    this.#findCategories();
    this.#reported = new Set(commands.keys());
    this.generation++;
  }
  /** True if the datastore is known to be too old for effects with the commands of Redis 8.8. */
  get lacksLaterCommands(): boolean {
    return this.generation > 0 && (!this.dialect.hasLaterEffects || this.isMissing("xidmprecord"));
  }
  /** True if the datastore is known to lack a module's command. The table keeps the rows of its predecessors. */
  isMissing(name: string): boolean {
    return this.#reported?.has(name) === false;
  }
  /**
   * True if the datastore lacks a command such as JSON.MERGE, but has others of its module, and so can have its keys.
   */
  hasOlderModule(name: string): boolean {
    const prefix = name.slice(0, name.indexOf(".") + 1);
    return prefix !== "" && this.isMissing(name) && this.#reported!.values().some((other) => other.startsWith(prefix));
  }

  /**
   * Updates a known command from the server's metadata. Later versions add options to fixed-arity commands such as
   * ZRANK. Only the server knows the categories of a module's command.
   */
  #widen(known: RedisCommand, { arity, categories }: CommandMetadata): void {
    if (known.isLearned) return;
    const hasOptions = known.arity >= 0 && arity < 0 && known.access !== Access.None;
    const isUncategorized = known.metadata.categories.length === 0 && categories.length > 0;
    if (!hasOptions && !isUncategorized) return;
    const wider = {
      ...known,
      arity: hasOptions ? arity : known.arity,
      metadata: {
        ...known.metadata,
        arity: hasOptions ? arity : known.arity,
        categories: isUncategorized ? categories : known.metadata.categories,
      },
    };
    this.#rows[known.id] = wider;
    this.#all.set(known.name, wider);
    this.#top.set(known.name, wider);
  }

  /** True if argument `arg` of a request names a command of a module. */
  isOfModule(request: Request, arg: number): boolean {
    return this.#names.find(request.bytes, request.argStart(arg), request.argEnd(arg))?.isOfModule === true;
  }

  /** Sets `command` and `keyArg` of a request with all arguments. */
  resolve(request: Request): void {
    const { bytes } = request;
    let row = this.#names.find(bytes, request.argStart(0), request.argEnd(0));
    request.keyArg = 0;
    if (row === undefined) {
      request.command = this.unknown;
      return;
    }
    const { argCount } = request;
    if (row.subcommands !== undefined && argCount > 1) {
      row = row.subcommands.find(bytes, request.argStart(1), request.argEnd(1));
      if (row === undefined) {
        request.command = this.unknownSubcommand;
        return;
      }
    }
    const { arity } = row;
    if (arity >= 0 ? argCount !== arity : argCount < -arity) {
      request.command = this.wrongArity;
      return;
    }
    request.command = row.whenBlocking !== undefined && isBlocking(request) ? row.whenBlocking : row;
    request.keyArg = row.firstKey;
  }

  /** Like `resolve`, for a command that a node has written: a script can have a caller (caller_codec.ts). */
  resolveOwn(request: Request): void {
    if (!hasCaller(request)) return this.resolve(request);
    const row = this.#names.find(request.bytes, request.argStart(0), endOfName(request));
    request.command = row?.scripts === "run" && request.argCount >= -row.arity ? row : this.unknown;
    request.keyArg = 0;
  }
  /** Like `resolveOwn`, for a request from another node, whose transactions are single requests. */
  resolveFromNode(request: Request): void {
    this.resolveOwn(request);
    const { command } = request;
    if (command === this.unknown) {
      if (request.isWord(0, this.changes.name)) request.command = this.changes;
      if (request.argCount === 3 && request.isWord(0, this.ask.name)) request.command = this.ask;
      if (request.argCount === 3 && request.isWord(0, this.refetch.name)) request.command = this.refetch;
      const isDigest = request.argCount > 2 && request.isWord(0, this.digest.name);
      if (isDigest) request.command = this.digest;
      return;
    }
    if (command !== this.wrongArity && command !== this.#multi) return;
    if (this.commandNamedBy(request) !== this.#multi) return;
    request.command = isTransaction(request) ? this.transaction : this.wrongArity;
  }

  /** The command that an invalid request (wrong arity, BLOCK) names; undefined if it is unknown. */
  commandNamedBy(request: Request): RedisCommand | undefined {
    const { command, bytes, argCount } = request;
    const row = this.#names.find(bytes, request.argStart(0), request.argEnd(0));
    if (row === undefined || command === this.http || command === this.unknownSubcommand) return undefined;
    if (row.subcommands === undefined || argCount < 2) return row;
    return row.subcommands.find(bytes, request.argStart(1), request.argEnd(1));
  }

  /** Finds a command by its lower-case name, `container|subcommand` for a subcommand. */
  find(name: string): RedisCommand | undefined {
    return this.byName.get(name);
  }
}

/** True for XREAD and XREADGROUP. All other blocking commands always block. */
function hasBlockOption(metadata: CommandMetadata): boolean {
  return metadata.flags.includes("blocking") && metadata.categories.includes("stream");
}

/** True if BLOCK is among the options, which end at STREAMS. The two arguments of GROUP are names, not options. */
function isBlocking(request: Request): boolean {
  for (let arg = 1; arg < request.argCount; arg++) {
    if (request.isWord(arg, "streams")) return false;
    if (request.isWord(arg, "block")) return true;
    if (request.isWord(arg, "group")) arg += 2;
  }
  return false;
}

/** Builds a row of the table. Every field is set, so that all rows have the same shape (`Protocol.commands`). */
function buildRow(
  id: number,
  name: string,
  metadata: CommandMetadata,
  subcommands?: NameTable<RedisCommand>,
  whenBlocking?: RedisCommand,
): RedisCommand {
  const row = rowOf(name);
  const container = rowOf(name.split("|")[0]!);
  const refusal = row.isTest ? TEST_REFUSAL : row.refusal;
  const routing = refusal !== undefined ? Routing.Refused : routingOf(row, container, metadata);
  const isBlockingRow = metadata.flags.includes("blocking") && !hasBlockOption(metadata);
  const isWrite = metadata.flags.includes("write") || row.writes;
  const access = routing === Routing.Local || routing === Routing.Refused || routing === Routing.Subscribers
    ? Access.None
    : isWrite
    ? Access.Write
    : Access.Read;
  const interrupts = routing === Routing.AllNodes && metadata.flags.includes("allow_busy");
  const { mayTakeLong = false, expiresFrom, cursorArg } = row;
  const ignoresDatabase = container.ignoresDatabase ?? false;
  const spec = metadata.key_specs?.[0];
  const firstKey = spec?.begin_search.type === "index" && spec.find_keys.type === "range"
    ? spec.begin_search.spec.index
    : metadata.keys.first;
  return {
    id,
    name,
    access,
    routing,
    merge: row.split ?? row.allNodes ?? row.subscribers ?? Merge.None,
    unordered: row.unordered ?? false,
    nondeterministic: metadata.tips?.includes("nondeterministic_output") ?? false,
    readsAtPrimary: false,
    cursorArg,
    byPrimary: name === "watch" ? "watch" : isBlockingRow ? "block" : undefined,
    denyOom: metadata.flags.includes("denyoom"),
    overwrites: overwriting.has(name),
    isDeniedInScripts: metadata.flags.includes("noscript"),
    expiresFrom,
    refusal,
    isBrief: row.isBrief ?? metadata.flags.includes("fast"),
    untimed: row.untimed ?? false,
    publishesTo: row.publishesTo,
    subscribes: row.subscribes ?? false,
    changesUsers: row.changesUsers ?? false,
    changesState: row.changesState ?? name.startsWith("ft."),
    asksDatastores: row.asksDatastores ?? row.isTest ?? row.isReport ?? false,
    awaitsCopies: row.awaitsCopies ?? false,
    spans: row.spans,
    interrupts,
    scripts: row.scripts,
    ignoresDatabase,
    isIntercepted: interrupts || ignoresDatabase || mayTakeLong || expiresFrom !== undefined ||
      cursorArg !== undefined || name === SNAPSHOT || (row.cost !== undefined && access === Access.Read),
    mayTakeLong,
    hasCost: row.cost !== undefined || row.scripts === "run",
    cost: row.cost,
    isPlaceholder: false,
    isLearned: false,
    isOfModule: metadata.flags.includes("module") || row.isOfModule === true,
    groups: row.groups ?? groupsOf(metadata),
    row,
    metadata,
    arity: metadata.arity,
    firstKey,
    subcommands,
    namesDatabases: row.namesDatabases ?? false,
    effect: row.log,
    options: name === "set" ? undefined : row.options,
    whenBlocking,
  };
}

function routingOf(row: Row, container: Row, metadata: CommandMetadata): Routing {
  if (row.subscribers !== undefined) return Routing.Subscribers;
  if (row.local || container.local) return Routing.Local;
  if (row.split !== undefined) return Routing.Split;
  if (row.allNodes !== undefined) return Routing.AllNodes;
  const hasKeys = (metadata.key_specs ?? []).length > 0 || metadata.keys.first > 0;
  if (metadata.subcommands !== undefined || !hasKeys) return Routing.Local;
  return hasOneKey(metadata) && !metadata.flags.includes("blocking") ? Routing.Owner : Routing.SameOwner;
}

const groupByCategory: Readonly<Record<string, StatsGroup>> = {
  list: "lists",
  set: "sets",
  hash: "hashes",
  sortedset: "sortedsets",
};

/** C Dynomite has no blocking commands, so they are in none of its groups. */
function groupsOf({ flags, categories }: CommandMetadata): readonly StatsGroup[] {
  return flags.includes("blocking") ? [] : categories.flatMap((category) => groupByCategory[category] ?? []);
}

const addedRows = Object.entries(commandRows).filter(([, { metadata }]) => metadata !== undefined);

/** The commands that Redis 7.0 doesn't have; with a `prefix` such as `client|`, the subcommands. */
function addedMetadata(prefix: string): Record<string, CommandMetadata> {
  const added = addedRows.filter(([name]) => name.slice(0, name.indexOf("|") + 1) === prefix);
  return Object.fromEntries(added.map(([name, { metadata }]) => [name.slice(prefix.length), metadata!]));
}

function hasOneKey(metadata: CommandMetadata): boolean {
  const specs = metadata.key_specs ?? [];
  if (specs.length === 0) return metadata.keys.first === metadata.keys.last;
  if (specs.length > 1) return false;
  const find = specs[0]!.find_keys;
  return specs[0]!.begin_search.type === "index" && find.type === "range" && find.spec.lastkey === 0;
}
