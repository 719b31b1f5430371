/**
 * The network of one process in a simulated world, with failures:
 *
 * - `crash`: all connections break and the ports close. The node keeps running, but can't reach anything.
 * - `freeze` and `thaw`: connections stay open, but carry no data. The node's timers still fire.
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
import type { SimNames } from "./sim_names.ts";
import type { SimProcess } from "./sim_process.ts";

export class SimHost implements Transport {
  /** Only a machine that has a name looks up names. */
  readonly lookUp?: (name: string) => Promise<readonly string[]>;
  readonly #network: MemoryNetwork;
  readonly #names: SimNames;
  readonly #connections = new Set<MemoryConnection>();
  readonly #listeners = new Set<Listener>();
  /** Names of the machines that can't be reached. */
  readonly #cut = new Set<string>();
  #crashed = false;
  #frozen = false;

  /** `name` is the machine's IP address, or its name in `names`. */
  constructor(readonly name: string, readonly process: SimProcess, network: MemoryNetwork, names: SimNames) {
    this.#network = network;
    this.#names = names;
    if (names.records.has(name)) this.lookUp = (other) => names.lookUp(other, process);
  }

  async listen(address: Address): Promise<Listener> {
    await Promise.resolve();
    if (this.#crashed) throw new Error("the machine is off");
    const listener = this.#network.listen(address);
    this.#listeners.add(listener);
    return {
      address: listener.address,
      accept: async () => {
        const connection = this.#add(await listener.accept() as MemoryConnection);
        if (this.process.isBlocked) await new Promise<void>((resolve) => this.process.deliver(resolve));
        return connection;
      },
      close: () => listener.close(),
    };
  }
  async connect(address: Address, timeoutMs: number): Promise<Connection> {
    if (this.#crashed) throw new Error(`connect ${formatAddress(address)}: the machine is off`);
    if (address.kind === "tcp") address = { ...address, host: this.#names.machineAt(address.host) ?? address.host };
    if (address.kind === "tcp" && this.#cut.has(address.host)) throw new Error(`no route to ${address.host}`);
    return this.#add(await this.#network.connect(address, timeoutMs, this));
  }
  #add(connection: MemoryConnection): Connection {
    this.#connections.add(connection);
    connection.setOwner(this.process);
    if (this.#crashed) connection.abort("the machine is off");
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
    for (const connection of this.#connections) connection.abort(`${this.name} is off`);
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
    connection.other.pause();
  }
  #resume(connection: MemoryConnection): void {
    connection.resume();
    connection.other.resume();
  }
}
