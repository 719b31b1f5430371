/** The machines of the operator's simulator, each with its own event loop, on a network that has packets. */
import { assert } from "@std/assert";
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
/** Large enough that a run has only a few compactions. */
const UNIT_BYTES = 128 * 1024;

export class LivenessWorld extends World {
  readonly tcp = new Network(this.clock);
  readonly #hosts = new Map<string, Host>();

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

  hostOf({ host }: Machine): Host {
    return this.#hosts.get(host)!;
  }
  /** True if its process has ended, or will never run again. */
  isStopped({ host }: Machine): boolean {
    return this.clockOf(host).blockedMs > FOREVER_MS / 2;
  }
  /** The client runs on the node's machine. */
  connect({ host }: Machine): Promise<Client | undefined> {
    return Client.open(new Host(host, this), this.clock, { kind: "tcp", host, port: 8102 });
  }
}

/** One process. It reaches its Redis server through the base class. */
class Host extends SimHost implements Endpoint {
  readonly loop: EventLoop;
  isFsyncHanging = false;
  readonly #tcp: Network;

  constructor(readonly host: string, { network, tcp, clock }: LivenessWorld) {
    super(host, network);
    this.loop = new EventLoop(clock);
    this.#tcp = tcp;
  }

  override listen(address: Address): Promise<Listener> {
    assert(address.kind === "tcp");
    return Promise.resolve(this.#tcp.listen(this, address.port));
  }
  override async connect(address: Address, timeoutMs: number): Promise<Connection> {
    assert(address.kind === "tcp");
    if (isLocal(address)) return new ServerConnection(await super.connect(address, timeoutMs), this.loop);
    return await this.#tcp.connect(this, address.host, address.port, timeoutMs);
  }
  override crash(): void {
    super.crash();
    this.#tcp.release(this);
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
