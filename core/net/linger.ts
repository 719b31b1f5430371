import type { Clock } from "../system/clock.ts";
import type { Connection } from "../system/transport.ts";

/** How long input is discarded. */
const LINGER_MS = 5000;
const LINGER_BYTES = 16 * 1024;

/**
 * Ends a connection after a protocol error, and discards what the client still sends. Closing a socket with unread
 * bytes resets the connection, and the client could lose the error that explains it. Calls `close` if that takes too
 * long.
 */
export async function linger(connection: Connection, clock: Clock, close: () => void): Promise<void> {
  const discarded = new Uint8Array(LINGER_BYTES);
  const cancel = clock.after(LINGER_MS, close);
  try {
    await connection.closeWrite();
    while (await connection.read(discarded) !== null);
  } finally {
    cancel();
  }
}
