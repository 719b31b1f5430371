/**
 * The command line of a node. Every flag of C Dynomite is accepted, those of 2014 too; a notice explains those that
 * have no effect any more.
 */
import { clusterLayout, type DatacenterLayout } from "../cluster/layout.ts";
import { expectedHosts } from "../cluster/hosts.ts";
import type { ClusterSetting } from "../cluster/plan.ts";
import { findOption } from "../options/schema.ts";
import { commands } from "./shared/command.ts";
import {
  describeFlagRows,
  fieldOf,
  FlagError,
  type FlagRow,
  type HelpEntry,
  numberArgument,
  readArguments,
  textArgument,
} from "./shared/getopt.ts";
import { flagOnlyKeys, type Settings } from "../options/settings.ts";
import { suggest } from "../options/suggest.ts";
import { integer, mismatch, Problem, tcpAddress, type ValueType } from "../options/value_types.ts";

export { FlagError };

/** Most fields have the long name of their flag, in camel case. */
export interface Flags {
  readonly help: boolean;
  /** Print the full help (`--help options`). */
  readonly helpOptions: boolean;
  readonly version: boolean;
  readonly testConf: boolean;
  readonly daemonize: boolean;
  readonly describeStats: boolean;
  readonly gossip: boolean;
  /** C Dynomite's log levels, 0 to 11. */
  readonly verbosity: number;
  readonly output: string | undefined;
  readonly confFile: string | undefined;
  readonly pidFile: string | undefined;
  /** Overrides the port of `listen`. */
  readonly port: number | undefined;
  /** Overrides `servers` with an embedded engine that stores its data in this file. */
  readonly data: string | undefined;
  readonly statsPort: number | undefined;
  readonly statsAddr: string | undefined;
  /** All flags that set options, for `loadProgramConf`. */
  readonly options: Settings;
  /** Print this many tokens and exit. */
  readonly generateTokens: number | undefined;
  /** Write the configuration files of this cluster and exit. The next six fields control that. */
  readonly generateCluster: readonly DatacenterLayout[] | undefined;
  readonly outputDir: string | undefined;
  readonly hosts: string | undefined;
  readonly tokensPerNode: number | undefined;
  readonly settings: readonly ClusterSetting[];
  readonly tls: boolean;
  readonly redisCluster: boolean;
  /** Internal: set by the parent process of a daemon. */
  readonly daemonChild: boolean;
  /** Internal: set by the supervisor of a worker. */
  readonly workerChild: boolean;
  /** Internal: stop when stdin ends, so that the node doesn't outlive the program that started it. */
  readonly stopWithStdin: boolean;
  /** Internal: a node with `host` connects to its peers through proxies, at their ports plus this number. */
  readonly proxyOffset?: number;
  /** One line for each flag that has no effect. */
  readonly notices: readonly string[];
}

interface NodeFlagRow extends FlagRow {
  /** The description in the short help. Flags without one appear only in the full help. */
  readonly brief?: string;
  /** The key in `Flags.options` that the flag sets. */
  readonly option?: string;
}

const VERBOSITY_MAX = 11;
const VERBOSITY_DEFAULT = 5;

/** Like C Dynomite, reads larger numbers as 11. */
const verbosity: ValueType<number> = {
  expected: `an integer from 0 to ${VERBOSITY_MAX}`,
  parse: (written) =>
    /^[0-9]+$/.test(written) ? Math.min(Number(written), VERBOSITY_MAX) : mismatch(verbosity.expected, written),
  format: String,
};

const fileName = textArgument("a file name");

const setting: ValueType<ClusterSetting> = {
  expected: "key=value, such as write_consistency=dc_quorum",
  parse(written) {
    const equals = written.indexOf("=");
    if (equals < 1) return mismatch(setting.expected, written);
    return { key: written.slice(0, equals).trim(), value: written.slice(equals + 1).trim() };
  },
  format: ({ key, value }) => `${key}=${value}`,
};

