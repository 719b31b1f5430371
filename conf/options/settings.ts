/** Options outside a configuration file: from flags, from the environment, and the defaults that `host` implies. */
import { parse as parseYaml } from "@std/yaml";
import { addressOf, isLocal } from "../../core/system/transport.ts";
import type { ConfProblem } from "./conf_error.ts";
import type { Option } from "./option.ts";
import { optionRows, options } from "./schema.ts";
import { suggestOption } from "./parse.ts";
import { boolean, peerAddress, Problem } from "./value_types.ts";

/** The text of each value, by the name of its option or one of `flagOnlyKeys`. */
export type Settings = Readonly<Record<string, string>>;

/** These flags change a part of an option, or say where the options are. */
export const flagOnlyKeys = ["conf_file", "data", "port", "stats_addr", "stats_port"] as const;
/** Each can also be read from the file that `NAME_file` names. */
export const secretKeys: readonly string[] = optionRows.filter(([, { secret }]) => secret).map(([, { key }]) => key);

/** A shorter prefix would clash with the variables of applications, and those that Kubernetes sets for a service. */
const PREFIX = "DYNOMITE_CONF_";
export const confVariables = `${PREFIX}*`;
/** Names the configuration file for a command line without `-c`. The image sets it. */
export const fileVariable = `${PREFIX}FILE`;

/** What a busy node needs besides its keys. */
const PROCESS_BYTES = 600 * 2 ** 20;
/** What each worker after the first adds to that. */
export const WORKER_BYTES = 300 * 2 ** 20;

/** Omits the flags that apply to one start only. */
export function withoutConsents({ lose_keys: _losesKeys, new_cluster: _isNew, ...flags }: Settings): Settings {
  return flags;
}

export function variableOf(key: string): string {
  return PREFIX + key.toUpperCase();
}

/** Undefined if the variable is empty, or without the permission to read it. */
export function readVariable(variable: string): string | undefined {
  return Deno.permissions.querySync({ name: "env", variable }).state === "granted" && Deno.env.get(variable) ||
    undefined;
}

const variableKeys = [...optionRows.map(([, { key }]) => key), ...secretKeys.map((key) => `${key}_file`), "data"];

/** The options that the environment sets. */
export function readVariables(): Settings {
  const entries = variableKeys.map((key) => [key, readVariable(variableOf(key))]);
  return Object.fromEntries(entries.filter(([, value]) => value));
}

/** The names of all variables; none in a process that may not list them, such as a worker. */
export function listVariables(): readonly string[] {
  if (Deno.permissions.querySync({ name: "env" }).state === "prompt") return [];
  try {
    return Object.keys(Deno.env.toObject());
  } catch (error) {
    // `--ignore-env` and `--deny-env` have the same state.
    if (error instanceof Deno.errors.NotCapable) return [];
    throw error;
  }
}

/** A problem for each variable that has the prefix, but sets nothing. Its value may be a password, and isn't shown. */
export function findUnknownVariables(names: readonly string[]): ConfProblem[] {
  const known = [...variableKeys.map(variableOf), fileVariable];
  return names.filter((name) => name.startsWith(PREFIX) && !known.includes(name)).map((name) => {
    const near = suggestOption(name.slice(PREFIX.length), [...secretKeys.map((key) => `${key}_file`), "data", "file"]);
    const help = near === undefined
      ? "`dynomite --help options` lists all options"
      : `did you mean ${variableOf(near)}?`;
    return { line: 0, key: "", text: `unknown variable; ${help}`, source: name };
  });
}

/** An option that has a list takes one as in a file: `[a, b]`. Returns undefined if that is invalid. */
export function readSetting(
  { shape }: Pick<Option<unknown>, "shape">,
  text: string,
): string | readonly string[] | undefined {
  if (shape === "scalar" || !/^\[.*\]$/s.test(text.trim())) return text;
  try {
    const items = parseYaml(text, { schema: "failsafe" }) as unknown[];
    return items.length > 0 && items.every((item) => typeof item === "string") ? items : undefined;
  } catch {
    return undefined;
  }
}

/** The defaults of the embedded engine under this memory limit. `workers`: the text of that option. */
export function memoryDefaults(limitBytes: number, workers = "1"): Settings {
  if (limitBytes > 2 ** 40) return {};
  const rest = limitBytes - PROCESS_BYTES - ((Number(workers) || navigator.hardwareConcurrency) - 1) * WORKER_BYTES;
  return { data_store_maxmemory: String(Math.floor(Math.min(Math.max(rest, limitBytes / 8), limitBytes * 3 / 4))) };
}

/** Omits an inherited `data_store_maxmemory` that doesn't fit under this node's memory limit. */
export function withinMemory(inherited: Settings, limitBytes: number): Settings {
  const { data_store_maxmemory: text = "0", ...others } = inherited;
  const bytes = Number(options.maxMemoryBytes.type.parse(text)) || Infinity;
  return limitBytes > 2 ** 40 || bytes <= limitBytes * 3 / 4 ? inherited : others;
}

/** The options of those ports that no password or token protects. */
export function unprotectedPorts(textOf: (key: string) => string | undefined): string[] {
  return [
    ...(textOf("requirepass") ?? textOf("aclfile")) === undefined ? ["listen"] : [],
    ...textOf("admin_token") === undefined ? ["stats_listen"] : [],
  ];
}

/** The defaults of a node with `host`. A port is open to other machines only if something protects it. */
export function defaultsWithHost(textOf: (key: string) => string | undefined): Settings {
  const parsed = peerAddress.parse(textOf("host")!);
  const own = parsed instanceof Problem ? { kind: "tcp", host: "127.0.0.1", port: 1 } as const : parsed;
  const isInsecure = boolean.parse(textOf("insecure") ?? "false") === true;
  // The name may stand for a router's address, or for another one after a restart.
  const anywhere = own.host.includes(":") ? "::" : "0.0.0.0";
  const at = (port: number, isOpen: boolean) =>
    addressOf({ host: isLocal(own) ? own.host : isOpen || isInsecure ? anywhere : "127.0.0.1", port });
  const isRedis = options.dataStore.type.parse(textOf("data_store") ?? "redis") === "redis";
  return {
    listen: at(8102, !unprotectedPorts(textOf).includes("listen")),
    dyn_listen: at(own.port, true),
    stats_listen: at(22222, !unprotectedPorts(textOf).includes("stats_listen")),
    replication: "ordered",
    enable_gossip: "true",
    gos_interval: "1000",
    gos_forget_after: "0",
    hash_tag: "{}",
    coalesce_requests: "true",
    ...isRedis && { hash: "redis_slots", redis_cluster: "true", auto_keep_together: "true" },
  };
}
