/** The machines of the operator's simulator, each with its own event loop, on a network that has packets. */
import { assert } from "@std/assert";
import { sleep } from "../../../core/system/clock.ts";
import {
  type Address,
  type Connection,
  isLocal,
  type Listener,
  WrappedConnection,
} from "../../../core/system/transport.ts";
import { SimHost } from "../../support/sim_host.ts";
import { Client } from "../membership/client.ts";
import { fileStore } from "../membership/stores.ts";
import type { Machine } from "../operator/machine.ts";
import { type Volume, World } from "../operator/world.ts";
import { EventLoop, FOREVER_MS } from "./event_loop.ts";
import { type Endpoint, Network } from "./network.ts";

const FSYNC_MS = 5;
/** When the resolver gives up on silent name servers. */
const LOOKUP_TIMEOUT_MS = 20_000;
/** Large enough that a run has only a few compactions. */
const UNIT_BYTES = 128 * 1024;

export class LivenessWorld extends World {
  readonly tcp = new Network(this.clock);
  /** The IP address that the name servers have for each host. */
  readonly records = new Map<string, string>();
  areLookupsHanging = false;
  readonly #hosts = new Map<string, Host>();

  override addMachine(): Machine {
    const machine = super.addMachine(`node${this.machines.length + 1}.test`);
    this.records.set(machine.host, this.ipOf(machine));
    return machine;
  }
  override createHost(name: string): SimHost {
    const host = new Host(name, this);
    this.#hosts.set(name, host);
    const { disk } = this.find(name)!.volume.store;
    if (disk !== undefined) disk.delay = () => host.fsync();
    return host;
  }
  override clockOf(host: string): EventLoop {
    return this.#hosts.get(host)!.loop;
  }
  override createVolume(): Volume {
    if (this.layout.store !== "file") return super.createVolume();
    return { store: fileStore(this.random, this.clock, UNIT_BYTES), nodeFile: undefined };
  }
  /** Decides about the calls by which nodes join and look for missing members. */
  override areLinked(a: Machine, b: Machine): boolean {
    const passes = (from: string, to: string) =>
      this.tcp.delayOf({ from, to, opener: a.host, connection: Infinity }, 1) < Infinity;
    return passes(a.host, b.host) && passes(b.host, a.host) && !(b.isUp && this.isStopped(b));
  }

  ipOf(machine: Machine): string {
    return `10.0.0.${this.machines.indexOf(machine) + 1}`;
  }
  hostOf({ host }: Machine): Host {
    return this.#hosts.get(host)!;
  }
  /** True if its process has ended, or will never run again. */
  isStopped({ host }: Machine): boolean {
    return this.clockOf(host).blockedMs > FOREVER_MS / 2;
  }
  /** The client runs on the node's machine. */
  connect(machine: Machine): Promise<Client | undefined> {
    return Client.open(new Host(machine.host, this), this.clock, { kind: "tcp", host: this.ipOf(machine), port: 8102 });
  }
}

/** One process. It reaches its Redis server through the base class. */
class Host extends SimHost implements Endpoint {
  readonly loop: EventLoop;
  isFsyncHanging = false;
  readonly #world: LivenessWorld;

  constructor(readonly host: string, world: LivenessWorld) {
    super(host, world.network);
    this.loop = new EventLoop(world.clock);
    this.#world = world;
  }

  override listen(address: Address): Promise<Listener> {
    assert(address.kind === "tcp");
    return Promise.resolve(this.#world.tcp.listen(this, address.port));
  }
  override async connect(address: Address, timeoutMs: number): Promise<Connection> {
    assert(address.kind === "tcp");
    if (isLocal(address)) return new ServerConnection(await super.connect(address, timeoutMs), this.loop);
    const world = this.#world;
    const { host } = world.machines.find((machine) => world.ipOf(machine) === address.host)!;
    return await world.tcp.connect(this, host, address.port, timeoutMs);
  }
  async lookUp(host: string): Promise<readonly string[]> {
    const { areLookupsHanging, records } = this.#world;
    await sleep(areLookupsHanging ? LOOKUP_TIMEOUT_MS : 1, this.loop);
    if (areLookupsHanging) throw new Error("temporary failure in name resolution");
    return [records.get(host)!];
  }
  override crash(): void {
    super.crash();
    this.#world.tcp.release(this);
    this.loop.block(FOREVER_MS);
  }
  fsync(): Promise<void> {
    return new Promise((resolve) => this.loop.after(FSYNC_MS, () => this.isFsyncHanging || resolve()));
  }
}

class ServerConnection extends WrappedConnection {
  constructor(inner: Connection, readonly loop: EventLoop) {
    super(inner);
  }

  read(into: Uint8Array): Promise<number | null> {
    return this.inner.read(into).finally(() => new Promise<void>((resolve) => this.loop.deliver(resolve)));
  }
}