const host: ValueType<string> = {
  expected: "a host name or IP address",
  parse(written) {
    const address = tcpAddress.parse(`${written}:1`);
    return address instanceof Problem || address.kind !== "tcp" ? mismatch(host.expected, written) : address.host;
  },
  format: (value) => value,
};

/** A flag that older scripts may still pass. `notice` says why it has no effect. */
function obsolete(short: string, long: string, type: ValueType<number>, notice: string): FlagRow {
  return { short, long, argument: numberArgument(type), doc: "no effect; accepted for older scripts", notice };
}

function optionFlag(long: string, doc: string): NodeFlagRow {
  return { long, option: long.replaceAll("-", "_"), argument: textArgument("a value"), doc };
}
function secretFlags(long: string, option: string, doc: string, brief?: string): readonly NodeFlagRow[] {
  return [
    { ...optionFlag(long, `${doc}. It shows in the process list while the program starts`), option },
    {
      long: `${long}-file`,
      option: `${option}_file`,
      argument: fileName,
      doc: `a file with ${doc}`,
      ...brief && { brief },
    },
  ];
}

/** The flags of C Dynomite. Only these can be abbreviated. */
const classicRows: readonly NodeFlagRow[] = [
  { short: "h", long: "help", doc: "print a short help and exit; --help options prints everything" },
  { short: "V", long: "version", doc: "print the version and exit" },
  {
    short: "t",
    long: "test-conf",
    doc: "check the configuration, print every problem in it and the ring, and exit",
  },
  {
    short: "d",
    long: "daemonize",
    doc: "run as a daemon; returns when the node is ready or has failed to start",
  },
  { short: "D", long: "describe-stats", doc: "print a description of the statistics and exit" },
  {
    short: "v",
    long: "verbosity",
    argument: numberArgument(verbosity),
    doc: `log level from 0 to ${VERBOSITY_MAX} (default: ${VERBOSITY_DEFAULT}): 1 errors, 4 warnings, 5 notices, ` +
      "6 information, 7 and above debug lines",
  },
  {
    short: "o",
    long: "output",
    argument: fileName,
    doc: "log file (default: stderr)",
  },
  {
    short: "c",
    long: "conf-file",
    option: "conf_file",
    argument: fileName,
    doc: "configuration file (default: DYNOMITE_CONF_FILE, else conf/dynomite.yml if it exists, else the built-in one)",
    brief: "configuration file",
  },
  { short: "p", long: "pid-file", argument: fileName, doc: "pid file (default: none)" },
  {
    short: "s",
    long: "stats-port",
    option: "stats_port",
    argument: numberArgument(integer(1, 65535)),
    doc: "port of the stats listener; overrides stats_listen",
  },
  {
    short: "a",
    long: "stats-addr",
    option: "stats_addr",
    argument: { shown: "S", type: host },
    doc: "address of the stats listener; overrides stats_listen",
  },
  { short: "g", long: "gossip", option: "enable_gossip", doc: "enable gossip; the same as enable_gossip: true" },
  obsolete("i", "stats-interval", integer(0, 2147483647), "statistics are computed for each request"),
  obsolete(
    "m",
    "mbuf-size",
    integer(512, 512000, 16),
    "buffers grow and shrink by themselves; see the option buffer_budget",
  ),
  obsolete("M", "max-msgs", integer(100000, 1000000), "see the options max_client_pending and max_link_pending"),
  obsolete(
    "x",
    "admin-operation",
    integer(1, 2147483647),
    "there is no admin mode; every node routes every key to its replicas",
  ),
];

