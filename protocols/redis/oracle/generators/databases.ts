/** Commands of all types in several databases, and those between databases. */
import type { Args } from "../resp_client.ts";
import type { Choose } from "./choose.ts";
import { hashes } from "./hashes.ts";
import { keys } from "./keys.ts";
import { lists } from "./lists.ts";
import { sets } from "./sets.ts";
import { strings } from "./strings.ts";

const data = [strings, hashes, lists, sets, keys];

/** One of only a few databases, so that commands often use the same one. */
function database(choose: Choose): string {
  return choose.onceIn(20) ? choose.of(["99", "-1", "x", ""]) : choose.of(["0", "1", "2"]);
}

export function databases(choose: Choose): Args {
  switch (choose.below(16)) {
    case 0:
    case 1:
      // No database above the limit: the node would refuse later commands, while Redis stays in the previous one.
      return ["SELECT", choose.onceIn(20) ? choose.of(["-1", "x", ""]) : choose.of(["0", "1", "2"])];
    case 2:
      return ["MOVE", choose.anyKey(), database(choose)];
    case 3:
      return ["COPY", choose.anyKey(), choose.anyKey(), "DB", database(choose), ...choose.options(2, ["REPLACE"])];
    case 4:
      return choose.onceIn(3) ? ["SWAPDB", database(choose), database(choose)] : ["DBSIZE"];
    default:
      return choose.of(data)(choose);
  }
}
