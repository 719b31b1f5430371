/** HOTKEYS (Redis 8.6) for the embedded engine: the keys that use the most CPU time and network bytes on this node. */
import type { NodeView } from "../../../core/frontend/node_view.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { SLOT_COUNT } from "../../../core/pipeline/slots.ts";
import { type CostMeter, type HeavyKeys, type KeyCostOptions, KeyCosts } from "../../../core/stats/key_costs.ts";
import type { RespWriter } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { Problem } from "../wire/problem.ts";
import type { Call, Handler } from "./call.ts";

/** The numeric options, each with its maximum and the error for an invalid value. */
const numbers: ReadonlyMap<string, readonly [max: number, problem: string]> = new Map([
  ["count", [64, "COUNT must be between 1 and 64"]],
  ["duration", [1_000_000, "DURATION must be between 1 and 1000000"]],
  ["sample", [2 ** 31 - 1, "SAMPLE ratio must be positive"]],
]);

const isWithin = (text: string, max: number) => isInteger(text) && Number(text) >= 1 && Number(text) <= max;

/** `METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio]`. Returns the problem if it is invalid. */
function readOptions(words: readonly string[]): KeyCostOptions | Problem {
  const [first, count] = words;
  if (first !== "metrics" || count === undefined) return new Problem("METRICS parameter is required");
  if (!isWithin(count, 2)) return new Problem("METRICS count must be > 0 and <= 2");
  const metrics = words.slice(2, 2 + Number(count));
  if (metrics.length < Number(count)) {
    return new Problem("METRICS count does not match number of metric types provided");
  }
  const [byTime, byBytes] = [metrics.includes("cpu"), metrics.includes("net")];
  if (!byTime && !byBytes) return new Problem("METRICS no valid metrics passed. Supported: CPU|NET");
  if (metrics[0] === metrics[1]) return new Problem(`METRICS ${metrics[0]!.toUpperCase()} defined more than once!`);
  const given = new Map<string, number>();
  for (let i = 2 + metrics.length; i < words.length; i += 2) {
    const [name, value] = [words[i]!, words[i + 1]];
    if (name === "slots" && value !== undefined) {
      return new Problem("SLOTS parameter cannot be used in non-cluster mode");
    }
    const [max, problem] = numbers.get(name) ?? [];
    if (max === undefined || value === undefined) return new Problem("syntax error");
    if (!isWithin(value, max)) return new Problem(problem!);
    given.set(name, Number(value));
  }
  const durationMs = 1000 * (given.get("duration") ?? Infinity);
  return { byTime, byBytes, count: given.get("count") ?? 10, durationMs, sampleEvery: given.get("sample") ?? 1 };
}

function writeKeys(keys: HeavyKeys, count: number, out: RespWriter): void {
  const top = keys.top(count);
  out.array(2 * top.length);
  for (const [key, sum] of top) {
    out.bulk(key);
    out.integer(Math.round(sum));
  }
}

function writeReport(costs: KeyCosts, out: RespWriter): void {
  const { isActive, options, all, byTime, byBytes } = costs;
  const { ms, userMs, systemMs } = costs.elapsed();
  const fields: Readonly<Record<string, number | (() => void) | undefined>> = {
    "tracking-active": isActive ? 1 : 0,
    "sample-ratio": options.sampleEvery,
    "selected-slots": () => {
      out.array(1);
      out.array(2);
      out.integer(0);
      out.integer(SLOT_COUNT - 1);
    },
    "all-commands-all-slots-us": all.us,
    "net-bytes-all-commands-all-slots": all.bytes,
    "collection-start-time-unix-ms": costs.startedAt,
    "collection-duration-ms": ms,
    "total-cpu-time-user-ms": byTime && userMs,
    "total-cpu-time-sys-ms": byTime && systemMs,
    "total-net-bytes": byBytes?.total,
    "by-cpu-time-us": byTime && (() => writeKeys(byTime, options.count, out)),
    "by-net-bytes": byBytes && (() => writeKeys(byBytes, options.count, out)),
  };
  const known = Object.entries(fields).filter(([, value]) => value !== undefined);
  out.array(1);
  out.map(known.length);
  for (const [name, value] of known) {
    out.bulkText(name);
    if (typeof value === "number") out.integer(Math.round(value));
    else value!();
  }
}

/** True for HOTKEYS in front of a Redis server, which answers it. */
export function isForServer({ command }: Request, { dataStore }: NodeView): boolean {
  return dataStore.meter === undefined && Object.hasOwn(hotKeysHandlers, command.name);
}

function ofEngine(run: (call: Call, meter: CostMeter) => void): Handler {
  return (call) => {
    const { meter } = call.node.dataStore;
    if (meter === undefined) {
      call.out.error("ERR HOTKEYS: not executed, because this connection can't use the datastore");
    } else run(call, meter);
  };
}

export const hotKeysHandlers: Readonly<Record<string, Handler>> = {
  "hotkeys|start": ofEngine(({ args, node: { clock, processInfo }, out }, meter) => {
    if (meter.keyCosts?.isActive) return out.error("ERR hotkey tracking session already in progress");
    const options = readOptions(args.slice(2).map((word) => word.toLowerCase()));
    if (options instanceof Problem) return out.error(`ERR ${options.text}`);
    meter.keyCosts = new KeyCosts(options, clock, () => processInfo.cpu());
    out.status("OK");
  }),
  "hotkeys|stop": ofEngine(({ out }, { keyCosts }) => {
    if (!keyCosts?.isActive) return out.nil();
    keyCosts.stop();
    out.status("OK");
  }),
  "hotkeys|get": ofEngine(({ out }, { keyCosts }) => keyCosts === undefined ? out.nil() : writeReport(keyCosts, out)),
  "hotkeys|reset": ofEngine(({ out }, meter) => {
    if (meter.keyCosts?.isActive) return out.error("ERR hotkey tracking session in progress, stop tracking first");
    meter.keyCosts = undefined;
    out.status("OK");
  }),
};
