/**
 * A static node, from its start to its stop. Its configuration has its place, so it needs no other node to start, except
 * for a resync after damage to its data file (damaged_files.ts):
 *
 *     starting --> running --> stopped
 *      |    ^         |
 *      v    |         | the engine has abandoned its file
 *     waiting for replicas <--'
 *
 * A worker doesn't restart within its process: it ends, and its supervisor starts another one.
 */
import type { NodeEvent } from "../../core/node/events.ts";
import { isContact, type NodeDescription } from "../../core/ring/topology.ts";
import { FileDamage } from "../../core/storage/embedded/file/damage.ts";
import { sleep, SystemClock } from "../../core/system/clock.ts";
import { backlogPath } from "../../core/system/data_file_names.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { NameCache } from "../../core/net/name_cache.ts";
import type { Conf } from "../options/schema.ts";
import { workerConf } from "../options/worker_conf.ts";
import { areReplicasUp, isReplicaRack } from "./damaged_files.ts";
import { defaultBacklog } from "./process/default_data.ts";
import type { WatchdogThread } from "./process/watchdog.ts";
import type { Overrides, RunningNode } from "./running_node.ts";
import { startNode } from "./start_node.ts";
import { StaticFile } from "./static_file.ts";
import type { StartProgress } from "./stats_port.ts";

const WAIT_MS = 500;
const WAITING = {
  reason: "its damaged data file needs a full resync, so it is waiting for the other racks",
  remedy: "If no other replica is intact, restart with --lose-keys",
};

/** The parts of the process that a node has outside the simulator. */
export interface StaticParts {
  readonly watchdog?: WatchdogThread;
  readonly progress?: StartProgress;
  /** True for the program, whose files are in its working directory unless `--data` names another place. */
  readonly hasDefaultFiles?: boolean;
}

/** Returns when the node accepts clients; throws with nothing left open. */
export async function startStaticNode(
  conf: Conf,
  overrides: Overrides,
  parts: StaticParts = {},
): Promise<RunningNode> {
  const life = new StaticLife(overrides, parts);
  await life.start(conf);
  return {
    get addresses() {
      return life.running.addresses;
    },
    get node() {
      return life.running.node;
    },
    get conf() {
      return life.running.conf;
    },
    finished: life.finished,
    subscribe: (listener) => life.subscribe(listener),
    setState: (state) => life.running.setState(state),
    reload: (next) => life.running.reload(next),
    reloadCertificates: () => life.running.reloadCertificates(),
    whyStopped: () => life.running.whyStopped(),
    stop: () => life.end("stop"),
    leave: () => life.end("leave"),
    [Symbol.asyncDispose]: () => life.end("stop"),
  };
}

class StaticLife {
  running!: RunningNode;
  /** Settles when the node has stopped, and isn't started again. */
  finished!: Promise<void>;
  readonly #overrides: Overrides;
  readonly #parts: StaticParts;
  /** Subscriptions outlast a restart. */
  readonly #subscriptions = new Set<{ readonly listener: (event: NodeEvent) => void; cancel(): void }>();
  #state: "running" | "damaged" | "stopped" = "running";

  constructor(overrides: Overrides, parts: StaticParts) {
    this.#overrides = overrides;
    this.#parts = parts;
  }

  async start(conf: Conf): Promise<void> {
    await this.#enter(conf);
    this.finished = this.#run();
  }
  async end(how: "stop" | "leave"): Promise<void> {
    this.#state = "stopped";
    await this.running[how]();
    await this.finished.catch(() => {});
  }
  subscribe(listener: (event: NodeEvent) => void): () => void {
    const subscription = { listener, cancel: this.running.subscribe(listener) };
    this.#subscriptions.add(subscription);
    return () => void (this.#subscriptions.delete(subscription) && subscription.cancel());
  }
  get #isStopped(): boolean {
    return this.#state === "stopped";
  }

