/** The version of the datastore, which INFO and HELLO report: clients choose features by it. */
import { decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";

export interface DatastoreVersion {
  /** The server and its version as HELLO reports them: `redis` and `7.0.15`, or `valkey` and `9.1.0`. */
  readonly server: string;
  readonly version: string;
  /** The server's name and version fields in INFO. */
  readonly entries: readonly (readonly [name: string, value: string])[];
}

const redis = (version: string): DatastoreVersion => ({
  server: "redis",
  version,
  entries: [["redis_version", version]],
});

/** A node has the commands of this release until it knows its datastore. */
export const baseVersion: DatastoreVersion = redis("7.0.15");
/** The embedded engine has the data commands of this release, without its modules. */
export const embeddedVersion: DatastoreVersion = redis("8.8.0");

const LINE = /^(redis_version|server_name|valkey_version|valkey_release_stage):(.*?)\r?$/gm;

/** Reads the reply to INFO server. Returns undefined if it names no version. */
export function readVersion({ bytes, start, end, kind }: Reply): DatastoreVersion | undefined {
  if (kind === ReplyKind.Error) return undefined;
  const entries = [...decode(bytes, start, end).matchAll(LINE)].map(([, name, value]) => [name!, value!] as const);
  const found = new Map(entries);
  const version = found.get("valkey_version") ?? found.get("redis_version");
  return version === undefined ? undefined : { server: found.get("server_name") ?? "redis", version, entries };
}
