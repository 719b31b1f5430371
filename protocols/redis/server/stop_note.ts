/**
 * The note that a node leaves in its Redis server at a clean shutdown, so that its next process keeps its votes. The
 * note follows the server's run id and the id of the connection in the field `link` of the journal:
 *
 *     3f6c...9a 17 {"map":2211560331,"promises":{"281474976710655":1843200512}}
 *
 * The note is valid only while that server keeps running. Any new connection erases it.
 */
import { number, object, optional, parseJson, pipe, record, safeParse, string } from "valibot";
import { decode } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";

export interface StopNote {
  /** The CRC-32 of the cluster map, if the map has the node's last vote. */
  readonly map?: number | undefined;
  /** For each shard in which the node has a vote, the epoch that it has promised. */
  readonly promises: Readonly<Record<string, number>>;
}

const stopNote = pipe(string(), parseJson(), object({ map: optional(number()), promises: record(string(), number()) }));

/** Extracts the run id from a reply to INFO. Returns "" if there is none. */
export function runIdOf(info: Reply): string {
  return /^run_id:(\w+)/m.exec(decode(info.bytes, info.start, info.end))?.[1] ?? "";
}

/** Returns undefined unless the field has a note that was written to this run of the server. */
export function readStopNote(link: Uint8Array, runId: string): StopNote | undefined {
  const [server, , note] = decode(link).split(" ");
  const { success, output } = safeParse(stopNote, note);
  return success && runId !== "" && server === runId ? output : undefined;
}
