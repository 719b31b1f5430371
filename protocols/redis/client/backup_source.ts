/** The reply to `DYNO_BACKUP SOURCE` (answers/backup.ts), in JSON. */
import { array, type InferOutput, number, object, optional, record, string } from "valibot";

export const backupSource = object({
  /** The cluster's id, if it has one. */
  cluster: optional(string()),
  datacenter: string(),
  /** The client ports of the nodes that are ready. */
  nodes: array(object({ host: string(), port: number() })),
});
export type BackupSource = InferOutput<typeof backupSource>;

/** `settings` has the values that commands have set for the cluster. */
export const sourceReply = object({ source: backupSource, settings: record(string(), string()) });
export type SourceReply = InferOutput<typeof sourceReply>;
