/**
 * Reads configurations. For the program, each of these takes precedence over those before it:
 *
 *     the defaults, what the cluster has passed on, the file, earlier flags (node_file.ts), the environment, the flags
 */
import { changedValues } from "../../core/contracts/secrets.ts";
import { workersFolder } from "../../core/system/data_file_names.ts";
import { memoryLimit } from "../../core/system/deno_process.ts";
import { messageOf } from "../../core/system/logger.ts";
import { ConfError } from "./conf_error.ts";
import builtInText from "../dynomite.yml" with { type: "text" };
import { DEFAULT_DATA, withRealPath } from "./data_path.ts";
import { emptyNodeFile, type NodeFile, nodeFileOf, readNodeFile } from "./node_file.ts";
import { type Entries, parseAmended, parseConf, type ParsedConf, readEntries } from "./parse.ts";
import { type Conf, findOption, type Values } from "./schema.ts";
import {
  defaultsWithHost,
  fileVariable,
  findUnknownVariables,
  flagOnlyKeys,
  listVariables,
  memoryDefaults,
  readSetting,
  readVariable,
  readVariables,
  secretKeys,
  type Settings,
  unprotectedPorts,
  variableOf,
  withinMemory,
} from "./settings.ts";
import { exists, readTextFile, readTextFileSync } from "./text_file.ts";
import { canSharePorts, dataStoreAddress, Problem, workerCount } from "./value_types.ts";
import { isSettable } from "./cluster_options.ts";

/** Used without `-c`, if it exists. */
const DEFAULT_PATH = "conf/dynomite.yml";

/** The flags that change a part of an option. */
const partialFlags = { data: "servers", port: "listen", stats_addr: "stats_listen", stats_port: "stats_listen" };

const BUILT_IN_NAME = "conf/dynomite.yml (built in)";
export const COMMAND_LINE = "the command line";

/**
 * Reads the configuration file at `path`.
 *
 * @throws {ConfError} when the file can't be read, or with every problem in it.
 */
export async function loadConf(path: string, adjust?: (values: Values) => Values): Promise<ParsedConf> {
  return parseConf(await readConfFile(path), path, adjust);
}
function readConfFile(path: string): Promise<string> {
  return readTextFile(path).catch((error) => {
    throw new ConfError(path, [{ line: 0, key: "", text: error.message }]);
  });
}

export interface ProgramConf extends ParsedConf {
  /** The name of the file, of the built-in configuration, or `COMMAND_LINE`. */
  readonly source: string;
  /** Log lines about probable mistakes. */
  readonly warnings: readonly string[];
  /** The options that the operator has set. */
  readonly chosen: ReadonlySet<string>;
  /** For a node with `host`: its node file, merged with these flags. `nodeFile` is the path, if it has `--data`. */
  readonly remembered: NodeFile;
  readonly nodeFile: string | undefined;
  /** The options that variables have set, without secrets. */
  readonly variables: Settings;
  /** True if the node's files are those of `DEFAULT_DATA`. */
  readonly hasDefaultData: boolean;
}

export interface LoadOptions {
  /** Reads the node file of a data file. */
  readonly recall?: (data: string) => NodeFile | undefined;
  /** If no option names a datastore, the keys are only in memory. */
  readonly lacksDefaultData?: boolean;
}

/**
 * Loads the program's configuration from the file that `-c` or else `fileVariable` names. Without those and `host`, it
 * uses `conf/dynomite.yml` in the working directory, or else the built-in configuration. `known` is used instead of
 * reading the node file.
 */
