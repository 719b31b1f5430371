/** The errors of import, backup and restore. */
import { decodeLatin1 } from "../lib/bytes.ts";

/** Ends the command. The message names the cause. */
export class TransferError extends Error {
  override name = "TransferError";
}

/** A server is unreachable or can't serve now. A retry may succeed. */
export class Unavailable extends TransferError {}

/** The source has changed in a way that an import can't follow, so there is nothing to resume. */
export class Unfollowable extends TransferError {}

/** An invalid URL of a server or a store. The message doesn't quote a server's URL, which may contain a password. */
export class UrlError extends Error {}

export const SLOTS_MOVED = "slots of the source were moved during the import; start it again after the resharding";

const SHOWN_BYTES = 100;

/** Formats a key for a message, quoted as in redis-cli. */
export function describeKey(database: number, key: Uint8Array, bytesMax = SHOWN_BYTES): string {
  const text = decodeLatin1(key.subarray(0, bytesMax)).replaceAll(/["\\]/g, "\\$&")
    .replaceAll(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
  return `"${text}"${key.length > bytesMax ? "..." : ""}${database === 0 ? "" : ` (database ${database})`}`;
}

/** True for an error of the operating system, such as a full disk. Its message names the call and the file. */
export function isSystemError(error: unknown): error is Error {
  return error instanceof Error && (/\(os error \d+\)/.test(error.message) || error instanceof Deno.errors.NotCapable);
}
