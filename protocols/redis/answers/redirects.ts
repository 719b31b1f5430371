/**
 * CLIENT TRACKING with REDIRECT to a client of another worker. That worker receives the invalidations as requests, and
 * replies whether it has the client:
 *
 *     dynomite.changes redirected ID probe      nothing has changed
 *     dynomite.changes redirected ID all        any key may have changed
 *     dynomite.changes redirected ID keys KEY ...
 */
import { ByteWriter, decode } from "../../../core/lib/bytes.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { writeRequest } from "../wire/build_request.ts";

export const REDIRECTED = "redirected";
const FIRST_KEY = 4;

/** Builds an invalidation of `keys`, or of all keys if undefined. An empty list only checks that the client exists. */
export function buildRedirected(
  id: number,
  keys: readonly Uint8Array[] | undefined,
  { changes }: CommandTable,
): Request {
  const mode = keys === undefined ? "all" : keys.length === 0 ? "probe" : "keys";
  return writeRequest(
    [changes.name, REDIRECTED, String(id), mode, ...keys ?? []],
    new Request(changes),
    new ByteWriter(),
  );
}

/** Returns false if this worker has no such client. */
export function receiveRedirected(request: Request, { tracking }: NodeView): boolean {
  if (request.argCount < FIRST_KEY) return false;
  const keys = Array.from({ length: request.argCount - FIRST_KEY }, (_, i) => request.arg(FIRST_KEY + i));
  return tracking.tellRedirected(Number(decode(request.arg(2))), request.isWord(3, "all") ? undefined : keys);
}
