/**
 * The network of one machine in a simulated cluster, with failures:
 *
 * - `crash`: all connections break and the ports close. The node keeps running, but can't reach anything.
 * - `freeze` and `thaw`: connections stay open, but carry no data, as after SIGSTOP.
 * - `cut` and `heal`: a partition from another machine. It must be applied to both machines.
 */
import {
  type Address,
  type Connection,
  formatAddress,
  type Listener,
  type Transport,
} from "../../core/system/transport.ts";
import type { MemoryConnection, MemoryNetwork } from "./memory_transport.ts";

export class SimHost implements Transport {
  readonly #network: MemoryNetwork;
  readonly #name: string;
  readonly #connections = new Set<MemoryConnection>();
  readonly #listeners = new Set<Listener>();
  /** Names of the machines that can't be reached. */
  readonly #cut = new Set<string>();
  #crashed = false;
  #frozen = false;

  /** `name` is the machine's IP address. `delayTo`: ms, where it isn't that of the network. */
  constructor(name: string, network: MemoryNetwork, readonly delayTo?: (name: string) => number | undefined) {
    this.#name = name;
    this.#network = network;
  }

  async listen(address: Address): Promise<Listener> {
    await Promise.resolve();
    if (this.#crashed) throw new Error("the machine is off");
    const listener = this.#network.listen(address);
    this.#listeners.add(listener);
    return {
      address: listener.address,
      accept: async () => this.#add(await listener.accept() as MemoryConnection),
      close: () => listener.close(),
    };
  }
  async connect(address: Address, timeoutMs: number): Promise<Connection> {
    if (this.#crashed) throw new Error(`connect ${formatAddress(address)}: the machine is off`);
    if (address.kind === "tcp" && this.#cut.has(address.host)) throw new Error(`no route to ${address.host}`);
    const delayMs = address.kind === "tcp" ? this.delayTo?.(address.host) : undefined;
    return this.#add(await this.#network.connect(address, timeoutMs, delayMs));
  }
  #add(connection: MemoryConnection): Connection {
    this.#connections.add(connection);
    if (this.#crashed) connection.break("the machine is off");
    if (this.#frozen) this.#pause(connection);
    return connection;
  }

  /** Bytes that the machine has sent from or to this port, and that haven't been read. */
  bytesInFlight(port: number): number {
    return this.#connectionsAt(port).reduce((sum, { unreadBytes }) => sum + unreadBytes, 0);
  }

  crash(): void {
    this.#crashed = true;
    for (const listener of this.#listeners) listener.close();
    for (const connection of this.#connections) connection.break(`${this.#name} is off`);
    this.#connections.clear();
  }
  /** Breaks the connections that have this port at either end. */
  reset(port: number): void {
    for (const connection of this.#connectionsAt(port)) connection.break();
  }
  #connectionsAt(port: number): MemoryConnection[] {
    return [...this.#connections].filter(({ local, remote }) =>
      [local, remote].some((end) => end.endsWith(`:${port}`))
    );
  }
  freeze(): void {
    this.#frozen = true;
    for (const connection of this.#connections) this.#pause(connection);
  }
  thaw(): void {
    this.#frozen = false;
    for (const connection of this.#connections) this.#resume(connection);
  }

  /** Pauses the connections that this machine opened to `name`, and refuses new ones. */
  cut(name: string): void {
    if (this.#cut.has(name)) return;
    this.#cut.add(name);
    for (const connection of this.#connectionsTo(name)) this.#pause(connection);
  }
  heal(name: string): void {
    if (!this.#cut.delete(name)) return;
    for (const connection of this.#connectionsTo(name)) this.#resume(connection);
  }

  #connectionsTo(name: string): MemoryConnection[] {
    return [...this.#connections].filter(({ remote }) => remote.startsWith(`${name}:`));
  }

  #pause(connection: MemoryConnection): void {
    connection.pause();
    this.#otherEnd(connection)?.pause();
  }
  #resume(connection: MemoryConnection): void {
    connection.resume();
    this.#otherEnd(connection)?.resume();
  }
  #otherEnd(connection: MemoryConnection): MemoryConnection | undefined {
    for (const { near, far } of this.#network.links) {
      if (near === connection) return far;
      if (far === connection) return near;
    }
    return undefined;
  }
}
