/** The machines of the operator's simulator, with host names and fast disks. Rules for packets set all delays. */
import { fileStore } from "../../support/sim_stores.ts";
import type { Machine } from "../operator/machine.ts";
import { type Layout, type Volume, World } from "../operator/world.ts";
import type { ViolationKind } from "./checks.ts";

const FSYNC_MS = 5;
/** Large enough that a run has only a few compactions. */
const UNIT_BYTES = 128 * 1024;

export class LivenessWorld extends World<ViolationKind> {
  constructor(layout: Layout, seed: number, print?: (line: string) => void) {
    super(layout, seed, print, 0);
  }

  override addMachine(): Machine {
    const machine = super.addMachine(`node${this.machines.length + 1}.test`);
    this.names.add(machine.host, this.ipOf(machine));
    return machine;
  }
  override createVolume(): Volume {
    if (this.layout.store !== "file") return super.createVolume();
    return { store: fileStore(this.random, UNIT_BYTES, FSYNC_MS), nodeFile: undefined };
  }
  ipOf(machine: Machine): string {
    return `10.0.0.${this.machines.indexOf(machine) + 1}`;
  }
}
