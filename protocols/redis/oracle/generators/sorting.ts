/**
 * SORT and SORT_RO, except where the order of Redis' reply isn't defined:
 *
 * - ALPHA without STORE: the order depends on the server's locale
 * - ALPHA with BY: equal weights have no defined order
 * - a set with a BY pattern that disables sorting
 */
import type { Arg, Args } from "../resp_client.ts";
import type { Choose } from "./choose.ts";

const commands: readonly ((choose: Choose) => Args)[] = [
  sort,
  sort,
  sort,
  (choose) => ["RPUSH", choose.key("list"), ...choose.some(1, 5, () => numeric(choose))],
  (choose) => ["DEL", choose.of(["l", "l1", "l2"])],
  (choose) => ["SADD", choose.key("set"), ...choose.some(1, 5, () => numeric(choose))],
  (choose) => ["ZADD", choose.key("zset"), ...choose.some(1, 4, () => [choose.below(20), numeric(choose)]).flat()],
  (choose) => ["MSET", "s1", numeric(choose), "s2", numeric(choose), "s", numeric(choose)],
  (choose) => ["HSET", choose.of(["h1", "h2", "h"]), "a", numeric(choose), "b", choose.value()],
  (choose) => ["LRANGE", choose.key("list"), 0, -1],
];

export function sorting(choose: Choose): Args {
  return choose.of(commands)(choose);
}

function numeric(choose: Choose): Arg {
  return choose.onceIn(8) ? choose.float() : String(choose.below(12));
}

function sort(choose: Choose): Args {
  const key = choose.key(choose.of(["list", "list", "zset", "set"] as const));
  const alpha = choose.onceIn(4);
  const isOrdered = typeof key === "string" && /^[lz]/.test(key);
  const by = alpha ? [] : choose.maybe(3, choose.word("BY"), choose.of(patterns(isOrdered)));
  const get = choose.some(0, 2, () => [choose.word("GET"), choose.of(["#", "s*", "h*->a", "h*->b", "h*->", "none"])]);
  const stores = alpha || choose.onceIn(4);
  return [
    !stores && choose.onceIn(3) ? "SORT_RO" : "SORT",
    key,
    ...by,
    ...choose.options(3, ["LIMIT", choose.index(), choose.index()], ["ASC"], ["DESC"]),
    ...(choose.onceIn(2) ? get.flat() : []),
    ...(alpha ? [choose.word("ALPHA")] : []),
    ...(stores ? [choose.word("STORE"), choose.key("list")] : []),
  ];
}

function patterns(isOrdered: boolean): readonly string[] {
  const named = ["s*", "h*->a", "h*->b", "*", "none*"];
  return isOrdered ? [...named, "nosort"] : named;
}
