/**
 * One machine of a `SimWorld`, and the process of its node. Nothing here advances the clock, so nodes can start and stop
 * at the same time, and be killed while they do.
 */
import { denoProcess } from "../../core/system/deno_process.ts";
import { formatMessage, type LogFields } from "../../core/system/logger.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Client } from "./concurrent_client.ts";
import { MemoryArchive } from "./memory_archive.ts";
import { SimHost } from "./sim_host.ts";
import { SimProcess } from "./sim_process.ts";
import type { Store } from "./sim_stores.ts";
import { CLIENT_PORT, PEER_PORT, type SimWorld } from "./sim_world.ts";

type Storage = Pick<Store, "disk" | "flushMs" | "redis">;

/** `State`: what a simulator records about each process. */
export type NodeProcess<State = unknown> = SimProcess & State & {
  readonly host: SimHost;
  readonly store: Storage;
};

export class SimMachine<State = unknown> {
  /** The current or last one. */
  process: NodeProcess<State> | undefined;
  peerPort = PEER_PORT;
  clientPort = CLIENT_PORT;
  readonly #world: SimWorld;

  /** `host`: its IP address, or a name that `world.names` has. */
  constructor(readonly host: string, world: SimWorld) {
    this.#world = world;
  }

  get address(): string {
    return `${this.host}:${this.peerPort}`;
  }
  get isUp(): boolean {
    return this.process?.hasEnded === false;
  }
  toString(): string {
    return this.host;
  }

  /** The caller starts a node in the process, with `nodeParts`. */
  startProcess(store: Storage, state: State): NodeProcess<State> {
    const world = this.#world;
    const index = world.machines.indexOf(this);
    const process = new SimProcess({
      clock: world.clock,
      wallOffset: () => world.clockOffsets[index] ?? 0,
      onError: (error) => world.onTimerError(this, error),
    });
    const host = new SimHost(this.host, process, world.network, world.names);
    const { disk, flushMs } = store;
    if (disk !== undefined && flushMs !== undefined) {
      disk.delay = (isFolder) =>
        new Promise((resolve) =>
          world.clock.after(isFolder ? flushMs.folder : flushMs.file, () => process.deliver(resolve))
        );
    }
    this.process = Object.assign(process, state, { host, store });
    world.applyPartition();
    return this.process;
  }
  /** What a node in the current process gets in place of the real system. `seed`: of its random numbers. */
  nodeParts(seed = this.#world.random.below(2 ** 32)) {
    const [world, process, { heapLimitBytes }] = [this.#world, this.process!, this.#world];
    const log = (text: string, fields?: LogFields) => {
      if (world.isTraced && !process.hasEnded) world.trace(`  ${this}: ${formatMessage(text, fields)}`);
    };
    return {
      archive: new MemoryArchive(),
      files: process.store.disk?.files,
      transport: process.host,
      clock: process,
      random: new SeededRandom(seed),
      logger: { error: log, warn: log, notice: log, info: log, debug() {} },
      servesStats: false,
      ...heapLimitBytes === undefined ? {} : { processInfo: { ...denoProcess(), heapLimitBytes } },
    };
  }
  /** SIGKILL. The node isn't closed: without timers, network and disk it can do nothing more. */
  kill(): void {
    if (!this.isUp) return;
    const process = this.process!;
    process.hasEnded = true;
    process.host.crash();
    process.store.disk?.kill();
  }

  /** Returns undefined if the connection is refused. Cuts and faults of packets don't affect clients. */
  connect(): Promise<Client | undefined> {
    const { network, clock } = this.#world;
    return Client.open(network, clock, { kind: "tcp", host: this.host, port: this.clientPort });
  }
}
