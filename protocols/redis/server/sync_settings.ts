/** Finds out how a Redis server can prove its fsyncs, and makes it fsync before it replies if it allows that. */
import { decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { readSettings } from "../handlers/datastore_settings.ts";
import { commandOf } from "../wire/build_request.ts";

/**
 * - `reply`: the server fsyncs before it replies, and exits if that fails.
 * - `waitaof`: it fsyncs when it likes, and WAITAOF waits for that.
 * - `no-file`: it has no append-only file, or is still writing the first one.
 * - `unproven`: it may have a file, but nothing tells when that is fsynced.
 */
export type SyncProof = "reply" | "waitaof" | "no-file" | "unproven";

/** With `no-appendfsync-on-rewrite`, even `always` fsyncs nothing while the server has a child process. */
const NEEDED = [["appendfsync", "always"], ["no-appendfsync-on-rewrite", "no"]] as const;

export const syncSettingsQuery = commandOf("CONFIG", "GET", "appendonly", ...NEEDED.map(([name]) => name));

function settingsOf(reply: Reply): ReadonlyMap<string, string> {
  return reply.kind === ReplyKind.Error ? new Map() : readSettings(reply);
}

/** Reads the reply to `syncSettingsQuery`. */
export function syncsBeforeReplies(reply: Reply): boolean {
  const settings = settingsOf(reply);
  return settings.get("appendonly") === "yes" && NEEDED.every(([name, value]) => settings.get(name) === value);
}

/** `before` is the last result. `onChanged` gets the settings that were replaced. Rejects if `ask` does. */
export async function findSyncProof(
  ask: (command: Uint8Array) => Promise<Reply>,
  before: SyncProof | undefined,
  onChanged: (name: string, from: string, to: string) => void,
): Promise<SyncProof> {
  const [info, reply] = await Promise.all([ask(commandOf("INFO", "persistence")), ask(syncSettingsQuery)]);
  const [text, settings] = [decode(info.bytes, info.start, info.end), settingsOf(reply)];
  // A server turns its file off while it loads it.
  if (/^loading:1/m.test(text)) throw new Error("it is loading its data");
  const enabled = settings.get("appendonly") ?? /^aof_enabled:(\d)/m.exec(text)?.[1];
  if (enabled === undefined) return "unproven";
  // A file that was turned on at run time is complete only after its first rewrite.
  const isIncomplete = before === "no-file" && /^aof_rewrite_(?:in_progress|scheduled):1/m.test(text);
  if (enabled === "no" || enabled === "0" || isIncomplete) return "no-file";

  const wrong = NEEDED.filter(([name, value]) => settings.get(name) !== value);
  if (wrong.length === 0) return "reply";
  if (
    settings.size > NEEDED.length && (await ask(commandOf("CONFIG", "SET", ...wrong.flat()))).kind !== ReplyKind.Error
  ) {
    for (const [name, value] of wrong) onChanged(name, settings.get(name)!, value);
    return "reply";
  }
  if (settings.get("appendfsync") === "no") return "unproven";
  return (await ask(commandOf("WAITAOF", "0", "0", "0"))).kind === ReplyKind.Error ? "unproven" : "waitaof";
}
