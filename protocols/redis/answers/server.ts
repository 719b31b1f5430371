/** Commands about the server: TIME, ROLE, WAIT, LATENCY, MEMORY, ACL and others that tools expect an answer to. */
import { decode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/request.ts";
import { clusterHandlers } from "./cluster.ts";
import { isInteger } from "../wire/integers.ts";
import type { Call, Handler } from "./call.ts";
import { info, memory } from "./info.ts";

/** WAIT, if it is valid. */
export function readWait(request: Request): { readonly copies: number; readonly timeoutMs: number } | undefined {
  const [copies, timeout] = [decode(request.arg(1)), decode(request.arg(2))];
  if (!isInteger(copies) || !isInteger(timeout) || timeout.startsWith("-")) return undefined;
  return { copies: Number(copies), timeoutMs: Number(timeout) };
}

/** Without logs, copies aren't counted: the consistency level says how many have acknowledged a write. */
function wait({ args, out }: Call): void {
  const [copies, timeout] = [args[1]!, args[2]!];
  if (!isInteger(copies)) out.error("ERR value is not an integer or out of range");
  else if (!isInteger(timeout)) out.error("ERR timeout is not an integer or out of range");
  else if (timeout.startsWith("-")) out.error("ERR timeout is negative");
  else out.integer(0);
}

const empty: Handler = ({ out }) => out.array(0);
const ok: Handler = ({ out }) => out.status("OK");

/**
 * `LATENCY HISTOGRAM [command ...]`: how many calls took at most 1, 2, 4, ... µs. A container stands for its subcommands.
 * As in `INFO commandstats`, these are the requests of clients.
 */
function histogram({ args, node, out }: Call): void {
  const called = node.commandStats.list().flatMap(({ name, latencyUs }) => latencyUs ? [{ name, latencyUs }] : []);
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

export const serverHandlers: Readonly<Record<string, Handler>> = {
  info: (call) => info(call),
  wait,
  time: ({ node, out }) => {
    const micros = Math.floor(node.clock.wall() * 1000);
    out.array(2);
    out.bulkText(String(Math.floor(micros / 1_000_000)));
    out.bulkText(String(micros % 1_000_000));
  },
  role: ({ out }) => {
    out.array(3);
    out.bulkText("master");
    out.integer(0);
    out.array(0);
  },
  lolwut: ({ node, out }) => out.verbatim(`Dynomite ver. ${node.version}\n`),
  "latency|latest": empty,
  "latency|history": empty,
  "latency|graph": ({ args, out }) => out.error(`ERR No samples available for event '${args[2]}'`),
  "latency|reset": ({ out }) => out.integer(0),
  "latency|doctor": ({ out }) => out.verbatim("Latencies are in /info and /metrics on the stats port of this node.\n"),
  "latency|histogram": histogram,
  "memory|doctor": ({ node: { buffers }, out }) =>
    out.verbatim(`Buffers use ${buffers.usedBytes} of ${buffers.limitBytes} bytes.\n`),
  "memory|purge": ok,
  "memory|stats": ({ node, out }) => {
    const numbers = memory(node).filter(([, value]) => typeof value === "number");
    out.map(numbers.length);
    for (const [name, value] of numbers) {
      out.bulkText(name);
      out.integer(value as number);
    }
  },
  "memory|malloc-stats": ({ out }) => out.verbatim("Stats not supported for the current allocator"),
  "module|list": empty,
  ...clusterHandlers,
};
