/**
 * The node file: what a node persists between starts, as JSON next to its data. With `host`, it also takes the role of a
 * configuration file. The cluster map in the data still decides whether the node file and the data belong together.
 */
import { array, type InferOutput, literal, object, optional, parse, record, string } from "valibot";
import { storedStateSchema } from "../../core/contracts/cluster_state.ts";
import { storedCredentialsSchema } from "../../core/contracts/credential.ts";
import { encode } from "../../core/lib/bytes.ts";
import { nodeFilePath } from "../../core/system/data_file_names.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import { messageOf } from "../../core/system/logger.ts";
import { replaceWhole } from "../../core/system/whole_file.ts";
import { memberSchema, placeSchema } from "../../core/ring/place_schema.ts";
import { followLinks } from "./data_path.ts";
import { ConfError } from "./conf_error.ts";
import { findOption } from "./schema.ts";
import { exists, readTextFileSync } from "./text_file.ts";
import { settingsSchema } from "../../core/contracts/setting.ts";
import type { Settings } from "./settings.ts";

const optionsSchema = record(string(), string());
const schema = object({
  format: literal(1),
  /** The flags of earlier starts. */
  flags: optionsSchema,
  /** The variables of the last start, without secrets. Only commands use them, to find the node from another shell. */
  variables: optional(optionsSchema),
  /** The options inherited from the cluster; on the first node, the secret that it generated. */
  inherited: optionsSchema,
  /** The cluster's settings, and the changes of its credentials. */
  settings: optional(settingsSchema),
  credentials: optional(storedCredentialsSchema),
  /** The cluster's users, function libraries and search indexes. */
  state: optional(storedStateSchema),
  /** The node's place. Absent until the node is in the cluster map, and after it has left. */
  place: optional(placeSchema),
  /** The most recent addresses of this place, including those of a replaced predecessor. */
  addresses: array(string()),
  /** The nodes of other machines that own keys. */
  members: array(memberSchema),
  /** The workers of this machine in their order, if it has several. */
  workers: optional(array(memberSchema)),
  /** The ids of its cluster and of its data, while it has a place. Files of 0.4 lack them. */
  cluster: optional(string()),
  memberId: optional(string()),
  /** The nodes that found the cluster together, while it is forming. */
  founders: optional(array(string())),
  /** A static node has this in place of the fields on its place: the ids of its cluster and data, and the other members. */
  owner: optional(object({ cluster: optional(string()), data: string(), ring: array(memberSchema) })),
});

/**
 * A release refuses unknown options, which would prevent a downgrade. So those that the previous release lacks are
 * stored apart, where unknown ones are dropped.
 */
const storedSchema = object({
  ...schema.entries,
  laterFlags: optional(optionsSchema),
  laterInherited: optional(optionsSchema),
});
const isLater = ([key]: readonly [string, string]) => findOption(key)?.[1].isLater === true;

export type NodeFile = InferOutput<typeof schema>;

export const emptyNodeFile: NodeFile = { format: 1, flags: {}, inherited: {}, addresses: [], members: [] };

/** The path of the node file for a data file. That of 0.4 is beside a symbolic link, not beside its target. */
export function nodeFileOf(data: string): string {
  return exists(nodeFilePath(data)) ? nodeFilePath(data) : nodeFilePath(followLinks(data));
}

/** Returns undefined if the node file doesn't exist. Throws a ConfError if it can't be read. */
export function readNodeFile(path: string): NodeFile | undefined {
  return exists(path) ? parseNodeFile(path, readTextFileSync) : undefined;
}
/** Throws a ConfError if `read` fails, or the file is invalid. */
export function parseNodeFile(path: string, read: (path: string) => string): NodeFile {
  let text: string | undefined;
  try {
    text = read(path);
    const { laterFlags, laterInherited, ...file } = parse(storedSchema, JSON.parse(text));
    // Only 0.7 stores `read_lease` there, and does so even if no operator has set it.
    const { read_lease: _, ...later } = laterInherited ?? {};
    return { ...file, flags: withLater(file.flags, laterFlags), inherited: withLater(file.inherited, later) };
  } catch (error) {
    // The message of a parser can quote the secret.
    const damaged = "damaged, or written by a later version; delete it. " +
      "A member of a standard cluster must then start with --host, --join and --secret";
    throw new ConfError(path, [{ line: 0, key: "", text: text === undefined ? messageOf(error) : damaged }]);
  }
}

/** Replaces the node file atomically. Only its owner may read it, because it can contain secrets. */
export function writeNodeFile(path: string, content: NodeFile, files = denoFileSystem): void {
  const [flags, laterFlags] = splitLater(content.flags);
  const [inherited, laterInherited] = splitLater(content.inherited);
  const stored = { ...content, flags, laterFlags, inherited, laterInherited };
  replaceWhole(files, path, ".new", encode(`${JSON.stringify(stored, undefined, 2)}\n`));
}

function splitLater(options: Settings): [first: Settings, later: Settings | undefined] {
  const { first = [], later } = Object.groupBy(Object.entries(options), (one) => isLater(one) ? "later" : "first");
  return [Object.fromEntries(first), later && Object.fromEntries(later)];
}
function withLater(first: Settings, later: Settings = {}): Settings {
  return { ...first, ...Object.fromEntries(Object.entries(later).filter(([key]) => findOption(key))) };
}
