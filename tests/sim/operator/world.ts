/** The machines of one run with `--host`, and their volumes. */
import type { NodeFile } from "../../../conf/options/node_file.ts";
import type { SimDisk } from "../../support/sim_disk.ts";
import { fileStore, redisStore, type Store } from "../../support/sim_stores.ts";
import { SimWorld } from "../../support/sim_world.ts";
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

export class World<Kind extends string = ViolationKind> extends SimWorld<Machine, Kind> {
  /** Those that haven't been destroyed. */
  readonly volumes = new Set<Volume>();
  readonly foreignFiles: { readonly disk: SimDisk; readonly path: string; readonly content: string }[] = [];
  /** The id and the secret of the cluster that the clients use. */
  cluster: string | undefined;
  secret = "the-secret-of-the-cluster";
  /** A copy of the first node's files from before any other node joined. */
  firstCopy: Volume | undefined;
  #servers = 0;

  constructor(readonly layout: Layout, seed: number, print?: (line: string) => void, delayMs = 1) {
    super({ seed, print, delayMs, startMs: 0, pollMs: 200 });
  }

  createVolume(): Volume {
    const { layout, random, network, clock } = this;
    const store = layout.store === "file" ? fileStore(random) : redisStore(network, clock, this.#servers++);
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
    return this.machines.find(({ address }) => address === name) ??
      this.machines.find(({ host }) => host === name.split(":")[0]);
  }
  /** The machines whose nodes accept clients as a part of the cluster. */
  get serving(): Machine[] {
    return this.machines.filter(({ node }) => node?.map.isOpen && node.map.cluster === this.cluster);
  }
  /** Those of them that own keys, as far as each knows. */
  get owners(): Machine[] {
    return this.serving.filter(({ node }) => node!.topology.local.tokens.length > 0);
  }

  /** These machines reach only each other. */
  isolate(machines: readonly Machine[]): void {
    this.partition((a, b) => machines.includes(a) !== machines.includes(b));
  }
}
