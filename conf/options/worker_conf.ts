/** Derives the configuration of each worker, which is one node of the ring, from that of its machine. */
import type { NodeDescription } from "../../core/ring/topology.ts";
import { type Machine, workersOf } from "../../core/ring/worker_tokens.ts";
import { describeSelf } from "./own_node.ts";
import type { Conf } from "./schema.ts";

/** True if this machine's workers have no other peers, so they open no peer port. */
export function areWorkersAlone({ workers, dynSeeds, enableGossip }: Conf): boolean {
  return workers > 1 && dynSeeds.length === 0 && !enableGossip;
}

/** This machine, then the others of `dyn_seeds`. Workers that are alone are named `localhost:1`, `localhost:2`, ... */
export function machinesOf(conf: Conf): readonly [Machine, ...Machine[]] {
  const address = areWorkersAlone(conf) ? { name: "localhost", host: "localhost", port: 1 } : {};
  const workerTokens = conf.workerTokens.length > 0 ? conf.workerTokens : undefined;
  return [{ ...describeSelf(conf), ...address, workers: conf.workers, workerTokens }, ...conf.dynSeeds];
}

/** This machine's workers, by number. `host` overrides the host name that they announce through gossip. */
export function ownWorkers(conf: Conf, host?: string): NodeDescription[] {
  const machines = machinesOf(conf);
  return workersOf(machines[0], machines).map((node) => host === undefined ? node : { ...node, host });
}

/** The configuration of the worker `number`, from 1. With `host`, `conf` already has the worker's place. */
export function workerConf(conf: Conf, number: number): Conf {
  if (!machinesOf(conf).some(({ workers = 1 }) => workers > 1)) return conf;
  const index = number - 1;
  const share = (total: number) => Math.ceil(total / conf.workers);
  return {
    ...conf,
    ...conf.host === undefined && placeOfWorker(conf, index),
    server: conf.workerServers?.[index] ?? conf.server,
    redisClusterPortOffset: conf.redisClusterPortOffset + index,
    maxMemoryBytes: share(conf.maxMemoryBytes),
    maxHeldWrites: share(conf.maxHeldWrites),
    maxHeldBytes: share(conf.maxHeldBytes),
  };
}

/** A worker's seeds are the workers of the other machines. */
function placeOfWorker(conf: Conf, index: number): Pick<Conf, "dynListen" | "tokens" | "dynSeeds"> {
  const machines = machinesOf(conf);
  const nodes = machines.flatMap((machine) => workersOf(machine, machines));
  // With `worker_tokens`, the tokens of this rack's other workers can't be derived, so gossip must report them.
  const isUnknown = ({ rack, datacenter }: NodeDescription) =>
    conf.workerTokens.length > 0 && rack === conf.rack && datacenter === conf.datacenter;
  const { host, port, tokens } = nodes[index]!;
  return {
    dynListen: { kind: "tcp", host, port },
    tokens,
    dynSeeds: nodes.slice(conf.workers).map((node) => isUnknown(node) ? { ...node, tokens: [] } : node),
  };
}
