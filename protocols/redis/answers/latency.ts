/** LATENCY, where no Redis server answers it. The embedded engine has one event, `command`. */
import type { Call, Handler } from "./call.ts";

const EVENT = "command";
/** Width of the longest bar of LATENCY GRAPH. */
const BAR_MAX = 60;

function historyOf({ node }: Call, event: string | undefined) {
  return event === EVENT ? node.dataStore.latencySpikes?.history ?? [] : [];
}

/**
 * `LATENCY HISTOGRAM [command ...]`: how many calls took at most 1, 2, 4, ... µs. A container stands for its subcommands.
 * As in `INFO commandstats`, these are the requests of clients.
 */
function histogram({ args, node, out }: Call): void {
  const called = node.metrics.commandStats.list().flatMap(({ name, latencyUs }) =>
    latencyUs ? [{ name, latencyUs }] : []
  );
  const found = args.length === 2
    ? called
    : args.slice(2).map((wanted) => wanted.toLowerCase()).flatMap((wanted) =>
      called.filter(({ name }) => name === wanted || name.startsWith(`${wanted}|`))
    );
  out.map(found.length);
  for (const { name, latencyUs } of found) {
    const { totalCount } = latencyUs;
    const buckets: [limitUs: number, calls: number][] = [];
    for (let [limit, calls] = [1, 0]; calls < totalCount; limit *= 2) {
      const before = calls;
      calls = latencyUs.totalAtMost(limit);
      if (calls > before) buckets.push([limit, calls]);
    }
    out.bulkText(name);
    out.map(2);
    out.bulkText("calls");
    out.integer(totalCount);
    out.bulkText("histogram_usec");
    out.map(buckets.length);
    for (const bucket of buckets) for (const value of bucket) out.integer(value);
  }
}

export const latencyHandlers: Readonly<Record<string, Handler>> = {
  "latency|latest": ({ node: { dataStore: { latencySpikes } }, out }) => {
    const last = latencySpikes?.history.at(-1);
    out.array(last === undefined ? 0 : 1);
    if (last === undefined) return;
    out.array(4);
    out.bulkText(EVENT);
    for (const number of [last.second, last.ms, latencySpikes!.longestMs]) out.integer(number);
  },
  "latency|history": (call) => {
    const history = historyOf(call, call.args[2]);
    call.out.array(history.length);
    for (const { second, ms } of history) {
      call.out.array(2);
      call.out.integer(second);
      call.out.integer(ms);
    }
  },
  "latency|graph": (call) => {
    const { args, node, out } = call;
    const history = historyOf(call, args[2]);
    if (history.length === 0) return out.error(`ERR No samples available for event '${args[2]}'`);
    const [now, longest] = [Math.floor(node.clock.wall() / 1000), Math.max(...history.map(({ ms }) => ms))];
    const lines = history.map(({ second, ms }) =>
      `${String(now - second).padStart(6)} s ago ${"#".repeat(Math.ceil(BAR_MAX * ms / longest))} ${ms} ms\n`
    );
    const range = `high ${longest} ms, low ${Math.min(...history.map(({ ms }) => ms))} ms`;
    const head = `${EVENT} - ${range} (all time high ${node.dataStore.latencySpikes!.longestMs} ms)\n`;
    out.verbatim(head + lines.join(""));
  },
  "latency|reset": (call) => {
    const isReset = historyOf(call, EVENT).length > 0 && (call.args.length === 2 || call.args.includes(EVENT));
    if (isReset) call.node.dataStore.latencySpikes!.clear();
    call.out.integer(isReset ? 1 : 0);
  },
  "latency|doctor": ({ out }) => out.verbatim("Latencies are in /info and /metrics on the stats port of this node.\n"),
  "latency|histogram": histogram,
};
