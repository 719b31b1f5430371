/** The connections of the clients to the nodes, with one request at a time. */
import { Unavailable } from "../../../core/backup/errors.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Login } from "../../../protocols/redis/oracle/resp_client.ts";
import { Connection, type Wire } from "../../../protocols/redis/wire/client/connection.ts";
import type { ErrorReply, Reply as RawReply } from "../../../protocols/redis/wire/client/resp.ts";

/** A reply with its strings decoded as latin-1. */
export type Reply = string | number | null | ErrorReply | readonly Reply[];

export function decodeReply(reply: RawReply): Reply {
  if (reply instanceof Uint8Array) return decodeLatin1(reply);
  return Array.isArray(reply) ? reply.map(decodeReply) : reply as Reply;
}

/** The strings of an array; none for null, which stands for a missing key. */
export function textsOf(reply: Reply): readonly string[] {
  return Array.isArray(reply) ? reply.map(String) : [];
}

/** Returns undefined if nothing listens on the port. */
export function connect(port: number, login?: Login, wire?: Wire): Promise<Connection | undefined> {
  return Connection.open({ host: "127.0.0.1", port, usesTls: login !== undefined, ...login, wire }).catch(
    ignoreUnavailable,
  );
}

/**
 * Returns undefined if the connection is lost, or no reply arrives in time. The request may then have been executed, or
 * be executed later.
 */
export async function call(
  client: Connection,
  command: readonly string[],
  timeoutMs: number,
): Promise<Reply | undefined> {
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    client.close();
  }, timeoutMs);
  const replies = await client.call([command]).catch(ignoreUnavailable).finally(() => clearTimeout(timer));
  // The timer can close the connection at the moment when the reply arrives.
  return replies === undefined || isLate ? undefined : decodeReply(replies[0]!);
}

function ignoreUnavailable(error: unknown): undefined {
  if (!(error instanceof Unavailable)) throw error;
}
