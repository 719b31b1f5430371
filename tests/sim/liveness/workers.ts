/**
 * Machines with `--workers`. Each worker is a `Machine` with its own process and disk, and shares its host with the
 * others. So a fault of the network strikes all workers of a host, and a fault of a process or disk only one.
 */
import type { Settings } from "../../../conf/options/settings.ts";
import type { JoinedNode } from "../../../conf/setup/join/joined_node.ts";
import { machineOfWorker } from "../../../conf/setup/join/machine.ts";
import type { Assignment } from "../../../conf/setup/join/own_workers.ts";
import type { WorkerRole } from "../../../core/node/workers.ts";
import { peerPortOf } from "../../../core/ring/worker_tokens.ts";
import { CLIENT_PORT, PEER_PORT } from "../../support/sim_world.ts";
import { Machine } from "../operator/machine.ts";
import type { World } from "../operator/world.ts";

export const WORKERS = 2;

export class Worker extends Machine {
  readonly #first: Worker | undefined;
  readonly #assignment = Promise.withResolvers<Assignment>();

  /** `first` is undefined for the first worker of a host. */
  constructor(host: string, world: World<string>, first?: Worker) {
    super(host, world);
    this.#first = first;
    if (first === undefined) return;
    this.peerPort = peerPortOf(PEER_PORT, 2);
    // The simulated network has no shared ports.
    this.clientPort = CLIENT_PORT + 1;
  }

  /** Does the part of the supervisor. */
  protected override async join(...[flags, parts, machine]: Parameters<typeof JoinedNode.start>): Promise<JoinedNode> {
    const [number, startedAt] = [this.#first === undefined ? 1 : 2, this.process!.wall()];
    const own: Settings = { ...flags, workers: `${WORKERS}` };
    const asWorker = machineOfWorker(machine, {
      number,
      assignment: this.#first && await this.#first.#assignment.promise,
      changes: {},
      onDataAccepted: this.#assignment.resolve,
      prepare(_conf, workers) {
        const nodes = workers.map((worker) => ({ ...worker, name: worker.host }));
        const worker: WorkerRole = { number, nodes, startedAt, restarts: 0, peerNetwork: (machines) => machines };
        return Promise.resolve({ worker });
      },
    });
    return await super.join(own, parts, asWorker);
  }
}
