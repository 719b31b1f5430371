/**
 * Groups of keys that the cluster has formed by itself, because requests use them together
 * (docs/internals/placement.md).
 *
 * A group applies to the *hashed part* of a key: its hash tag, or else its whole name. So no group separates keys with
 * a common tag. Names are in latin-1, with one character for each byte.
 */
import { array, type GenericSchema, length, number, object, optional as maybe, pipe, string, union } from "valibot";
import { type Codec, converted, integer, latin1, list, optional, struct } from "../lib/binary_codec.ts";
import { decode, encodeLatin1 } from "../lib/bytes.ts";
import { memoized } from "../lib/memoized.ts";

/** No pattern is in two groups. If several match a key, a database wins, then a name, and then the longest prefix. */
export interface AutomaticGroup {
  readonly names: readonly string[];
  readonly prefixes: readonly string[];
  /**
   * The token of all keys of the group, or a separator. With a separator, a key is hashed by its *id*: the text between
   * the prefix and the next separator, such as `ann` in `limit:ann:minute`.
   */
  readonly place: number | string;
  /** The group has all keys of this database. It then has a token, and no names or prefixes. */
  readonly database?: number | undefined;
}
export type AutomaticGroups = readonly AutomaticGroup[];

export const NO_GROUPS: AutomaticGroups = [];

export const automaticGroupsSchema: GenericSchema<AutomaticGroups> = array(
  object({
    names: array(string()),
    prefixes: array(string()),
    place: union([number(), pipe(string(), length(1))]),
    database: maybe(number()),
  }),
);

/** The groups that a cluster with a single shard forms when it splits that shard. The highest version wins. */
export interface LearnedGroups {
  readonly version: number;
  readonly groups: AutomaticGroups;
}
export const learnedGroupsSchema: GenericSchema<LearnedGroups> = object({
  version: number(),
  groups: automaticGroupsSchema,
});

/** With a token, `text` is empty or a database. Without one, it is the separator. */
type EncodedGroup = Pick<AutomaticGroup, "names" | "prefixes"> & { token: number | undefined; text: string };

/** This form is sent to peers, and stored in data files. */
export const automaticGroupsCodec: Codec<AutomaticGroups> = list(converted<AutomaticGroup, EncodedGroup>(
  struct<EncodedGroup>({ names: list(latin1), prefixes: list(latin1), token: optional(integer), text: latin1 }),
  ({ names, prefixes, place, database }) =>
    typeof place === "number"
      ? { names, prefixes, token: place, text: String(database ?? "") }
      : { names, prefixes, token: undefined, text: place },
  ({ names, prefixes, token, text }) =>
    token === undefined || text === ""
      ? { names, prefixes, place: token ?? text }
      : { names, prefixes, place: token, database: Number(text) },
));

/** Returns a string for comparing lists of groups. */
export const automaticText: (groups: AutomaticGroups) => string = memoized((groups: AutomaticGroups) =>
  JSON.stringify(groups.map(({ names, prefixes, place, database }) => [database ?? names, prefixes, place]))
);

/** The places of those patterns in `groups` that `others` doesn't have, or places differently. */
export function changedPlaces(groups: AutomaticGroups, others: AutomaticGroups): AutomaticGroup["place"][] {
  const isUnchanged = (group: AutomaticGroup, field: "names" | "prefixes") =>
    group[field].every((text) => others.some((other) => other.place === group.place && other[field].includes(text)));
  const hasDatabase = ({ database, place }: AutomaticGroup) =>
    database === undefined || others.some((other) => other.database === database && other.place === place);
  return groups.filter((group) =>
    !hasDatabase(group) || !isUnchanged(group, "names") || !isUnchanged(group, "prefixes")
  )
    .map(({ place }) => place);
}

const PATTERNS_SHOWN = 3;
const PATTERN_LENGTH_SHOWN = 48;

/** Names a group, to follow "the keys": `"queues", "queue:*"`, `"limit:ID:*"` with a separator, or `of database 1`. */
export function describeAutomatic({ names, prefixes, place, database }: AutomaticGroup): string {
  if (database !== undefined) return `of database ${database}`;
  const shorten = (text: string) =>
    decode(encodeLatin1(text.slice(0, PATTERN_LENGTH_SHOWN))) + (text.length > PATTERN_LENGTH_SHOWN ? "..." : "");
  const rest = typeof place === "string" ? `ID${place}*` : "*";
  const all = [...prefixes.map((prefix) => shorten(prefix) + rest), ...names.map(shorten)];
  const more = all.length > PATTERNS_SHOWN ? ` and ${all.length - PATTERNS_SHOWN} more` : "";
  return all.slice(0, PATTERNS_SHOWN).map((text) => JSON.stringify(text)).join(", ") + more;
}
