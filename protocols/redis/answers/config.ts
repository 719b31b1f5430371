/**
 * CONFIG GET, SET and RESETSTAT: the node's own options by their names in the configuration, the Redis parameters that
 * clients and tools ask for, and the settings of the datastore (datastore_settings.ts).
 */
import { decode, encode } from "../../../core/lib/bytes.ts";
import { consistencyNames, parseConsistency } from "../../../core/pipeline/consistency.ts";
import { CREDENTIAL_LENGTH_MAX } from "../../../core/contracts/credential.ts";
import type { NodeView } from "../../../core/reports/node_view.ts";
import { formatOutputLimits, parseOutputLimits } from "../../../core/pipeline/output_limits.ts";
import type { Query } from "../../../core/pipeline/query.ts";
import type { Command, Request } from "../../../core/pipeline/request.ts";
import type { Replica } from "../../../core/contracts/replica.ts";
import { noSink, ReplyKind } from "../../../core/pipeline/reply.ts";
import { DEFAULT, usersOf } from "../acl/users.ts";
import { Problem } from "../problem.ts";
import { buildRequest } from "../wire/build_request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { datastoreSettings, hiddenSettings, readSettings } from "../datastore_settings.ts";
import { RespWriter } from "../wire/encode.ts";
import type { Call, Handler } from "./call.ts";
import { globPattern } from "./commands.ts";

interface Parameter {
  get(node: NodeView): string;
  /** Returns Redis' error text, or undefined if the value was set. Immutable parameters have no setter. */
  set?(node: NodeView, value: string): string | undefined;
}

const INT_MAX = 2147483647;
const OK = encode("+OK\r\n");

const maxClients = integer(0, 1_000_000, (node) => node.clientsMax, (node, value) => node.clientsMax = value);
const clientIdleMs = integer(
  0,
  INT_MAX,
  (node) => node.clientIdleMsMax,
  (node, value) => node.clientIdleMsMax = value,
);
/** Redis' `timeout` is in seconds. */
const clientIdleSeconds = integer(
  0,
  Math.floor(INT_MAX / 1000),
  (node) => Math.ceil(node.clientIdleMsMax / 1000),
  (node, value) => node.clientIdleMsMax = value * 1000,
);
const slowerThan = integer(
  -1,
  INT_MAX,
  ({ slowLog }) => slowLog.slowerThanUs,
  ({ slowLog }, value) => slowLog.slowerThanUs = value,
);
const slowLogLength = integer(
  0,
  1_000_000,
  ({ slowLog }) => slowLog.lengthMax,
  ({ slowLog }, value) => slowLog.lengthMax = value,
);

const outputLimits: Parameter = {
  get: (node) => formatOutputLimits(node.outputLimits),
  set(node, text) {
    const limits = parseOutputLimits(text, node.outputLimits);
    if (limits instanceof SyntaxError) return limits.message;
    node.outputLimits = limits;
    return undefined;
  },
};

/** The kernel's setting, which the runtime can't override. Linux, macOS and Windows default to two hours. */
const tcpKeepalive: Parameter = {
  get: ({ processInfo }) => String(processInfo.keepalive?.idleSeconds ?? 7200),
  set: (node, text) =>
    text === tcpKeepalive.get(node) ? undefined : "keepalive is always on; set the sysctl net.ipv4.tcp_keepalive_time",
};

