/** The network, as the core sees it: sockets (net/deno_transport.ts), or memory in the simulator. */
import { messageOf } from "./logger.ts";

/** A TCP address, or the absolute path of a unix socket. */
export type Address =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | { readonly kind: "unix"; readonly path: string };

/** A stream of bytes in both directions. */
export interface Connection {
  /** The address of the other side, as text: `127.0.0.1:50312`. */
  readonly remote: string;
  /** The address of this side. */
  readonly local: string;
  /** True until the handshake is done; reads and writes wait for it. Undefined if the connection has no handshake. */
  readonly isOpening?: boolean;
  /** Reads at least one byte. Returns how many, or null at the end of the stream. `into` is in use until then. */
  read(into: Uint8Array): Promise<number | null>;
  /** Writes some of `bytes`, and returns how many. `bytes` must not change until it settles. One write at a time. */
  write(bytes: Uint8Array): Promise<number>;
  /** Ends the stream to the other side. Reading continues. */
  closeWrite(): Promise<void>;
  /** Ends both directions. Pending reads and writes settle. May be called twice. */
  close(): void;
}

/** The base of a connection that changes what is read from another one, or written to it. */
export abstract class WrappedConnection implements Connection {
  readonly remote: string;
  readonly local: string;
  protected inner: Connection;

  constructor(inner: Connection) {
    this.remote = inner.remote;
    this.local = inner.local;
    this.inner = inner;
  }

  abstract read(into: Uint8Array): Promise<number | null>;
  write(bytes: Uint8Array): Promise<number> {
    return this.inner.write(bytes);
  }
  closeWrite(): Promise<void> {
    return this.inner.closeWrite();
  }
  close(): void {
    this.inner.close();
  }
}

/** An address that accepts connections. */
export interface Listener {
  /** The address, with the actual port if port 0 was requested. */
  readonly address: Address;
  /** Returns the next connection. Throws when the listener is closed. */
  accept(): Promise<Connection>;
  /** Stops listening. Accepted connections stay open. */
  close(): void;
}

/** A network. */
export interface Transport {
  /** Throws if the address can't be bound. */
  listen(address: Address, options?: { readonly backlog?: number }): Listener | Promise<Listener>;
  /** Throws if there is no connection within `timeoutMs`. */
  connect(address: Address, timeoutMs: number): Promise<Connection>;
  /**
   * Returns the IP addresses of a host name; none if the name doesn't exist. Throws if no name server answers, which
   * may take long. With this method, a node caches the results and passes them to `connect` in place of the name.
   */
  lookUp?(host: string): Promise<readonly string[]>;
  /**
   * Takes one of the process's file descriptors until it is closed. Throws with the code EMFILE if none is free.
   * Undefined, or missing, if that isn't possible here.
   */
  holdDescriptor?(): Descriptor | undefined;
}

/** A file descriptor that is held in reserve. */
export interface Descriptor {
  /** Releases the descriptor. */
  close(): void;
}

/** `10.0.0.1:8102`, `[::1]:8102` or `/run/redis.sock`. */
export function formatAddress(address: Address): string {
  if (address.kind === "unix") return address.path;
  return address.host.includes(":") ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`;
}

/** `host:port` of a node or a server. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return formatAddress({ kind: "tcp", host, port });
}

/** The error of an option whose address can't be used: `listen 127.0.0.1:8102: address already in use`. */
export function addressError(option: string, address: string, cause: unknown): Error {
  const text = messageOf(cause);
  return new Error(`${option} ${address}: ${text.replace(/ \(os error \d+\)$/, "").toLowerCase()}`, { cause });
}

/** True for the error of a connection attempt that has reached a machine on which nothing listens at that port. */
export function isRefusal(error: unknown): boolean {
  return error instanceof Error &&
    (error.name === "ConnectionRefused" || Reflect.get(error, "code") === "ECONNREFUSED");
}

/** True for 127.0.0.0/8, its IPv4-mapped IPv6 forms, and ::1. */
export function isLoopback(address: string): boolean {
  const plain = address.replace(/^::ffff:(?=\d+\.)/i, "");
  return /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(plain) || plain === "::1" ||
    /^::ffff:7f[0-9a-f]{2}:[0-9a-f]{1,4}$/i.test(plain);
}

/** True for the hosts with which a listener accepts connections on every interface. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

/** The host by which this machine reaches a listener: a loopback address in place of a wildcard. */
export function reachableHost(host: string): string {
  return host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host;
}

/** True for unix sockets and loopback addresses. */
export function isLocal(address: Address): boolean {
  return address.kind === "unix" || address.host === "localhost" || isLoopback(address.host);
}

/** Listens on the address of an option. An error names the option. */
export async function bind(
  transport: Transport,
  option: string,
  address: Address,
  backlog?: number,
): Promise<Listener> {
  try {
    return await transport.listen(address, { backlog });
  } catch (error) {
    throw addressError(option, formatAddress(address), error);
  }
}
