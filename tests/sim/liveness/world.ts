/** The machines of the operator's simulator, with host names and fast disks. Rules for packets set all delays. */
import { fileStore } from "../../support/sim_stores.ts";
import type { Machine } from "../operator/machine.ts";
import { type Layout, type Volume, World } from "../operator/world.ts";
import type { ViolationKind } from "./checks.ts";
import { Worker } from "./workers.ts";

const FSYNC_MS = 5;
/** Large enough that a run has only a few compactions. */
const UNIT_BYTES = 1024 * 1024;

export class LivenessWorld extends World<ViolationKind> {
  constructor(layout: Layout, seed: number, print?: (line: string) => void) {
    super(layout, seed, print, 0);
  }

  override addMachine(): Machine {
    const machine = super.addMachine(`node${this.machines.length + 1}.test`);
    this.names.add(machine.host, this.ipOf(machine));
    return machine;
  }
  /** Adds the first worker of a new host, or the second one of `first`'s host. */
  addWorker(first?: Worker): Worker {
    const worker = new Worker(first?.host ?? `node${this.machines.length + 1}.test`, this, first);
    this.machines.push(worker);
    if (first === undefined) this.names.add(worker.host, this.ipOf(worker));
    return worker;
  }
  override createVolume(): Volume {
    if (this.layout.store === "file") {
      return { store: fileStore(this.random, UNIT_BYTES, { file: FSYNC_MS, folder: FSYNC_MS }), nodeFile: undefined };
    }
    const volume = super.createVolume();
    volume.store.redis!.hasSlowLog = true;
    return volume;
  }
  ipOf(machine: Machine): string {
    return `10.0.0.${this.machines.findIndex(({ host }) => host === machine.host) + 1}`;
  }
}
