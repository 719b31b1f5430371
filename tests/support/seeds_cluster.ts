/** A simulated cluster whose nodes share a seeds provider. The test controls its list. */
import { type Conf, defaultConf } from "../../conf/options/mod.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";
import { type RunningNode, type SeedsProvider, startNode } from "../../mod.ts";
import { DC_ONE } from "./levels.ts";
import { RecordingLogger } from "./recording_logger.ts";
import { node } from "./seed_records.ts";
import { settled } from "./settled.ts";
import { SimClient } from "./sim_cluster.ts";
import { SimMachine } from "./sim_machine.ts";
import { SimWorld } from "./sim_world.ts";

/** Every node is its own rack. */
const recordOf = (host: string) => `${host}:8101:rack${host.at(-1)}:dc1:0`;

export class SeedsCluster extends SimWorld {
  readonly logger = new RecordingLogger();
  /** The provider's list or failure; undefined if it doesn't answer. */
  hosts: readonly string[] | Error | undefined;
  readonly #running: RunningNode[] = [];
  readonly #provider: SeedsProvider = {
    name: "list",
    getSeeds: async (signal): Promise<readonly NodeDescription[]> => {
      const { hosts } = this;
      if (hosts === undefined) await new Promise((_, reject) => signal.addEventListener("abort", reject));
      if (hosts instanceof Error) throw hosts;
      return await Promise.resolve(hosts!.map((host) => this.#listed(host)));
    },
  };
  readonly #conf: Partial<Conf>;
  readonly #listed: (host: string) => NodeDescription;

  /** `listed` converts a host to its node in the list. */
  constructor(conf: Partial<Conf> = {}, listed = (host: string) => node(recordOf(host))) {
    super({ seed: 7, splitsOnceIn: 1 });
    this.#conf = conf;
    this.#listed = listed;
  }

  #starting(host: string, dynSeeds: readonly string[]): Promise<RunningNode> {
    const conf = {
      ...defaultConf(),
      ...DC_ONE,
      insecure: true,
      listen: { kind: "tcp", host, port: 8102 },
      dynListen: { kind: "tcp", host, port: 8101 },
      datacenter: "dc1",
      rack: `rack${host.at(-1)}`,
      tokens: [0],
      gossipIntervalMs: 1000,
      dynSeeds: dynSeeds.map((seed) => ({ ...node(recordOf(seed)) })),
      ...this.#conf,
    } as const;
    const machine = new SimMachine(host, this);
    this.machines.push(machine);
    machine.startProcess({}, {});
    return startNode(conf, { ...machine.nodeParts(1), logger: this.logger, seeds: this.#provider });
  }
  async start(host: string, dynSeeds: readonly string[] = []): Promise<RunningNode> {
    let running: RunningNode | undefined;
    this.#starting(host, dynSeeds).then((started) => running = started);
    await this.clock.until(() => running !== undefined);
    this.#running.push(running!);
    return running!;
  }
  async client(host: string): Promise<SimClient> {
    return new SimClient(await this.network.connect({ kind: "tcp", host, port: 8102 }, 1000), this.clock);
  }
  async [Symbol.asyncDispose](): Promise<void> {
    for (const running of this.#running) {
      let stopped = false;
      running.stop().then(() => stopped = true);
      await this.clock.until(() => stopped);
    }
    await settled();
    // Single timers, such as that of an election, may be left. They do nothing, and end by themselves.
    await this.clock.until(() => this.clock.timerCount === 0);
  }
}

/** Addresses of a node's peers, contacts included. */
export function peersOf({ node }: RunningNode): string[] {
  return node.peers.list().map(({ name }) => name).sort();
}
