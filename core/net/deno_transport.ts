/** TCP and unix sockets, through Deno. No other file of the core opens sockets. */
import { lookup } from "node:dns/promises";
import { keepaliveSeconds } from "../system/deno_process.ts";
import { setIdleSeconds } from "../system/keepalive.ts";
import {
  type Address,
  type Connection,
  type Descriptor,
  formatAddress,
  type Listener,
  type Transport,
} from "../system/transport.ts";

/** A descriptor is held by opening the first of these that exists: a small root file system may have no devices. */
const HELD_PATHS = ["/dev/null", "/"];

export class DenoTransport implements Transport {
  /** The first of `HELD_PATHS` that can be opened; null if none can, undefined until checked. */
  #heldPath: string | null | undefined;

  /** `isShared`: other processes listen on the same port. */
  listen(address: Address, options: { readonly backlog?: number; readonly isShared?: boolean } = {}): Listener {
    if (address.kind === "unix") {
      removeStaleSocket(address.path);
      return new DenoListener(Deno.listen({ transport: "unix", path: address.path }), address);
    }
    const listenOn = (host: string) => {
      const listener = Deno.listen({
        hostname: host,
        port: address.port,
        tcpBacklog: options.backlog,
        ...(options.isShared ? { reusePort: true } : {}),
      });
      return new DenoListener(listener, { kind: "tcp", host, port: listener.addr.port });
    };
    try {
      return listenOn(address.host);
    } catch (error) {
      // `::` stands for every interface, even if the kernel has no IPv6.
      if (address.host === "::" && lacksIpv6()) return listenOn("0.0.0.0");
      throw error;
    }
  }

  async connect(address: Address, timeoutMs: number): Promise<Connection> {
    const signal = AbortSignal.timeout(timeoutMs);
    if (address.kind === "unix") {
      return new DenoConnection(await Deno.connect({ transport: "unix", path: address.path }));
    }
    try {
      return new DenoConnection(await Deno.connect({ hostname: address.host, port: address.port, signal }));
    } catch (error) {
      if (signal.aborted) throw new Error(`no connection within ${timeoutMs} ms`, { cause: error });
      throw error;
    }
  }

  /** Returns the name itself if the net permission lists hosts, because Deno must then see it in `connect`. */
  async lookUp(host: string): Promise<readonly string[]> {
    const { state, partial } = Deno.permissions.querySync({ name: "net" });
    if (state !== "granted" || partial) return [host];
    try {
      return (await lookup(host, { all: true, order: "verbatim" })).map(({ address }) => address);
    } catch (error) {
      if (error instanceof Error && Reflect.get(error, "code") === "ENOTFOUND") return [];
      throw error;
    }
  }

  holdDescriptor(): Descriptor | undefined {
    if (this.#heldPath === undefined) this.#heldPath = HELD_PATHS.find(canOpen) ?? null;
    return this.#heldPath === null ? undefined : Deno.openSync(this.#heldPath);
  }
}

/** True if IPv6 is missing or turned off, as in many containers. */
export function lacksIpv6(): boolean {
  try {
    Deno.listen({ hostname: "::1", port: 0 }).close();
    return false;
  } catch (error) {
    return !(error instanceof Deno.errors.NotCapable);
  }
}

function canOpen(path: string): boolean {
  // Without the permission, Deno would ask the user.
  if (Deno.build.os === "windows" || Deno.permissions.querySync({ name: "read", path }).state !== "granted") {
    return false;
  }
  try {
    Deno.openSync(path).close();
    return true;
  } catch {
    return false;
  }
}

class DenoListener implements Listener {
  readonly #listener: Deno.Listener;
  constructor(listener: Deno.Listener, readonly address: Address) {
    this.#listener = listener;
  }

  async accept(): Promise<Connection> {
    const conn = await this.#listener.accept();
    const seconds = keepaliveSeconds();
    if (seconds !== undefined && this.address.kind === "tcp") setIdleSeconds(conn, seconds);
    return new DenoConnection(conn);
  }

  close(): void {
    try {
      this.#listener.close();
    } catch {
      return; // It was closed before.
    }
    if (this.address.kind === "unix") removeStaleSocket(this.address.path);
  }
}

class DenoConnection implements Connection {
  readonly remote: string;
  readonly local: string;
  readonly #conn: Deno.Conn;
  #closed = false;

  constructor(conn: Deno.Conn | Deno.TcpConn) {
    if ("setNoDelay" in conn) {
      conn.setNoDelay(true);
      conn.setKeepAlive(true);
    }
    this.#conn = conn;
    this.local = describe(conn.localAddr);
    // The end of a unix socket that has connected has no path.
    this.remote = describe(conn.remoteAddr) ?? this.local;
  }

  read(into: Uint8Array): Promise<number | null> {
    return this.#conn.read(into);
  }
  write(bytes: Uint8Array): Promise<number> {
    return this.#conn.write(bytes);
  }
  closeWrite(): Promise<void> {
    return this.#conn.closeWrite();
  }
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#conn.close();
  }
}

function describe(address: Deno.Addr): string {
  if (address.transport === "tcp" || address.transport === "udp") {
    // A listener on `::` sees IPv4 addresses in a form that IPv4 clients couldn't connect to.
    return formatAddress({ kind: "tcp", host: address.hostname.replace(/^::ffff:(?=\d+\.)/, ""), port: address.port });
  }
  return address.transport === "unix" ? address.path : address.transport;
}

/** The file of a unix socket outlives its process, and must be removed before the path can be bound again. */
function removeStaleSocket(path: string): void {
  try {
    if (Deno.lstatSync(path).isSocket) Deno.removeSync(path);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}