export async function loadProgramConf(
  flags: Settings,
  known?: NodeFile,
  { recall: read = (data) => readNodeFile(nodeFileOf(data)), lacksDefaultData }: LoadOptions = {},
): Promise<ProgramConf> {
  const unknown = findUnknownVariables(listVariables());
  if (unknown.length > 0) throw new ConfError(COMMAND_LINE, unknown);
  const variables = readVariables();
  const given = { ...variables, ...flags };
  let data = given.data ?? embeddedPathOf(given.servers);
  const recall = () => known ?? (data === undefined ? undefined : read(data)) ?? emptyNodeFile;
  let { conf_file: path, host } = merge(recall().flags, given);
  let [text, source] = await findText(path, host !== undefined);
  if (data === undefined && !given.servers && !lacksDefaultData && leavesDefaultData(text, source)) {
    data = DEFAULT_DATA;
    // As with `--data`, the remembered flags decide which file is read.
    const earlier = merge(recall().flags, given);
    if (path === undefined && (earlier.conf_file !== undefined || earlier.host !== host)) {
      ({ conf_file: path, host } = earlier);
      [text, source] = await findText(path, host !== undefined);
    }
  }
  let [remembered, chosen] = [emptyNodeFile, new Set<string>()];
  let warnings: string[] = [];
  let sources: Record<string, string> = {};
  const amend = (entries: Entries) => {
    const textOf = (key: string) => entries.has(key) ? String(entries.get(key)!.value) : undefined;
    const dataOfFile = embeddedPathOf(textOf("servers"));
    // A node with another datastore has nothing to do with the default file.
    if (dataOfFile !== DEFAULT_DATA || !given.servers) data ??= dataOfFile;
    const stored = recall();
    remembered = { ...stored, flags: merge(stored.flags, flags) };
    const nodeFile = () => data === undefined ? "the cluster" : nodeFileOf(data);
    const fromFile = new Map(entries);
    override(entries, remembered.flags, nodeFile);
    override(entries, variables, variableOf);
    override(entries, merge({}, flags), () => COMMAND_LINE);
    warnings = readSecrets(entries, source);
    // The image's file opens its ports, which `--host` allows only if they are protected. The others get its defaults.
    if (remembered.flags.host !== undefined && (path ?? remembered.flags.conf_file) === undefined) {
      for (const key of unprotectedPorts(textOf)) if (entries.get(key) === fromFile.get(key)) entries.delete(key);
    }
    // An explicit `auto` must not override the number of the cluster.
    if (textOf("databases")?.toLowerCase() === "auto") entries.delete("databases");
    chosen = new Set(entries.keys());
    const has = (settings: Settings, key: string) => Object.keys(settings).some((one) => optionOf(one) === key);
    const layers = [["flag", merge({}, flags)], ["variable", variables], ["remembered", remembered.flags]] as const;
    sources = Object.fromEntries(
      chosen.values().map((key) => [key, layers.find(([, layer]) => has(layer, key))?.[0] ?? "file"]),
    );
    for (const [flag, key] of Object.entries(partialFlags)) {
      const [layer] = layers.find(([, layer]) => flag in layer) ?? [];
      if (layer !== undefined) sources[key] = layer;
    }
    const servers = textOf("servers");
    if (servers !== undefined && !isEmbedded(servers)) {
      const text = whyNotBesideServer(entries.has("host"), data);
      if (text !== undefined) throw new ConfError(source, [{ line: 0, key: "servers", text }]);
    } else if (given.data !== undefined) {
      override(entries, { servers: `embedded:${data!.replace(/^[\d:]+$/, "./$&")}` }, () => COMMAND_LINE);
    }
    const unset = (settings: Settings) =>
      Object.fromEntries(Object.entries(settings).filter(([key]) => !entries.has(key)));
    if (entries.has("host")) {
      const inherited = unset({
        ...withinMemory(stored.inherited, memoryLimit()),
        ...changedValues(stored.credentials),
      });
      override(entries, inherited, nodeFile);
      for (const [key, text] of Object.entries(inherited)) {
        if (text !== (defaultsWithHost(textOf)[key] ?? findOption(key)?.[1].default)) sources[key] = "inherited";
      }
      const defaults = { ...defaultsWithHost(textOf), servers: data === undefined ? "embedded" : `embedded:${data}` };
      override(entries, unset(defaults), () => source);
    }
    if (textOf("workers")?.toLowerCase() === "auto") {
      // Each worker of a member owns keys, so it must return even on a machine with fewer cores.
      const [cores, former] = [workerCount.parse("auto") as number, stored.workers?.length ?? 1];
      if (!canSharePorts) warnings.push("workers: auto starts one worker, because more need Linux");
      else if (entries.has("host") && former > cores) {
        entries.set("workers", { ...entries.get("workers"), value: String(former) });
        warnings.push(
          `workers: auto keeps the ${former} workers that own keys, but this machine has cores for ${cores}`,
        );
      }
    }
    // Without `host`, a limit that the operator hasn't set only moves values to the file.
    const keepsAllKeys = embeddedPathOf(textOf("servers")) !== undefined &&
      (textOf("data_store_maxmemory_policy")?.toLowerCase() ?? "noeviction") === "noeviction";
    if (entries.has("host") ? isEmbedded(textOf("servers")!) : keepsAllKeys) {
      override(entries, unset(memoryDefaults(memoryLimit(), textOf("workers"))), () => source);
    }
  };
  const parsed = parseAmended(text, source, amend, (values) => withPorts(values, remembered.flags));
  const server = withRealPath(parsed.conf.server);
  const conf = { ...parsed.conf, server, sources, ...server.kind !== "embedded" && data && { dataPath: data } };
  const notices = [...parsed.notices, ...describeRemembered(remembered, given, sources)];
  const used = Object.entries(variables).filter(([key]) =>
    sources[optionOf(key)] === "variable" && !secretKeys.includes(key)
  );
  const recalled = { remembered, nodeFile: data && nodeFileOf(data), variables: Object.fromEntries(used) };
  return { ...parsed, conf, notices, source, warnings, chosen, ...recalled, hasDefaultData: data === DEFAULT_DATA };
}

