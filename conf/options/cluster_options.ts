/** Which options belong to the cluster, and how its settings (core/node/settings/) store them. */
import type { Setting } from "../../core/contracts/setting.ts";
import { type Configuration, isEdited } from "../../core/contracts/precedence.ts";
import { parseMemory } from "../../core/lib/amounts.ts";
import { formatField } from "./describe.ts";
import type { Option } from "./option.ts";
import { type Conf, type ConfField, findOption, options } from "./schema.ts";
import { readSetting } from "./settings.ts";
import { AUTO, Problem } from "./value_types.ts";

/** The cluster's options that commands can change. */
export const settableFields = [
  "readConsistency",
  "writeConsistency",
  "readLease",
  "dataStoreSync",
  "maxMemoryBytes",
  "maxMemoryPolicy",
  "copies",
  "standalonePort",
  "sentinelMasters",
  "sentinelSpread",
  "autoKeepTogether",
  "atomicCommands",
  "strictOrder",
  "scriptPrivateCopies",
  "primaryTimeoutMs",
  "timeoutMs",
  "clientConnections",
  "clientIdleTimeoutMs",
  "clientRateLimit",
  "clientIdentity",
  "clientOutputLimits",
  "maxRequestBytes",
  "copyRate",
  "gossipIntervalMs",
  "phiThreshold",
  "forgetAfterMs",
  "slowlogSlowerThanUs",
  "slowlogLengthMax",
  "hotkeysSampleEvery",
  "traceSampleEvery",
  "logAdminCommands",
] as const satisfies readonly ConfField[];
export type SettableField = typeof settableFields[number];

/** The cluster's options that decide how its data is laid out. */
export const layoutFields = ["dataStore", "databases", "hash", "hashTag", "hashTagPrefixes"] as const;
/** The cluster's credentials, with their names for `dynomite rotate`. */
export const credentialFields: Readonly<Partial<Record<ConfField, string>>> = {
  requirepass: "password",
  adminToken: "token",
  secret: "secret",
};

export function isSettable(field: string): field is SettableField {
  return settableFields.some((settable) => settable === field);
}
export function scopeOf(field: string): "cluster" | "node" {
  const isFixed = [...layoutFields, "replication", "secureServerOption"].includes(field);
  return isSettable(field) || isFixed || field in credentialFields ? "cluster" : "node";
}

interface StoredForm {
  readonly name: string;
  write?(value: unknown): string;
  /** Converts a stored value to the option's notation. */
  read?(text: string): string;
}

const fsyncNames = new Map([["full", "always"], ["normal", "everysec"], ["off", "no"]]);

/** These are stored as Redis has them, because they also apply to a server. */
const datastoreForms: Readonly<Partial<Record<ConfField, StoredForm>>> = {
  maxMemoryBytes: { name: "maxmemory", write: String, read: (text) => String(parseMemory(text) ?? text) },
  maxMemoryPolicy: { name: "maxmemory-policy" },
  dataStoreSync: {
    name: "appendfsync",
    write: (level) => fsyncNames.get(level as string)!,
    read: (text) => fsyncNames.keys().find((level) => fsyncNames.get(level) === text.toLowerCase()) ?? text,
  },
};

/** True if a command that changes the option changes a setting of the node's server. */
export function isSetInServer(field: ConfField, { server }: Conf): boolean {
  return field in datastoreForms && server.kind !== "embedded";
}
/** True if a server has this setting in place of the node. Replicas in a Redis server wait for its fsyncs. */
export function isOfServer(field: ConfField, conf: Conf): boolean {
  const awaitsSyncs = field === "dataStoreSync" && conf.dataStore === "redis" && conf.replication !== "leaderless";
  return isSetInServer(field, conf) && !awaitsSyncs;
}

export function settingNameOf(field: SettableField): string {
  // For CONFIG SET, `timeout` is the time after which idle clients are closed.
  return field === "timeoutMs" ? "request_timeout" : datastoreForms[field]?.name ?? options[field].key;
}
export function fieldOfSetting(name: string): SettableField | undefined {
  return settableFields.find((field) => settingNameOf(field) === name);
}

/** Finds an option by its name, or by Redis' name if the values have the same notation. */
export function findField(name: string): ConfField | undefined {
  return name === "maxclients"
    ? "clientConnections"
    : findOption(name.replaceAll("-", "_"))?.[0] as ConfField | undefined;
}

/** Formats a value as for `--set`. Returns undefined if the option is unset. */
export function formatValue(field: ConfField, value: unknown): string | undefined {
  const items = formatField(options[field], value);
  return options[field].shape === "list" && items.length > 0 ? JSON.stringify(items) : items[0];
}
/** Parses a value as `--set` does. Returns a `Problem` if it is invalid. */
export function parseValue(field: SettableField, text: string): unknown {
  const option: Option<unknown> = options[field];
  const items = [readSetting(option, text) ?? ""].flat().map((item) => option.type.parse(item));
  return items.find((item) => item instanceof Problem) ?? (option.shape === "list" ? items : items[0]);
}

export function writeStored(field: SettableField, value: unknown): string {
  return datastoreForms[field]?.write?.(value) ?? formatValue(field, value)!;
}
/** Returns a `Problem` for a value that only Redis or a later version accepts. */
export function readStored(field: SettableField, text: string): unknown {
  return parseValue(field, datastoreForms[field]?.read?.(text) ?? text);
}

/** Where the configuration has an option from. */
export function sourceOf(conf: Conf, field: ConfField): string {
  const { key, type, default: text }: Option<unknown> = options[field];
  if (conf.sources !== undefined) return conf.sources[key] ?? "default";
  return formatValue(field, conf[field]) === (text && type.format(type.parse(text))) ? "default" : "program";
}

export function configurationOf(conf: Conf): Configuration {
  return Object.fromEntries(settableFields.map((field) => {
    const value = conf[field];
    // Stored changes have digests of these texts.
    const text = typeof value === "object" ? JSON.stringify(value) : String(value);
    const isOwn = !["default", "inherited"].includes(sourceOf(conf, field)) && !isOfServer(field, conf);
    return [settingNameOf(field), { text, isOwn }];
  }));
}

/** The configuration with which a node starts, given the changes in its node file. */
export function withChanges(conf: Conf, changes: readonly Setting[] = []): Conf {
  if (changes.length === 0) return conf;
  const configuration = configurationOf(conf);
  const entries = changes.flatMap((change) => {
    const field = fieldOfSetting(change.name);
    if (field === undefined || change.value === null || isEdited(configuration[change.name], change)) return [];
    const value = readStored(field, change.value);
    return value instanceof Problem ? [] : [[field, value]];
  });
  const changed: Conf = { ...conf, ...Object.fromEntries(entries) };
  // The node's own budget must hold the cluster's largest request.
  const { bufferBudgetBytes: budget, maxRequestBytes } = changed;
  return budget === AUTO ? changed : { ...changed, bufferBudgetBytes: Math.max(budget, maxRequestBytes) };
}