/** A parameter takes precedence over an option of the same name in `configuration`, which has the startup value. */
const parameters: Readonly<Record<string, Parameter>> = {
  maxclients: maxClients,
  client_connections: maxClients,
  timeout: clientIdleSeconds,
  client_idle_timeout: clientIdleMs,
  "client-output-buffer-limit": outputLimits,
  client_output_buffer_limit: outputLimits,
  "slowlog-log-slower-than": slowerThan,
  slowlog_log_slower_than: slowerThan,
  "slowlog-max-len": slowLogLength,
  slowlog_max_len: slowLogLength,
  hotkeys_sample_every: integer(
    0,
    1_000_000,
    ({ hotKeys }) => hotKeys.sampleEvery,
    ({ hotKeys }, value) => hotKeys.sampleEvery = value,
  ),
  trace_sample_every: integer(
    0,
    1_000_000,
    ({ tracing }) => tracing.sampleEvery,
    ({ tracing }, value) => tracing.sampleEvery = value,
  ),
  read_consistency: consistency("read"),
  write_consistency: consistency("write"),
  "tracking-table-max-keys": integer(
    1,
    INT_MAX,
    ({ tracking }) => tracking.keysMax,
    ({ tracking }, value) => tracking.keysMax = value,
  ),
  requirepass: {
    get: ({ password }) => password ?? "",
    set: (node, value) => {
      node.password = value === "" ? undefined : value;
      node.users?.setPassword(node.password);
      return undefined;
    },
  },
  "acl-pubsub-default": {
    get: (node) => usersOf(node).allowsChannels ? "allchannels" : "resetchannels",
    set(node, value) {
      const word = value.toLowerCase();
      if (word !== "allchannels" && word !== "resetchannels") {
        return "argument must be one of the following: allchannels, resetchannels";
      }
      usersOf(node).allowsChannels = word === "allchannels";
      return undefined;
    },
  },
  "acllog-max-len": integer(
    0,
    1_000_000,
    (node) => usersOf(node).log.lengthMax,
    (node, value) => usersOf(node).log.lengthMax = value,
  ),
  port: { get: ({ listenAddress: address }) => address.kind === "tcp" ? String(address.port) : "0" },
  bind: { get: ({ options: { listen } }) => listen?.kind === "tcp" ? listen.host : "" },
  unixsocket: { get: ({ options: { listen } }) => listen?.kind === "unix" ? listen.path : "" },
  "tcp-backlog": { get: ({ options }) => String(options.backlog) },
  "tcp-keepalive": tcpKeepalive,
  "proto-max-bulk-len": { get: ({ options }) => String(options.maxRequestBytes) },
  databases: { get: ({ options }) => String(options.databases) },
  "cluster-enabled": {
    get: ({ clusterClients, options }) => clusterClients && !options.redisCluster?.hasStandalonePort ? "yes" : "no",
  },
  // Redis parameters for features that a node doesn't have.
  daemonize: fixed("no"),
  replicaof: fixed(""),
  slaveof: fixed(""),
  "maxmemory-clients": fixed("0"),
};

function fixed(value: string): Parameter {
  return { get: () => value };
}

function integer(
  min: number,
  max: number,
  get: (node: NodeView) => number,
  set: (node: NodeView, value: number) => void,
): Parameter {
  return {
    get: (node) => String(get(node)),
    set(node, text) {
      if (!/^-?\d{1,15}$/.test(text)) return "argument couldn't be parsed into an integer";
      const value = Number(text);
      if (value < min || value > max) return `argument must be between ${min} and ${max} inclusive`;
      set(node, value);
      return undefined;
    },
  };
}

function consistency(side: "read" | "write"): Parameter {
  return {
    get: ({ levels }) => consistencyNames[levels[side]],
    set({ levels }, value) {
      const level = parseConsistency(value);
      if (level === undefined) return `argument must be one of ${consistencyNames.join(", ")}`;
      levels[side] = level;
      return undefined;
    },
  };
}

/** Every parameter of a node by its name: its options in the order of the configuration, then the others. */
function parametersOf({ options }: NodeView): ReadonlyMap<string, Parameter> {
  const configured = (options.configuration ?? []).map(({ name, value }) => [name, fixed(value)] as const);
  return new Map([...configured, ...Object.entries(parameters)]);
}

/** What CONFIG needs to answer. */
type ConfigCall = Pick<Call, "args" | "node" | "out">;

/** Answers CONFIG GET. `stored` holds the known settings of the datastore. */
function get({ args, node, out }: ConfigCall, stored: ReadonlyMap<string, string> = new Map()): void {
  const patterns = args.slice(2).map(globPattern);
  const own = [...parametersOf(node)].map(([name, parameter]) => [name, parameter.get(node)] as const);
  const found = [...own, ...stored].filter(([name]) => patterns.some((pattern) => pattern.test(name)));
  out.map(found.length);
  for (const [name, value] of found) {
    out.bulkText(name);
    out.bulkText(value);
  }
}

/** The parameters of CONFIG SET: those of the node, and those of its datastore. */
function parametersIn(
  args: readonly string[],
): { readonly own: readonly string[]; readonly stored: readonly string[] } {
  const [own, stored]: string[][] = [[], []];
  for (let i = 2; i < args.length; i += 2) {
    (datastoreSettings.has(args[i]!.toLowerCase()) ? stored : own)!.push(...args.slice(i, i + 2));
  }
  return { own: own!, stored: stored! };
}

/** The node parameters that CONFIG SET changes on all nodes, as it does with datastore parameters. */
const clusterParameters = new Set(["read_consistency", "write_consistency", "requirepass"]);

/** All shared settings have to fit into one report between nodes. */
const SHARED_LENGTH_MAX = 256;

