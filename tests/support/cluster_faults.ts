/** Random crashes, freezes and network partitions in a simulated cluster. */
import type { Random } from "../../core/system/random.ts";
import type { SimCluster } from "./sim_cluster.ts";

export class Faults {
  readonly #cluster: SimCluster;
  readonly #nodes: readonly number[];
  readonly #random: Random;
  readonly state = new Map<number, "crashed" | "frozen">();
  readonly #cuts: [number, number][] = [];
  readonly #reset = new Set<number>();

  /** Only `nodes` may fail. `stranded` gets the nodes that were cut off from a process when it was killed. */
  constructor(cluster: SimCluster, nodes: readonly number[], random: Random, readonly stranded = new Set<number>()) {
    this.#cluster = cluster;
    this.#nodes = nodes;
    this.#random = random;
  }

  /** Injects a fault in a random node, or repairs the node if it has failed. */
  async inject(): Promise<void> {
    const cluster = this.#cluster;
    const node = this.#nodes[this.#random.below(this.#nodes.length)]!;
    const state = this.state.get(node);
    if (state === "crashed") await this.#restart(node);
    else if (state === "frozen") this.#thaw(node);
    else {
      switch (this.#random.below(4)) {
        case 0:
          await this.end(node, "kill");
          break;
        case 1:
          this.state.set(node, "frozen");
          cluster.nodes[node]!.host.freeze();
          break;
        case 2: {
          const other = this.#random.below(cluster.nodes.length);
          if (other === node || this.state.get(other) === "crashed") return;
          cluster.cut(node, other);
          this.#cuts.push([node, other]);
          break;
        }
        default:
          this.#healAll(() => true);
      }
    }
  }

  /** Breaks the connections of any node. What is on its way is lost, and sent again unless the node is killed first. */
  resetLinks(node: number): void {
    this.#cluster.resetLinks(node);
    this.#reset.add(node);
  }

  /** Ends the process of a node, unless it has failed: with SIGKILL, with SIGTERM, or by a power failure. */
  async end(node: number, how: "kill" | "stop" | "power"): Promise<void> {
    if (this.state.has(node)) return;
    for (const other of how === "stop" ? [] : this.#cluster.nodes.keys()) {
      const isCut = this.#cuts.some((cut) => cut.includes(node) && cut.includes(other));
      if (other !== node && (isCut || this.#reset.has(node) || this.#reset.has(other))) this.stranded.add(other);
    }
    // A restarted machine has no partitions.
    this.#healAll((cut) => cut.includes(node));
    this.state.set(node, "crashed");
    if (how === "power") this.#cluster.disks[node]?.losePower();
    await (how === "stop" ? this.#cluster.stop(node) : this.#cluster.crash(node));
  }

  /** Repairs all faults. */
  async repairAll(): Promise<void> {
    this.#healAll(() => true);
    for (const [node, state] of [...this.state]) {
      if (state === "crashed") await this.#restart(node);
      else this.#thaw(node);
    }
  }

  #healAll(which: (cut: readonly number[]) => boolean): void {
    for (let i = this.#cuts.length - 1; i >= 0; i--) {
      if (!which(this.#cuts[i]!)) continue;
      const [[a, b]] = this.#cuts.splice(i, 1) as [[number, number]];
      this.#cluster.heal(a, b);
    }
  }
  async #restart(node: number): Promise<void> {
    this.state.delete(node);
    await this.#cluster.restart(node);
  }
  #thaw(node: number): void {
    this.state.delete(node);
    this.#cluster.nodes[node]!.host.thaw();
  }
}
