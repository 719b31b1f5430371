/** The machines of one run with `--host`, their volumes, network and clock, and the first violation. */
import type { NodeFile } from "../../../conf/options/node_file.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { MemoryNetwork } from "../../support/memory_transport.ts";
import { SimClock } from "../../support/sim_clock.ts";
import type { SimDisk } from "../../support/sim_disk.ts";
import { SimHost } from "../../support/sim_host.ts";
import { fileStore, redisStore, type Store } from "../membership/stores.ts";
import { Machine } from "./machine.ts";

export const invariants = {
  "lost-write": "no acknowledged write is lost unless --lose-keys was given",
  "wrong-value": "a read returns the value that was written, or an error",
  "deleted-file": "a node deletes no file that it didn't write",
  "needless-consent": "the loss of one copy of three needs no --lose-keys",
  "dropped-keys": "a node deletes no keys that its cluster didn't give it",
  "second-cluster": "a node that members are calling doesn't serve as a new cluster",
  "replaced-node-runs": "a replaced node exits",
  "useless-advice": "the advice of status leads to a healthy cluster",
  "healthy-but-failing": "requests work when status says healthy",
  "lost-setting": "the members agree on each setting, and none is older than the last change that all had confirmed",
  "crash": "a node throws no uncaught error",
} as const;
export type ViolationKind = keyof typeof invariants;

export interface Layout {
  readonly copies: number;
  readonly nodes: number;
  /** The second half of the nodes is in another datacenter, which has no clients. */
  readonly hasRemote?: boolean;
  readonly store: "file" | "redis";
  /** "same": all nodes have one command line. "first": the first one makes up the secret. */
  readonly commands: "same" | "first";
  /** For disk faults: the values are large enough to fill several segments. "cold": most are only in the file. */
  readonly values?: "in-memory" | "cold";
}

/** The data of a node, and its file *.cluster. */
export interface Volume {
  readonly store: Store;
  nodeFile: NodeFile | undefined;
  /** What it was last used as, and where. */
  use?: { readonly cluster: string | undefined; readonly memberId: string; readonly machine: Machine } | undefined;
}

export class World {
  readonly clock = new SimClock(0, Date.UTC(2026, 0, 1));
  readonly network = new MemoryNetwork({ clock: this.clock, delayMs: 1 });
  readonly random: SeededRandom;
  readonly machines: Machine[] = [];
  /** Those that haven't been destroyed. */
  readonly volumes = new Set<Volume>();
  readonly foreignFiles: { readonly disk: SimDisk; readonly path: string; readonly content: string }[] = [];
  /** The id and the secret of the cluster that the clients use. */
  cluster: string | undefined;
  secret = "the-secret-of-the-cluster";
  /** A copy of the first node's files from before any other node joined. */
  firstCopy: Volume | undefined;
  /** What new processes take as the size of their heap. Default: the real one. */
  heapLimitBytes: number | undefined;
  violation: { readonly kind: ViolationKind; readonly text: string } | undefined;
  /** These machines reach only each other. */
  #isolated: readonly Machine[] = [];
  #servers = 0;

  constructor(readonly layout: Layout, seed: number, readonly print?: (line: string) => void) {
    this.random = new SeededRandom(seed);
  }

  trace(line: string): void {
    this.print?.(`${(this.clock.now() / 1000).toFixed(3).padStart(8)} ${line}`);
  }
  report(kind: ViolationKind, text: string): void {
    this.violation ??= { kind, text: `at ${(this.clock.now() / 1000).toFixed(1)} s, ${text}` };
  }
  pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)]!;
  }
  chance(probability: number): boolean {
    return this.random.next() < probability;
  }

  /** The network of a new process. */
  createHost(name: string): SimHost {
    return new SimHost(name, this.network);
  }
  clockOf(_host: string): Clock {
    return this.clock;
  }
  createVolume(): Volume {
    const { layout, random, network, clock } = this;
    const store = layout.store === "file" ? fileStore(random, clock) : redisStore(network, clock, this.#servers++);
    const volume = { store, nodeFile: undefined };
    this.volumes.add(volume);
    return volume;
  }
  /** As `cp` does. Only for files. */
  copy({ store, nodeFile }: Volume): Volume {
    const copy = Object.assign(this.createVolume(), { nodeFile });
    copy.store.disk!.restoreFiles(store.disk!.copyFiles());
    return copy;
  }
  addMachine(host = `10.0.0.${this.machines.length + 1}`): Machine {
    this.machines.push(new Machine(host, this));
    return this.machines.at(-1)!;
  }
  /** `name`: a host, with or without a port. */
  find(name: string): Machine | undefined {
    return this.machines.find(({ host }) => host === name.split(":")[0]);
  }
  /** The machines whose nodes accept clients as a part of the cluster. */
  get serving(): Machine[] {
    return this.machines.filter(({ node }) => node?.map.isOpen && node.map.cluster === this.cluster);
  }
  /** Those of them that own keys, as far as each knows. */
  get owners(): Machine[] {
    return this.serving.filter(({ node }) => node!.topology.local.tokens.length > 0);
  }

  areLinked(a: Machine, b: Machine): boolean {
    return this.#isolated.includes(a) === this.#isolated.includes(b);
  }
  /** Also to be called for each new process. */
  isolate(machines = this.#isolated): void {
    this.#isolated = machines;
    for (const a of this.machines) {
      for (const b of this.machines) a.process?.host[this.areLinked(a, b) ? "heal" : "cut"](b.host);
    }
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms, this.clock);
  }
  /** Returns false if `condition` doesn't hold within `limitMs`. */
  async until(condition: () => boolean | Promise<boolean>, limitMs: number): Promise<boolean> {
    for (const end = this.clock.now() + limitMs; !await condition(); await this.sleep(200)) {
      if (this.clock.now() >= end) return false;
    }
    return true;
  }
}
