/** Prints what happens in one run. */
import { BinaryReader } from "../../../core/lib/binary_codec.ts";
import { decode } from "../../../core/lib/bytes.ts";
import type { Effect } from "../../../core/effects/effect.ts";
import { entry as entryCodec, type EntryRange } from "../../../core/effects/entry_codec.ts";
import type { Entry } from "../../../core/effects/log_entry.ts";
import type { Packet } from "./node.ts";
import { type Result, type RunOptions, simulate } from "./simulate.ts";

export interface TraceOptions {
  /** ms since the start of the run. */
  readonly after: number;
  readonly before: number;
  readonly replicaSet: number | undefined;
  /** Without it: all types, but no heartbeats, acknowledgements, status of followers, and empty `append`s. */
  readonly types: readonly string[] | undefined;
  /** Called with each line. */
  readonly print: (line: string) => void;
}

export function traceRun(
  seed: number,
  { after, before, replicaSet, types, print }: TraceOptions,
  options?: RunOptions,
): Result {
  const isShown = (packet: Packet) => {
    if ("type" in packet) return types?.includes(packet.type) === true;
    if (replicaSet !== undefined && packet.replicaSet !== replicaSet) return false;
    const { message } = packet;
    if (types !== undefined) return types.includes(message.type);
    if (message.type === "status") return message.primary !== undefined;
    return message.type !== "ack" && (message.type !== "append" || message.entries.count > 0);
  };
  return simulate(seed, {
    ...options,
    inspect: ({ network }) =>
      network.onEvent = (text, packet) => {
        if (network.now < after || network.now > before || (packet !== undefined && !isShown(packet))) return;
        print(`${network.now.toFixed(2).padStart(9)}  ${text}  ${packet === undefined ? "" : summarize(packet)}`);
      },
  });
}

function summarize(packet: Packet): string {
  const text = JSON.stringify(packet, (name, value) => {
    if (value instanceof Uint8Array) return decode(value);
    if (name !== "entries" && typeof value?.start === "number" && value.bytes instanceof Uint8Array) {
      return { ...value, bytes: decode(value.bytes, value.start, value.end), start: undefined, end: undefined };
    }
    if (name === "entries" || name === "divergent") {
      const entries: readonly Entry[] = "count" in value ? readEntries(value) : value;
      return entries.length > 3 ? `${entries.length} entries` : entries.map(summarizeEntry);
    }
    if (name === "copies") return value.length > 3 ? `${value.length} keys` : value.map(summarizeEffect);
    if (name === "epochs") return value.slice(-3);
    if (name === "base") return undefined;
    return value;
  });
  return text.replaceAll(/["\\]/g, "").replaceAll(/(.)\1{20,}/g, "$1$1$1...").slice(0, 500);
}
export function readEntries({ bytes, start, end }: EntryRange): readonly Entry[] {
  const input = new BinaryReader(bytes, start, end);
  const entries: Entry[] = [];
  while (input.offset < end) entries.push(entryCodec.read(input));
  return entries;
}
function summarizeEntry({ id, effects, operations, request, isRepliedEarly }: Entry): string {
  const merged = operations === effects ? "" : ` as ${operations.map(summarizeEffect)}`;
  return `${id.epoch}:${id.position} ${effects.map(summarizeEffect)}${merged}${
    isRepliedEarly ? " replied early" : ""
  } ${request?.number}`;
}
function summarizeEffect({ bytes }: Effect): string {
  return decode(bytes);
}
