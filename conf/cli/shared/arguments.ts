/** The arguments that all commands share: the node to query, by address or by its configuration file, and its token. */
import { FlagError, type FlagRow, readArguments, textArgument } from "./getopt.ts";
import { loadProgramConf, recallForCommand } from "../../options/load.ts";
import { nodeFileOf } from "../../options/node_file.ts";
import { exists } from "../../options/text_file.ts";
import type { Conf } from "../../options/schema.ts";
import type { CredentialName } from "../../../core/contracts/credential.ts";
import { describeReadError } from "../../../core/system/read_error.ts";
import { lacksIpv6 } from "../../../core/net/deno_transport.ts";
import { reachableHost } from "../../../core/system/transport.ts";
import { integer, Problem, tcpAddress } from "../../options/value_types.ts";
import { AdminClient, type AdminClientOptions, type TcpAddress } from "./admin_client.ts";
import { type Command, type CommandName, commands, type LocalCommand } from "./command.ts";
import { secretsOf } from "../../../core/contracts/secrets.ts";

export interface CommonArguments {
  readonly help?: true;
  /** The positional arguments before the address, such as a file name. */
  readonly operands?: readonly string[];
  /** The stats port of the node; by default that of the configuration. */
  readonly address: TcpAddress | undefined;
  /** The address begins with https://. */
  readonly isSecure: boolean;
  readonly caFile?: string;
  readonly confFile?: string;
  readonly data?: string;
  readonly token?: string;
  readonly user?: string;
  readonly passwordFile?: string;
  readonly timeoutMs?: number;
}

/** The environment variable that holds the token. */
export const tokenVariable = "DYNOMITE_ADMIN_TOKEN";

const DEFAULT_TIMEOUT_MS = 2_000;

const helpFlag: FlagRow = { short: "h", long: "help", doc: "show this help" };
/** The flags of every command that queries a node. */
export const commonFlags: readonly FlagRow[] = [
  helpFlag,
  {
    short: "c",
    long: "conf-file",
    argument: textArgument("a file name"),
    doc: "query the node of this configuration file: stats_listen is its address and admin_token its token",
  },
  {
    long: "data",
    argument: textArgument("a file name"),
    doc: "query the node that was started with --host and this --data",
    wholeName: true,
  },
  {
    long: "token",
    argument: textArgument("a token"),
    doc: `the admin_token of the node. It shows in the process list at the start: prefer ${tokenVariable} or -c`,
  },
  {
    long: "password-file",
    argument: textArgument("a file name"),
    doc: "a file with the password for the client port, and for a stats port without a token (default: requirepass " +
      "with -c)",
  },
  { long: "user", argument: textArgument("a name"), doc: "the user that has this password" },
  {
    long: "ca-file",
    argument: textArgument("a file name"),
    doc: "CA certificates to trust, if the stats port uses HTTPS (default: tls_ca_file with -c)",
  },
  {
    long: "timeout",
    field: "timeoutMs",
    argument: { shown: "MS", type: integer(1, 3_600_000) },
    doc: `milliseconds to wait for a response (default: ${DEFAULT_TIMEOUT_MS}; longer for config, rotate and home)`,
  },
];

export type Described =
  & Pick<Command | LocalCommand, "isLocal" | "flags" | "details">
  & Pick<Command, "operands" | "subcommands" | "insteadOfOperands" | "operandsWith">;

export function flagsOf({ flags, isLocal }: Described): readonly FlagRow[] {
  return [...flags, ...isLocal ? [helpFlag] : commonFlags];
}

/**
 * Parses the arguments after the name of a command.
 *
 * @throws {FlagError} if one is invalid.
 */
export function readCommand(args: readonly string[], command: Described): CommonArguments {
  let address: TcpAddress | undefined;
  let isSecure = false;
  const operands: string[] = [];
  const { values } = readArguments(flagsOf(command), args, (argument) => void operands.push(argument));
  const subcommand = Object.entries(command.subcommands ?? {}).find(([name]) => name === operands[0])?.flat();
  const names = command.insteadOfOperands?.some((flag) => flag in values)
    ? []
    : subcommand ?? command.operandsWith?.(values) ?? command.operands ?? [];
  const unpaired = names.find((name, i) => name.includes("=") && operands[i]?.includes("=") === false);
  if (unpaired !== undefined) throw new FlagError(`expected ${unpaired}`);
  for (const argument of operands.splice(names.length)) {
    if (command.isLocal) throw new FlagError(`unexpected argument "${argument}"; expected only options`);
    if (address !== undefined) throw new FlagError(`unexpected argument "${argument}"; expected one address`);
    address = parseAddress(argument);
    isSecure = argument.startsWith("https://");
  }
  const missing = names.find((_, i) => !operands[i]);
  if (missing !== undefined && !values.help) throw new FlagError(`expected ${missing}`);
  return { ...values, ...names.length === 0 ? {} : { operands }, address, isSecure };
}

