/** The options that a new node inherits from the member that it joins, unless it sets them itself. */
import { parse } from "valibot";
import { OWN_VERSION } from "../../../core/contracts/cluster_version.ts";
import { credentialsSchema } from "../../../core/contracts/credential.ts";
import { changedValues } from "../../../core/contracts/secrets.ts";
import { ALL_DATABASES, COMMON_DATABASES, configuredDatabases } from "../../options/databases.ts";
import { formatValue, layoutFields, settableFields, sourceOf, withChanges } from "../../options/cluster_options.ts";
import type { ProgramConf } from "../../options/load.ts";
import { type Conf, type ConfField, options } from "../../options/schema.ts";
import type { Settings } from "../../options/settings.ts";
import { settingsSchema } from "../../../core/contracts/setting.ts";
import type { StoredSettings } from "../../../core/node/settings/cluster_settings.ts";

const credentialFields = ["requirepass", "adminToken"] as const;

function textOf(conf: Conf, field: ConfField): string | undefined {
  return field === "databases" ? String(configuredDatabases(conf)) : formatValue(field, conf[field]);
}

/** What a member tells a new node: its configuration of the cluster's options, and the changes that override it. */
export function sharedOptions(conf: Conf, { settings, credentials }: StoredSettings): Settings {
  const hasDatabases = conf.dataStore === "redis" && conf.datastoreDatabase === 0;
  // The caller may have only the secret that is being replaced.
  const { secret: _, ...changed } = changedValues(credentials);
  const fields = [
    ...layoutFields.filter((field) => field !== "databases" || hasDatabases),
    ...credentialFields,
    ...settableFields.filter((field) => sourceOf(conf, field) !== "default"),
  ];
  return {
    ...Object.fromEntries(fields.map((field) => [options[field].key, textOf(conf, field)]).filter(([, text]) => text)),
    // The new node asks for its place with this number.
    copies: String(withChanges(conf, settings).copies),
    release: String(OWN_VERSION),
    ...changed,
    ...credentials && { credentials: JSON.stringify(credentials.changes) },
    ...settings && { settings: JSON.stringify(settings) },
  };
}

/** The cluster's changes. They replace those that the node has from an earlier cluster. */
export function inheritChanges({ settings = "[]", credentials = "[]" }: Settings): StoredSettings {
  return {
    settings: parse(settingsSchema, JSON.parse(settings)),
    credentials: { changes: parse(credentialsSchema, JSON.parse(credentials)), seen: {} },
    // It may be that of another cluster. The peers send it.
    state: undefined,
  };
}

/** The defaults that only new clusters get. The founder stores them as if it had inherited them, and passes them on. */
export function foundingOptions({ conf, chosen }: Pick<ProgramConf, "conf" | "chosen">): Settings {
  const isCache = conf.dataStore === "memcached" && conf.server.kind === "embedded";
  const { key } = options.maxMemoryPolicy;
  return isCache && !chosen.has(key) ? { [key]: "allkeys-lru" } : {};
}

/** Omits what a node inherits again when it is admitted. */
export function withoutClusterOptions(inherited: Settings): Settings {
  const keys = settableFields.map((field) => options[field].key);
  return withDatabases(Object.fromEntries(Object.entries(inherited).filter(([key]) => !keys.includes(key))));
}

/** Throws if the node has an option that contradicts its cluster. */
export function inherit(shared: Settings, { conf, chosen }: Pick<ProgramConf, "conf" | "chosen">): Settings {
  for (const field of layoutFields) {
    const { key } = options[field];
    // A member without databases doesn't pass it on.
    if (field === "databases" && !(key in shared)) continue;
    if (!chosen.has(key) || textOf(conf, field) === shared[key]) continue;
    throw new Error(`${key}: expected ${shared[key] ?? "none"}, as the cluster has, got ${textOf(conf, field)}`);
  }
  // A member of 0.7, which names no release, passes on `read_lease` even if no operator has set it.
  const settable = settableFields.filter((field) => field !== "readLease" || "release" in shared);
  const keys = [...layoutFields, ...credentialFields, ...settable].map((field) => options[field].key);
  // A node in front of a server has to set `databases`, and still has to know that its cluster passes it on.
  const isInherited = (key: string) => keys.includes(key) && (key === "databases" || !chosen.has(key));
  return Object.fromEntries(Object.entries(shared).filter(([key]) => isInherited(key)));
}

/** Replaces the inherited number of databases. */
export function withDatabases({ databases: _, ...inherited }: Settings, hasDatabase15 = false): Settings {
  return hasDatabase15 ? { ...inherited, databases: String(ALL_DATABASES) } : inherited;
}
/** False if this node lacks database 15 even in a cluster that has it. `inherit` refuses other differences. */
export function acceptsDatabase15({ conf, chosen }: ProgramConf): boolean {
  if (conf.dataStore !== "redis") return false;
  return chosen.has("databases") ? conf.databases !== COMMON_DATABASES : conf.server.kind === "embedded";
}