const addedRows: readonly NodeFlagRow[] = [
  {
    long: "port",
    option: "port",
    argument: numberArgument(integer(1, 65535)),
    doc: "port for clients; overrides the port in listen",
    brief: "port for clients (default: 8102)",
  },
  {
    long: "data",
    option: "data",
    argument: fileName,
    doc: "keep the data in this file, with the embedded engine (default: dynomite.db). In front of a server, only " +
      "the cluster's state and the backlog are kept, in this path plus .cluster and -backlog",
    brief: "keep the data in this file (default: dynomite.db)",
  },
  {
    ...optionFlag("host", "found or join a cluster; other nodes reach this node at this name or name:port"),
    brief: "found a cluster, as the node with this name",
  },
  {
    ...optionFlag("join", "with --host: one or more nodes of the cluster, separated by commas"),
    brief: "with --host: join the cluster of these nodes",
  },
  ...secretFlags("secret", "secret", "the secret of the cluster", "a file with the secret that all nodes share"),
  ...secretFlags("password", "requirepass", "the password of clients"),
  ...secretFlags("token", "admin_token", "the admin token of the stats port"),
  {
    long: "insecure",
    option: "insecure",
    doc: "accept connections from other machines without --password and --token",
  },
  optionFlag("rack", "the rack of this node (default with --host: chosen by the cluster)"),
  optionFlag("datacenter", "the datacenter of this node (default with --host: the same as the node that it joins)"),
  optionFlag("copies", "with --host: the replication factor, or racks per datacenter (default: 3)"),
  optionFlag("workers", "the number of processes that serve clients, or auto for one per core (default: 1)"),
  {
    long: "standalone-port",
    option: "standalone_port",
    doc: "the client port is a standalone Redis; cluster clients start at port 18102",
    brief: "appear to clients as a standalone Redis",
  },
  { long: "spare", option: "spare", doc: "with --join: wait until this node can replace another one" },
  optionFlag("replace-after", "with --spare: replace a node that has been down for this time, such as 30m"),
  {
    long: "new-cluster",
    option: "new_cluster",
    doc: "with --host: found a cluster even if another cluster expects a member at this address",
  },
  {
    long: "hold-upgrade",
    option: "hold_upgrade",
    doc: "keep the way back to the previous release open until dynomite finish-upgrade",
  },
  {
    long: "lose-keys",
    option: "lose_keys",
    doc: "start even if that drops this node's keys, or a lost member's writes",
  },
  optionFlag("servers", "keep the data in the Redis or Memcached server at this host:port; embedded: only in memory"),
  {
    long: "set",
    field: "settings",
    argument: { shown: "key=value", type: setting },
    doc:
      "set any option; may be repeated. With --generate-cluster it is for all nodes, and the value can contain the " +
      "placeholders of --hosts, and {host}: --set servers=embedded:/var/lib/dynomite/{n}.db",
    repeated: true,
  },
  {
    long: "generate-tokens",
    argument: numberArgument(integer(1, 65536)),
    doc: "print the tokens for a rack of N nodes with equal shares, one per line, and exit",
  },
  {
    long: "generate-cluster",
    argument: { shown: "S", type: clusterLayout },
    doc: "write a configuration file for each node of a cluster and exit. The cluster is described as " +
      "datacenter:RACKSxNODES, such as dc1:3x2,dc2:3x2",
  },
];

/** Valid only together with --generate-cluster. */
const clusterRows: readonly FlagRow[] = [
  {
    long: "output-dir",
    argument: textArgument("a folder"),
    doc: "the folder for the files; existing files are never overwritten",
  },
  {
    long: "hosts",
    argument: textArgument(`${expectedHosts}, or @file with one host per line`),
    doc: `the hosts of the nodes (default: 127.0.0.1): ${expectedHosts}, or @file with one ` +
      "host per line. Placeholders: {n} is the number of the node in the cluster, {dc} of the datacenter, {rack} of the " +
      "rack in its datacenter, {node} of the node in its rack, all from 1; {datacenter} is the datacenter's name. Nodes " +
      "on the same host get ports 10 apart",
  },
  {
    long: "tokens-per-node",
    argument: numberArgument(integer(1, 1024)),
    doc: "tokens (virtual nodes) per node (default: 1, the maximum of C Dynomite)",
  },
  {
    long: "tls",
    doc: "also write a certificate for each node, and the CA that signs them (ca.crt and " +
      "ca.key). The nodes then accept only peers with TLS",
  },
  {
    long: "redis-cluster",
    doc: "set redis_cluster: true and hash: redis_slots, which saves Redis Cluster clients a hop. The hash " +
      "can't be changed later",
  },
];