/**
 * The node file of `data`, for a command: what the node got from variables counts as remembered flags. Undefined if the
 * file doesn't exist.
 */
export function recallForCommand(data: string): NodeFile | undefined {
  const file = readNodeFile(nodeFileOf(data));
  if (file === undefined) return undefined;
  // The node may be of another release, and have secret files that only it can see.
  const variables = Object.entries(file.variables ?? {}).filter(([key, text]) =>
    findOption(optionOf(key)) !== undefined && (!key.endsWith("_file") || exists(text))
  );
  // Old node files have no variables.
  const [host] = file.addresses;
  // A command joins nothing, and may lack the secret that `join` requires.
  const { join: _join, spare: _spare, replace_after: _after, ...flags } = merge(
    { ...host && { host }, ...file.flags },
    Object.fromEntries(variables),
  );
  return { ...file, flags };
}

/** Why a node in front of a server can't start with this `--data`; undefined if it can. */
function whyNotBesideServer(hasHost: boolean, data: string | undefined): string | undefined {
  if (data === undefined) {
    return hasHost ? "requires --data FILE: in FILE.cluster the node remembers which keys its server has" : undefined;
  }
  const hasKeys = !hasHost && (exists(data) || exists(workersFolder(data)));
  return hasKeys
    ? `names a server, but --data ${data} has the data of the embedded engine. ` +
      "To use that data, add --set servers=embedded; to use the server, choose another --data"
    : undefined;
}

/** Log lines that name the values which are in force although the start command doesn't have them. */
function describeRemembered({ flags, inherited }: NodeFile, given: Settings, sources: Settings): string[] {
  const list = (settings: Settings, isListed: (key: string) => boolean) =>
    Object.entries(settings).filter(([key]) => isListed(key)).map(([key, text]) =>
      secretKeys.includes(key) ? key : `${key}=${text}`
    ).join(", ");
  const earlier = list(flags, (key) => !Object.keys(given).map(optionOf).includes(optionOf(key)));
  const ofCluster = list(inherited, (key) => sources[key] === "inherited" && isSettable(findOption(key)?.[0] ?? ""));
  return [
    ...earlier && [`remembered from earlier commands: ${earlier}; --set NAME= clears one`],
    ...ofCluster && [`inherited from the cluster: ${ofCluster}; see dynomite config`],
  ];
}