  async #run(): Promise<void> {
    const { logger, worker } = this.#overrides;
    for (await this.running.finished; this.#state === "damaged"; await this.running.finished) {
      const { conf, whyStopped } = this.running;
      logger?.error("restarting: {reason}", { reason: whyStopped() ?? "the data file is damaged" });
      if (worker !== undefined) return;
      this.#state = "running";
      await this.#enter({ ...conf, loseKeys: conf.loseKeys && conf.sources?.lose_keys !== "flag" });
      if (this.#isStopped) await this.running.stop();
    }
  }

  /** Starts the node. If its data file is damaged, first waits until the other replicas can replace it. */
  async #enter(conf: Conf): Promise<void> {
    const { worker, dataStore, files = denoFileSystem, logger = silentLogger } = this.#overrides;
    const { clock = new SystemClock(), transport = new DenoTransport() } = this.#overrides;
    const file = dataStore === undefined ? StaticFile.open(conf, worker?.number ?? 1, files) : undefined;
    const own = workerConf(conf, worker?.number ?? 1);
    const seeds = own.dynSeeds.filter((seed) => !isContact(seed));
    const replicas = own.replication !== "leaderless"
      ? (file?.ring ?? seeds).filter((one) => isReplicaRack(own, one))
      : [];
    const areUp = () => areReplicasUp(replicas, seeds, transport);
    try {
      return await this.#start(conf, file, async () => conf.loseKeys && await areUp());
    } catch (error) {
      const damage = FileDamage.causing(error);
      if (damage === undefined || replicas.length === 0) throw error;
      logger.error("{damage}; {reason}. {remedy}", { damage: damage.message, ...WAITING });
    }
    const { progress } = this.#parts;
    await progress?.open(conf);
    progress?.onWaiting(WAITING);
    while (!this.#isStopped && !await areUp()) await sleep(WAIT_MS, clock);
    progress?.onWaiting(undefined);
    await progress?.close();
    if (!this.#isStopped) await this.#start(withContacts(conf, replicas), file, () => Promise.resolve(true));
  }
  async #start(conf: Conf, file: StaticFile | undefined, canResync: () => Promise<boolean>): Promise<void> {
    const own = workerConf(conf, this.#overrides.worker?.number ?? 1);
    const running = this.running = await startNode(conf, {
      backlogFolder: file ? backlogPath(file.path) : this.#parts.hasDefaultFiles ? defaultBacklog(own) : undefined,
      ...this.#overrides,
      settingsFile: file,
      staticFile: file,
      watchdog: this.#parts.watchdog,
      links: await this.#openLinks(conf),
      damage: { canResync, onAbandoned: () => void (this.#isStopped || (this.#state = "damaged")) },
    });
    for (const subscription of this.#subscriptions) subscription.cancel = running.subscribe(subscription.listener);
  }

  /** With a secret, the peer port also takes the reports of other nodes' watchdogs. */
  async #openLinks({ secret }: Conf): Promise<Overrides["links"]> {
    const { watchdog } = this.#parts;
    if (secret === undefined || watchdog === undefined) return undefined;
    const { openPeerPort } = await import("./join/peer_port.ts");
    const port = await openPeerPort(
      new NameCache(new DenoTransport(), new SystemClock()),
      [secret],
      {
        answer: (call) => {
          if (call.type !== "stall" || this.running === undefined) throw new Error("expected a stall, after the start");
          const { addresses, node } = this.running;
          return Promise.resolve({
            id: call.id,
            address: addresses.dynListen!,
            client: node.stallGuard?.receive(call),
          });
        },
        onMissed() {},
      },
      undefined,
      watchdog.useIdentity,
    );
    return port.links;
  }
}

/** Without its cluster map, a node that has no seeds would take itself for a new cluster. */
function withContacts(conf: Conf, replicas: readonly NodeDescription[]): Conf {
  const lacksSeeds = conf.enableGossip && conf.dynSeeds.length === 0 && conf.dynSeedProvider === "simple_provider";
  return lacksSeeds ? { ...conf, dynSeeds: replicas.map((node) => ({ ...node, tokens: [] })) } : conf;
}