/** The names and values of a CONFIG SET that apply to all nodes. */
function sharedSettingsIn(args: readonly string[]): readonly (readonly [name: string, value: string])[] {
  const pairs = args.slice(2).flatMap((name, i) => i % 2 === 0 ? [[name.toLowerCase(), args[i + 3]!] as const] : []);
  return pairs.filter(([name]) => clusterParameters.has(name) || datastoreSettings.has(name));
}

/** The names and values of a CONFIG SET that aren't for the datastore. */
export function ownSettingsIn(args: readonly string[]): readonly string[] {
  return parametersIn(args).own;
}

/** Applies names and values that a client set on another worker, or before this worker restarted. */
export function applySettings(
  settings: readonly string[],
  node: NodeView,
  datastore: Pick<Replica, "send">,
  table: CommandTable,
): void {
  const { own, stored } = parametersIn(["CONFIG", "SET", ...settings]);
  apply(own, node);
  if (stored.length > 0) datastore.send(storedSettingsRequest(stored, node, table), noSink, 0);
}

function set({ args, node, out }: ConfigCall): void {
  if (args.length % 2 !== 0) return out.error("ERR wrong number of arguments for 'config|set' command");
  const { own, stored } = parametersIn(args);
  const restore = apply(own, node);
  if (restore instanceof Problem) return out.error(restore.text);
  if (stored.length === 0) return out.status("OK");
  restore();
  const problem = "a transaction can't set parameters of the node and of the datastore at once";
  out.error(`ERR CONFIG SET failed (possibly related to argument '${stored[0]}') - ${problem}`);
}

/**
 * Sets all parameters or none: when a value is refused, the earlier ones are rolled back. Returns the error, or a
 * function that restores the old values.
 */
function apply(pairs: readonly string[], node: NodeView): (() => void) | Problem {
  const known = parametersOf(node);
  const names = new Set<string>();
  const undo: (() => void)[] = [];
  const restore = () => undo.forEach((step) => step());
  for (let i = 0; i < pairs.length; i += 2) {
    const name = pairs[i]!.toLowerCase();
    const parameter = known.get(name);
    const before = parameter?.get(node);
    const problem = names.has(name) ? "duplicate parameter" : setOne(parameter, node, pairs[i + 1]!);
    if (problem !== undefined) {
      restore();
      return new Problem(
        parameter === undefined
          ? `ERR Unknown option or number of arguments for CONFIG SET - '${pairs[i]}'`
          : `ERR CONFIG SET failed (possibly related to argument '${pairs[i]}') - ${problem}`,
      );
    }
    names.add(name);
    undo.unshift(() => void parameter!.set!(node, before!));
  }
  return restore;
}

function setOne(parameter: Parameter | undefined, node: NodeView, value: string): string | undefined {
  return parameter?.set === undefined ? "can't set immutable config" : parameter.set(node, value);
}

function resetStats({ node, out }: Pick<Call, "node" | "out">): void {
  node.resetStats();
  out.status("OK");
}

export const configHandlers: Readonly<Record<string, Handler>> = {
  "config|get": (call) => get(call),
  "config|set": set,
  "config|resetstat": resetStats,
  // Redis also replies with an error if it was started without a file.
  "config|rewrite": ({ out }) => out.error("ERR CONFIG REWRITE: Dynomite doesn't rewrite its configuration file"),
};

/** Returns the row with which the datastore executes a queued CONFIG, if the command names only datastore settings. */
export function storedConfig(request: Request, table: CommandTable): Command | undefined {
  const { command: { name }, argCount } = request;
  const step = name === "config|set" ? 2 : 1;
  if (step === 1 && name !== "config|get") return undefined;
  for (let arg = 2; arg < argCount; arg += step) {
    if (!datastoreSettings.has(decode(request.arg(arg)).toLowerCase())) return undefined;
  }
  return step === 2 ? table.configSet : table.configGet;
}

/** Builds the datastore query for CONFIG GET, SET or RESETSTAT: the datastore has its own settings and statistics. */
export function askSettings(
  args: readonly string[],
  replyFormat: number,
  node: NodeView,
  table: CommandTable,
  isRelayed = false,
): Query | undefined {
  switch (args[1]!.toLowerCase()) {
    case "get":
      return askValues(args, replyFormat, node, table);
    case "set":
      return askToSet(args, node, table, isRelayed);
    default:
      return {
        parts: [{ request: buildRequest(table.configSet, "CONFIG", "RESETSTAT"), isLocal: true }],
        answer: (_, out) => resetStats({ node, out: new RespWriter(out, replyFormat) }),
      };
  }
}

