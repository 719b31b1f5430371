/** The Redis commands that the embedded engine supports, by lower-case name (`object|encoding` for a subcommand). */
import type { Handler } from "../call.ts";
import { bitfieldCommands } from "./bitfield.ts";
import { bitCommands } from "./bits.ts";
import { configCommands } from "./config.ts";
import { connectionCommands } from "./connection.ts";
import { consumerGroupCommands } from "./consumer_groups.ts";
import { databaseCommands } from "./databases.ts";
import { debugCommands } from "./debug.ts";
import { dumpCommands } from "./dump.ts";
import { expiryCommands } from "./expiry.ts";
import { geoCommands } from "./geo.ts";
import { hashCommands } from "./hashes.ts";
import { hyperLogLogCommands } from "./hyperloglog.ts";
import { infoCommands } from "./info.ts";
import { keyCommands } from "./keys.ts";
import { lcsCommands } from "./lcs.ts";
import { listCommands } from "./lists.ts";
import { scanCommands } from "./scan.ts";
import { setAlgebraCommands } from "./set_algebra.ts";
import { setCommands } from "./sets.ts";
import { sortCommands } from "./sort.ts";
import { sortedSetAlgebraCommands } from "./sorted_set_algebra.ts";
import { sortedSetPopCommands } from "./sorted_set_pops.ts";
import { sortedSetRangeCommands } from "./sorted_set_ranges.ts";
import { sortedSetCommands } from "./sorted_sets.ts";
import { streamCommands } from "./streams.ts";
import { streamInfoCommands } from "./stream_info.ts";
import { streamReadCommands } from "./stream_reads.ts";
import { stringCommands } from "./strings.ts";

export const handlers: Readonly<Record<string, Handler>> = {
  ...keyCommands,
  ...databaseCommands,
  ...configCommands,
  ...connectionCommands,
  ...debugCommands,
  ...dumpCommands,
  ...expiryCommands,
  ...scanCommands,
  ...stringCommands,
  ...lcsCommands,
  ...bitCommands,
  ...bitfieldCommands,
  ...geoCommands,
  ...hashCommands,
  ...hyperLogLogCommands,
  ...infoCommands,
  ...listCommands,
  ...setCommands,
  ...setAlgebraCommands,
  ...sortedSetCommands,
  ...sortedSetRangeCommands,
  ...sortedSetPopCommands,
  ...sortedSetAlgebraCommands,
  ...sortCommands,
  ...streamCommands,
  ...streamReadCommands,
  ...streamInfoCommands,
  ...consumerGroupCommands,
};
