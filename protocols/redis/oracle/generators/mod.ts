/** Generators of random commands, most of them valid, by data type. */
import type { Args } from "../resp_client.ts";
import { bits } from "./bits.ts";
import type { Choose } from "./choose.ts";
import { databases } from "./databases.ts";
import { expiry } from "./expiry.ts";
import { hashes } from "./hashes.ts";
import { keys } from "./keys.ts";
import { lists } from "./lists.ts";
import { sets } from "./sets.ts";
import { sortedSets } from "./sorted_sets.ts";
import { sorting } from "./sorting.ts";
import { streams } from "./streams.ts";
import { strings } from "./strings.ts";

export type Generator = (choose: Choose) => Args;

export const generators: Readonly<Record<string, Generator>> = {
  strings,
  bits,
  hashes,
  lists,
  sets,
  sortedSets,
  sorting,
  expiry,
  keys,
  databases,
  streams,
};