function askValues(
  args: readonly string[],
  replyFormat: number,
  node: NodeView,
  table: CommandTable,
): Query | undefined {
  const patterns = args.slice(2).map(globPattern);
  const names = [...datastoreSettings].filter((name) => patterns.some((pattern) => pattern.test(name)));
  names.push(...args.slice(2).filter((name) => hiddenSettings.has(name)));
  if (names.length === 0) return undefined;
  return {
    // Redis before 7.0 takes one pattern.
    parts: [{
      request: buildRequest(table.configGet, "CONFIG", "GET", names.length === 1 ? names[0]! : "*"),
      isLocal: true,
    }],
    answer([reply], out) {
      const stored = reply!.kind === ReplyKind.Error ? undefined : new Map(readSettings(reply!));
      const share = stored?.get(MAXMEMORY);
      if (share !== undefined && node.workers) stored!.set(MAXMEMORY, String(Number(share) * node.workers.count));
      get({ args, node, out: new RespWriter(out, replyFormat) }, stored);
    },
  };
}

const EVENTS = "notify-keyspace-events";
const MAXMEMORY = "maxmemory";
const memoryUnits: Readonly<Record<string, number>> = {
  ...{ "": 1, b: 1, k: 1e3, m: 1e6, g: 1e9 },
  ...{ kb: 2 ** 10, mb: 2 ** 20, gb: 2 ** 30 },
};

/** Returns one worker's share of a memory size. An invalid size is passed on for the datastore to reject. */
function shareOf(size: string, { workers }: NodeView): string {
  const [, digits, unit = "?"] = /^(\d{1,15})([a-z]{0,2})$/.exec(size.toLowerCase()) ?? [];
  const bytes = Number(digits) * (memoryUnits[unit] ?? NaN);
  return workers === undefined || !Number.isSafeInteger(bytes) ? size : String(Math.ceil(bytes / workers.count));
}

/** The CONFIG SET for this node's datastore. */
function storedSettingsRequest(stored: readonly string[], node: NodeView, table: CommandTable): Request {
  const values = stored.map((value, i) => {
    const name = i % 2 === 1 ? stored[i - 1]!.toLowerCase() : undefined;
    return name === EVENTS ? withNeededEvents(value, node) : name === MAXMEMORY ? shareOf(value, node) : value;
  });
  return buildRequest(table.configSet, "CONFIG", "SET", ...values);
}

/** Adds the keyspace event classes that ordered replication depends on. */
function withNeededEvents(classes: string, { dataStore: { neededEvents = "" } }: NodeView): string {
  return classes + [...neededEvents].filter((one) => !classes.includes(one)).join("");
}

function askToSet(
  args: readonly string[],
  node: NodeView,
  table: CommandTable,
  isRelayed: boolean,
): Query | undefined {
  const { own, stored } = parametersIn(args);
  const shared = sharedSettingsIn(args);
  if (shared.length === 0 || args.length % 2 !== 0) return undefined;
  const lengthMax = (name: string) =>
    name !== "requirepass" ? SHARED_LENGTH_MAX : node.credentials ? CREDENTIAL_LENGTH_MAX : Infinity;
  const [tooLong] = shared.find(([name, value]) => value.length > lengthMax(name)) ?? [];
  if (tooLong !== undefined) {
    const problem = `argument must have at most ${lengthMax(tooLong)} characters`;
    const error = `ERR CONFIG SET failed (possibly related to argument '${tooLong}') - ${problem}`;
    return { parts: [], answer: (_, out) => new RespWriter(out, 0).error(error) };
  }
  const restore = apply(own, node);
  // Without a query, the CONFIG SET handler runs and reports the error.
  if (restore instanceof Problem) return undefined;
  return {
    // Relay the settings to all nodes, because clients see the cluster as one database.
    relayed: buildRequest(table.find("config|set")!, "CONFIG", "SET", ...shared.flat()),
    parts: stored.length === 0 ? [] : [{ request: storedSettingsRequest(stored, node, table), isLocal: true }],
    answer([reply], out) {
      out.copy(reply?.bytes ?? OK);
      if (reply?.kind === ReplyKind.Error) return restore();
      if (stored.length > 0) node.workers?.shareSettings(stored, false).catch(() => {});
      const password = shared.find(([name]) => name === "requirepass")?.[1];
      // A relayed request can arrive late, but a node of an earlier version sends the password in no other way.
      if (password !== undefined) node.credentials?.[isRelayed ? "propose" : "change"]("requirepass", password);
      if (isRelayed) return;
      const settings = shared.filter(([name]) => name !== "requirepass");
      node.sharedSettings.changed(settings);
      if (password !== undefined) node.sharedUsers.changed([DEFAULT]);
    },
  };
}
