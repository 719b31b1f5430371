/**
 * Finds the datacenters that a ring change leaves out. One that is absent has no part in the next logs, and needs all
 * values when it returns (`inheritanceOf`). So it must have no write of its own that the others lack.
 */
import type { Residency } from "../../contracts/residency.ts";
import type { TopologyNode } from "../../ring/topology.ts";
import type { MembershipView } from "./membership_view.ts";

/** A part of `HomeHost`. */
export interface KnownHomes {
  readonly residency?: Residency | undefined;
  hasOnlyCopies(datacenter: string): boolean;
}
type View = Pick<MembershipView, "config" | "topology" | "announcementOf">;

export class Absences {
  /** A step waits this long for one that doesn't rest: a restart costs less than a resync. The simulator lowers it. */
  static waitMs = 30_000;
  /** Since when no member of each datacenter has been up. */
  #since = new Map<string, number>();

  /** To be called a few times per second. Returns the datacenters to leave out. */
  update({ config, topology: { voters }, announcementOf }: View, homes: KnownHomes | undefined, now: number): string[] {
    const members = Map.groupBy(voters, ({ datacenter }) => datacenter);
    const isAbsent = (nodes: readonly TopologyNode[]) => !nodes.some(announcementOf);
    const names = [...members.keys()];
    const absent = names.filter((name) => isAbsent(members.get(name)!));
    this.#since = new Map(absent.map((name) => [name, this.#since.get(name) ?? now]));
    const canRefill = (name: string) =>
      names.some((other) => !absent.includes(other) && homes?.residency?.mayRelay(other, name, name, names) !== false);
    return absent.filter((name) => config.resting?.includes(name) || now - this.#since.get(name)! >= Absences.waitMs)
      .filter((name) => homes?.hasOnlyCopies(name) && canRefill(name));
  }
}