/** Accepts `host:port` and URLs, as copied from a browser. */
function parseAddress(text: string): TcpAddress {
  const address = tcpAddress.parse(text.replace(/^https?:\/\//, "").replace(/\/.*$/, ""));
  if (address instanceof Problem) throw new FlagError(`address: ${address.text}`);
  return address as TcpAddress;
}

/**
 * The client for the node that the arguments name. Without an address and `-c` it is the node of the default
 * configuration.
 *
 * @throws {ConfError} if the configuration is needed and invalid.
 */
export async function connect(given: Partial<CommonArguments>): Promise<AdminClient> {
  const { address, isSecure, caFile, timeoutMs } = given;
  const httpsWith = async (path: string | undefined, anyHost: boolean) => {
    if (path === undefined) throw new FlagError("the stats port uses HTTPS: expected --ca-file");
    return { ca: await readCaFile(path), anyHost };
  };
  const conf = await findConf(given);
  const options = { ...await credentialOf(given, conf), timeoutMs: timeoutMs ?? DEFAULT_TIMEOUT_MS };
  if (conf === undefined) {
    return new AdminClient(address!, { ...options, https: isSecure ? await httpsWith(caFile, false) : undefined });
  }
  const https = conf.statsTls ? await httpsWith(caFile ?? conf.tlsCaFile, address === undefined) : undefined;
  const listener = conf.statsListen as TcpAddress;
  // The node:http of older runtimes hangs on an IPv6 address.
  const needsIpv4 = listener.host === "::" && (/^2\.[67]\./.test(Deno.version.deno) || lacksIpv6());
  const own = { ...listener, host: needsIpv4 ? "127.0.0.1" : reachableHost(listener.host) };
  return new AdminClient(address ?? own, { ...options, https });
}

/** The secret precedes a password, whose user may lack permissions. */
async function credentialOf(
  given: Partial<CommonArguments>,
  conf: Conf | undefined,
): Promise<Pick<AdminClientOptions, "token" | "secret" | "login">> {
  const token = given.token ?? environmentToken() ?? conf?.adminToken;
  if (token !== undefined) return { token };
  if (conf?.secret !== undefined) return { secret: conf.secret };
  const password = await readPassword(given, conf);
  return password === undefined ? {} : { login: { user: given.user ?? "", password } };
}

/** The password of `--password-file`, or else of the configuration. */
export async function readPassword(
  given: Partial<CommonArguments>,
  conf: Conf | undefined,
): Promise<string | undefined> {
  const password = await readFlagFile(given.passwordFile) ?? conf?.requirepass;
  if (given.user !== undefined && password === undefined) throw new FlagError("--user needs --password-file");
  return password;
}

/** The content of a file that a flag names, without a last line break. */
export async function readFlagFile(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const text = await Deno.readTextFile(path).catch((error) => {
    throw new FlagError(`can't read ${path}: ${describeReadError(error)}`);
  });
  return text.replace(/\r?\n$/, "");
}

/** The configuration of the node to query; undefined if the arguments only have its address. */
export async function findConf({ address, confFile, data }: Partial<CommonArguments>): Promise<Conf | undefined> {
  if (address !== undefined && confFile === undefined && data === undefined) return undefined;
  // A command opens no port, so the check for unprotected ports doesn't apply.
  const flags = { insecure: "true", ...confFile && { conf_file: confFile }, ...data && { data } };
  const { conf, remembered } = await loadProgramConf(flags, undefined, { recall: recallForCommand });
  if (conf.host !== undefined) {
    const current = (name: CredentialName, configured: string | undefined) =>
      (remembered.credentials?.changes.find((change) => change.name === name)?.value ?? configured) || undefined;
    return {
      ...conf,
      requirepass: current("requirepass", conf.requirepass),
      adminToken: current("admin_token", conf.adminToken),
      secret: conf.secret && secretsOf(conf.secret, remembered.credentials)[0],
    };
  }
  if (data === undefined || confFile !== undefined) return conf;
  const found = exists(nodeFileOf(data)) ? "is that of a static node, so add its -c FILE" : "doesn't exist";
  throw new FlagError(
    `--data: expected the file of a node with --host, but ${nodeFileOf(data)} ${found}. ` +
      "If the node is still waiting to join, omit --data",
  );
}

async function readCaFile(path: string): Promise<string> {
  return await Deno.readTextFile(path).catch((error) => {
    throw new FlagError(`certificates ${path}: ${describeReadError(error)}`);
  });
}

function environmentToken(): string | undefined {
  try {
    return Deno.env.get(tokenVariable) || undefined;
  } catch (error) {
    // Started without the permission to read it.
    if (error instanceof Deno.errors.NotCapable) return undefined;
    throw error;
  }
}

/** What a command does, in sentences. */
export function describePurpose(name: CommandName, { details }: Described): string {
  const { doc } = commands.find((command) => command.name === name)!;
  return `${doc[0]!.toUpperCase()}${doc.slice(1)}.${details === undefined ? "" : ` ${details}`}`;
}
