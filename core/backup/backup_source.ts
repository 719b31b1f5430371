/** The reply to `DYNO_BACKUP SOURCE` (answers/backup.ts), in JSON. */
import { array, boolean, type InferOutput, number, object, optional, record, string, union } from "valibot";
import type { ConfigBody } from "../reports/admin_bodies.ts";
import { savedRules } from "./saved_rules.ts";
import { searchCommands } from "./saved_search.ts";

export const backupSource = object({
  /** The cluster's id, if it has one. */
  cluster: optional(string()),
  datacenter: string(),
  /** The client ports of the nodes that are ready. */
  nodes: array(object({ host: string(), port: number() })),
});
export type BackupSource = InferOutput<typeof backupSource>;

/** The cluster's options as a node uses them, by name. A credential's value says only whether there is one. */
export const clusterOptions = record(string(), object({ value: string(), isDefault: boolean() }));
export type ClusterOptions = InferOutput<typeof clusterOptions>;

/** Takes the rows of `dynomite config`. A node doesn't know the options that its server has in its place. */
export function clusterOptionsOf(rows: ConfigBody["options"]): ClusterOptions {
  return Object.fromEntries(
    rows.filter(({ scope, source }) => scope === "cluster" && source !== "server")
      .map(({ name, value, next, source }) => [name, { value: next ?? value, isDefault: source === "default" }]),
  );
}

/** The prefixes and databases of `dynomite keep-together`. */
export const groupNames = array(union([string(), number()]));

export const sourceReply = object({
  source: backupSource,
  /** The values that commands have set for the cluster. */
  settings: record(string(), string()),
  options: optional(clusterOptions),
  rules: optional(savedRules),
  groups: optional(groupNames),
  search: optional(searchCommands),
  /** The node's time, in Unix ms. */
  time: number(),
});
export type SourceReply = InferOutput<typeof sourceReply>;