const rows: readonly NodeFlagRow[] = [
  ...classicRows,
  ...[...addedRows, ...clusterRows.map((row) => ({ ...row, doc: `with --generate-cluster: ${row.doc}` }))]
    .map((row) => ({ ...row, wholeName: true } as const)),
  { long: "daemon-child", doc: "", hidden: true },
  { long: "worker-child", doc: "", hidden: true },
  { long: "stop-with-stdin", doc: "", hidden: true },
  { long: "proxy-offset", argument: numberArgument(integer(1, 65_534)), doc: "", hidden: true },
];

/** `-v, --verbosity=N` and what it does, for each visible flag. */
export function describeFlags(): readonly HelpEntry[] {
  return describeFlagRows(rows);
}
/** The entries of the short help: the flags that most users need. */
export function describeCommonFlags(): readonly HelpEntry[] {
  return describeFlagRows(rows.flatMap((row) => row.brief === undefined ? [] : [{ ...row, doc: row.brief }]));
}

/**
 * Parses the arguments after the program's name.
 *
 * @throws {FlagError} for an invalid argument.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * assertEquals(parseFlags(["-dv7", "--conf-file=node.yml"]).verbosity, 7);
 * ```
 */
export function parseFlags(args: readonly string[]): Flags {
  let helpOptions = false;
  const { values, notices } = readArguments(rows, args, (argument) => {
    helpOptions = argument === "options";
    if (!helpOptions) throw unexpectedArgument(argument);
  });
  if (helpOptions && values.help !== true) throw unexpectedArgument("options");
  checkClusterFlags(values);
  const switches = Object.fromEntries(rows.filter((row) => !row.argument).map((row) => [fieldOf(row), false]));
  const defaults: Partial<Flags> = { ...switches, verbosity: VERBOSITY_DEFAULT, settings: [] };
  return { ...defaults, ...values, options: optionsOf(values), helpOptions, notices } as Flags;
}

function optionsOf(values: Readonly<Record<string, unknown>>): Settings {
  const settings = values.settings as readonly ClusterSetting[] | undefined ?? [];
  const flag = settings.find(({ key, value }) => value !== "" && flagOnlyKeys.some((flag) => flag === key));
  if (flag !== undefined && values.generateCluster === undefined) {
    throw new FlagError(`option --set: expected an option, got ${flag.key}; use --${flag.key.replace("_", "-")}`);
  }
  const given = rows.filter((row) => row.option !== undefined && values[fieldOf(row)] !== undefined);
  return Object.fromEntries([
    ...settings.map(({ key, value }) => [key, value]),
    ...given.map((row) => [row.option, String(values[fieldOf(row)])]),
  ]);
}

function checkClusterFlags(values: Readonly<Record<string, unknown>>): void {
  if (values.generateCluster === undefined) {
    const misplaced = clusterRows.find((row) => values[fieldOf(row)] !== undefined);
    if (misplaced !== undefined) throw new FlagError(`option --${misplaced.long} requires --generate-cluster`);
  } else if (values.generateTokens !== undefined) {
    throw new FlagError("options --generate-tokens and --generate-cluster can't be combined");
  } else if (values.outputDir === undefined) {
    throw new FlagError("option --generate-cluster requires --output-dir, the folder for its files");
  } else {
    const misplaced = addedRows.find((row) =>
      findOption(row.option?.replace(/_file$/, "") ?? "") && fieldOf(row) in values
    );
    if (misplaced !== undefined) {
      throw new FlagError(`option --${misplaced.long}: with --generate-cluster, use --set or --hosts`);
    }
  }
}

function unexpectedArgument(argument: string): FlagError {
  const near = suggest(argument, commands.map(({ name }) => name));
  const help = /\.ya?ml$/.test(argument)
    ? `; to use a configuration file, write -c ${argument}`
    : near === undefined
    ? ""
    : `; did you mean ${near}? A command must be the first argument`;
  return new FlagError(`unexpected argument "${argument}"${help}`);
}
