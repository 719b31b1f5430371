/** Determines what a configuration reload changes in a running node. conf/setup/reload.ts applies the result. */
import { isOfServer } from "./cluster_options.ts";
import { formatField } from "./describe.ts";
import { type Conf, type ConfField, optionRows, options } from "./schema.ts";

/** True if the option can change without a restart. `first` is the configuration at startup. */
type Condition = (current: Conf, next: Conf, first: Conf) => boolean;

const always: Condition = () => true;
const isEmbedded: Condition = ({ server }) => server.kind === "embedded";
/** The option can name another file, but can't be added or removed, because that decides which ports use TLS. */
const staysSet = (field: ConfField): Condition => (current, next) =>
  current[field] !== undefined && next[field] !== undefined;
const hasWorkers = ({ workers, dynSeeds }: Conf) => workers > 1 || dynSeeds.some((seed) => seed.workers !== undefined);

/** The options that can change while a node runs, and when. */
const conditions = {
  readConsistency: always,
  writeConsistency: always,
  readLease: always,
  // A restart would make a leaderless node miss writes.
  replication: (_, next) => next.replication === "ordered",
  timeoutMs: (current, next) => current.timeoutMs > 0 && next.timeoutMs > 0,
  clientConnections: always,
  clientIdleTimeoutMs: always,
  clientOutputLimits: always,
  clientRateLimit: always,
  clientIdentity: always,
  maxMemoryBytes: isEmbedded,
  maxMemoryPolicy: isEmbedded,
  dataStoreSync: (current) => !isOfServer("dataStoreSync", current),
  copyRate: always,
  requirepass: always,
  adminToken: always,
  tlsCertFile: staysSet("tlsCertFile"),
  tlsKeyFile: staysSet("tlsKeyFile"),
  tlsClientCaFile: staysSet("tlsClientCaFile"),
  tlsCaFile: staysSet("tlsCaFile"),
  datastoreCaFile: staysSet("datastoreCaFile"),
  // A node that starts without peers reserves no buffer memory for them.
  dynSeeds: (current, next, first) =>
    current.dynSeedProvider === "simple_provider" && !hasWorkers(current) && !hasWorkers(next) &&
    (first.dynSeeds.length > 0 || current.enableGossip),
  slowlogSlowerThanUs: always,
  slowlogLengthMax: always,
  hotkeysSampleEvery: always,
  traceSampleEvery: always,
  logFormat: always,
  logAdminCommands: always,
} satisfies Partial<Record<ConfField, Condition>>;

export type LiveField = keyof typeof conditions;

export const liveKeys: readonly string[] = Object.keys(conditions).map((field) => options[field as LiveField].key);

/** What a reload has done, by the names of the options in files. */
export interface Reloaded {
  /** The options whose new values are now in effect. */
  readonly applied: readonly string[];
  /** The options that have changed, but keep their old values until the next restart. */
  readonly needsRestart: readonly string[];
}

export interface ReloadPlan extends Reloaded {
  /** The current configuration, with the new values of `fields`. */
  readonly conf: Conf;
  readonly fields: readonly LiveField[];
}

export function planReload(current: Conf, next: Conf, first: Conf = current): ReloadPlan {
  const changed = optionRows.filter(([field, option]) => {
    const textIn = (conf: Conf) => formatField(option, conf[field as ConfField]).join("\n");
    return option.notice === undefined && textIn(current) !== textIn(next);
  }).map(([field]) => field as ConfField);
  const isLive = (field: ConfField): field is LiveField =>
    (conditions as Partial<Record<ConfField, Condition>>)[field]?.(current, next, first) === true;
  const fields = changed.filter(isLive);
  const keyOf = (field: ConfField) => options[field].key;
  const needsRestart = changed.filter((field) => !isLive(field)).map(keyOf);
  const kept = needsRestart.map((key) => [key, current.sources?.[key] ?? "default"]);
  // A program changes a copy of the configuration, without its sources.
  const edited = next.sources === current.sources ? fields.map((field) => [keyOf(field), "program"]) : [];
  const sources = next.sources && { sources: { ...next.sources, ...Object.fromEntries([...kept, ...edited]) } };
  return {
    conf: { ...current, ...sources, ...Object.fromEntries(fields.map((field) => [field, next[field]])) },
    fields,
    applied: fields.map(keyOf),
    needsRestart,
  };
}

/** `changed: timeout; a restart is needed for: listen` */
export function describeReload({ applied, needsRestart }: Reloaded): string {
  const changed = applied.length === 0 ? "no option has changed" : `changed: ${applied.join(", ")}`;
  return needsRestart.length === 0 ? changed : `${changed}; a restart is needed for: ${needsRestart.join(", ")}`;
}