/** For a configuration that is invalid: true if its readable parts ask for `log_format: json`. */
export async function asksForJsonLog(flags: Settings): Promise<boolean> {
  let given = { ...readVariables(), ...flags };
  try {
    const data = given.data ?? (given.servers ?? given.conf_file ? embeddedPathOf(given.servers) : DEFAULT_DATA);
    if (data !== undefined) given = merge(readNodeFile(nodeFileOf(data))?.flags ?? {}, given);
  } catch {
    // The node file is what is invalid.
  }
  const [text] = await findText(given.conf_file, given.host !== undefined).catch(() => [""]);
  return (given.log_format ?? /^[^#\n]*\blog_format"?: *["']?(\w+)/m.exec(text)?.[1])?.toLowerCase() === "json";
}

async function findText(path: string | undefined, hasHost: boolean): Promise<[text: string, source: string]> {
  path ??= readVariable(fileVariable);
  if (path === undefined && hasHost) return ["dyn_o_mite: {}", COMMAND_LINE];
  path ??= await Deno.stat(DEFAULT_PATH).then((info) => info.isFile ? DEFAULT_PATH : undefined, () => undefined);
  return path === undefined ? [builtInText, BUILT_IN_NAME] : [await readConfFile(path), path];
}

/** True if a configuration file names no datastore, or the default one. */
function leavesDefaultData(text: string, source: string): boolean {
  const servers = readEntries(text, source).get("servers");
  return servers === undefined || embeddedPathOf(String(servers.value)) === DEFAULT_DATA;
}
function isEmbedded(servers: string): boolean {
  const server = dataStoreAddress.parse(servers);
  return !(server instanceof Problem) && server.kind === "embedded";
}
function embeddedPathOf(servers = ""): string | undefined {
  const server = dataStoreAddress.parse(servers);
  return server instanceof Problem || server.kind !== "embedded" ? undefined : server.path;
}

/** A secret and its file are one option. */
function optionOf(key: string): string {
  return secretKeys.find((secret) => `${secret}_file` === key) ?? key;
}
/** An empty value removes an earlier one. */
function merge(earlier: Settings, later: Settings): Settings {
  const replaced = Object.keys(later).map(optionOf);
  const kept = Object.entries(earlier).filter(([key]) => !replaced.includes(optionOf(key)));
  return Object.fromEntries([...kept, ...Object.entries(later).filter(([, value]) => value !== "")]);
}

function override(entries: Entries, settings: Settings, sourceOf: (key: string) => string): void {
  for (const [key, text] of Object.entries(settings)) {
    if (flagOnlyKeys.some((flag) => flag === key)) continue;
    for (const other of entries.keys()) if (optionOf(other) === optionOf(key)) entries.delete(other);
    const option = findOption(key)?.[1];
    const value = option === undefined ? text : readSetting(option, text) ?? null;
    entries.set(key, { value, source: sourceOf(key) });
  }
}

/** Replaces each `NAME_file` entry with the secret in that file. Returns warnings. */
function readSecrets(entries: Entries, confSource: string): string[] {
  const warnings: string[] = [];
  for (const secret of secretKeys) {
    const key = `${secret}_file`;
    const { value, source } = entries.get(key) ?? {};
    if (!entries.delete(key)) continue;
    try {
      if (entries.has(secret)) throw new Error(`${secret} is set, too; expected only one of them`);
      const { text, warning } = parseSecretFile(secret, readTextFileSync(String(value)));
      if (warning !== undefined) warnings.push(`${value}: ${warning}`);
      entries.set(secret, { value: text, source: String(value) });
    } catch (error) {
      throw new ConfError(confSource, [{
        line: 0,
        key,
        text: `${value}: ${messageOf(error)}`,
        ...source && { source },
      }]);
    }
  }
  return warnings;
}

/** Returns the value of the option `key`. Whitespace around it is kept if the option allows that, as a password does. */
export function parseSecretFile(key: string, content: string): { text: string; warning?: string } {
  const text = content.replace(/[\r\n]+$/, "");
  if (text === text.trim()) return { text };
  const found = `${key} ${text === text.trimEnd() ? "has leading" : "has trailing"} spaces`;
  return findOption(key)![1].type.parse(text) instanceof Problem
    ? { text: text.trim(), warning: `${found}, which are ignored` }
    : { text, warning: `${found}, which are part of the password` };
}

function withPorts(written: Values, { port, stats_addr, stats_port }: Settings): Values {
  const values = { ...written };
  const { listen, statsListen: stats } = written;
  if (port !== undefined && listen?.kind === "tcp") values.listen = { ...listen, port: Number(port) };
  if (stats?.kind === "tcp") {
    values.statsListen = { kind: "tcp", host: stats_addr ?? stats.host, port: Number(stats_port ?? stats.port) };
  }
  return values;
}

/** The built-in configuration, but with the data in memory. */
export function defaultConf(): Conf {
  return parseAmended(builtInText, BUILT_IN_NAME, (entries) => entries.set("servers", { value: "embedded" })).conf;
}
