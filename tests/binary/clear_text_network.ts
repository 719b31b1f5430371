/**
 * Replaces conf/setup/secret_network.ts in an executable FOR TESTS ONLY (compile_clear_text.sh). The node:tls of Deno 2.6
 * can't accept a handshake on an open connection, so these links have neither encryption nor authentication.
 */
import { NO_BYTES } from "../../core/lib/bytes.ts";
import type { Tls } from "../../core/net/tls.ts";
import { type Connection, WrappedConnection } from "../../core/system/transport.ts";

/** The first byte of a TLS handshake, by which the peer port recognizes such a link. */
const HANDSHAKE = 22;

/** Returns the bytes that were read ahead before those of the connection. */
class Replayed extends WrappedConnection {
  #rest: Uint8Array;

  constructor(inner: Connection, rest: Uint8Array) {
    super(inner);
    this.#rest = rest;
  }
  read(into: Uint8Array): Promise<number | null> {
    if (this.#rest.length === 0) return this.inner.read(into);
    const part = this.#rest.subarray(0, into.length);
    into.set(part);
    this.#rest = this.#rest.subarray(part.length);
    return Promise.resolve(part.length);
  }
}

export function tlsOfSecrets(): Promise<{ tls: Pick<Tls, "connect" | "accept">; useSecrets(): void }> {
  // Releases are built with a later runtime, so this module would make them fail instead of leaving them open.
  if (!Deno.version.deno.startsWith("2.6.")) throw new Error("clear-text links are only for tests on Deno 2.6");
  console.error("THIS EXECUTABLE IS FOR TESTS ONLY: its links between nodes are clear text, and accept any secret");
  const tls = {
    async connect(connection: Connection) {
      await connection.write(Uint8Array.of(HANDSHAKE));
      return connection;
    },
    async accept(connection: Connection, received?: Uint8Array) {
      if (received === undefined) await connection.read(new Uint8Array(1));
      return new Replayed(connection, received?.slice(1) ?? NO_BYTES);
    },
  };
  return Promise.resolve({ tls, useSecrets() {} });
}
