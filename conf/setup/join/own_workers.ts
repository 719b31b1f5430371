/**
 * A machine with `host` and several workers. Each worker is a `JoinedNode` with files of its own, so every check of a
 * node's files applies to it:
 *
 *     worker 1    node.db, node.db.cluster                     joins like a node, and obtains all places
 *     worker 2    node.db-worker2, node.db-worker2.cluster     waits for an `Assignment` from worker 1
 */
import { sharesToken } from "../../../core/ring/topology.ts";
import { peerPortOf } from "../../../core/ring/worker_tokens.ts";
import { workerDataFile, workerNodeFile } from "../../../core/system/data_file_names.ts";
import { addressOf, formatAddress } from "../../../core/system/transport.ts";
import { areOtherClusters, type Member } from "../../../gossip/join/calls.ts";
import type { Arrival } from "../../../gossip/join/joiner.ts";
import { placeOf, rackOf } from "../../../gossip/join/places.ts";
import { describeFewerWorkers, divideMachine, findWorkers, workersAt } from "../../../gossip/join/workers.ts";
import type { ProgramConf } from "../../options/load.ts";
import { emptyNodeFile, type NodeFile } from "../../options/node_file.ts";
import type { Conf } from "../../options/schema.ts";
import type { Settings } from "../../options/settings.ts";
import { withoutPlace } from "./own_files.ts";

/** What the first worker tells another one at each start. */
export interface Assignment {
  /** The first worker's node file, with the current `workers`, and its path. */
  readonly file: NodeFile;
  readonly nodeFile: string;
  readonly cluster: string | undefined;
  readonly options: Settings;
  /** The members that have had keys. A worker in the place of one must be admitted by the others. */
  readonly holders: readonly Member[];
  readonly isLeaving: boolean;
}

/** Gives a worker other than the first its own peer port and files. */
export function forWorker({ conf, nodeFile, ...loaded }: ProgramConf, number: number): ProgramConf {
  const { host, dynListen, server } = conf;
  const own: Conf = {
    ...conf,
    host: { ...host!, port: peerPortOf(host!.port, number) },
    dynListen: dynListen?.kind === "tcp" ? { ...dynListen, port: peerPortOf(dynListen.port, number) } : dynListen,
    server: server.kind === "embedded" ? { ...server, path: workerDataFile(server.path!, number) } : server,
  };
  return { ...loaded, conf: own, nodeFile: workerNodeFile(nodeFile!, number) };
}

/** The node file with which a worker other than the first starts. Throws if it must not start. */
export function assignedFile(assignment: Assignment, number: number, stored = emptyNodeFile): NodeFile {
  const { file: { flags, inherited, members, workers, settings, credentials }, nodeFile, cluster, isLeaving } =
    assignment;
  if (areOtherClusters(stored.cluster, cluster)) throw new Error(describeForeign(nodeFile, number, stored));
  const hasPlace = stored.place !== undefined && sharesToken(stored.place, workers![number - 1]!);
  if (!hasPlace && isLeaving) throw new Error("this machine was removed from its cluster; stop it");
  // The worker may have missed changes, such as a new secret, which it needs before it can ask its peers.
  const own = hasPlace ? stored : { ...withoutPlace(stored), state: undefined };
  return { ...own, flags, inherited, members, workers, settings, credentials };
}
/** The arrival of a worker that remembers no place. */
export function assignedArrival({ file, cluster, options, holders }: Assignment, number: number): Arrival {
  const place = placeOf(file.workers![number - 1]!);
  const holder = holders.find((node) => sharesToken(node, place));
  return { how: "admitted", place, cluster, options, members: file.members, predecessor: holder && addressOf(holder) };
}
export function describeForeign(nodeFile: string, number: number, { cluster }: NodeFile): string {
  return `${
    workerNodeFile(nodeFile, number)
  } belongs to the cluster ${cluster}, unlike the files of the first worker. ` +
    "Restore those, start with --join and the secret of that cluster, or move the files of all workers away";
}

/** The places of all workers, as the first one chooses them; undefined for a single one. Throws if there are too few. */
export function placeWorkers(arrival: Arrival, file: NodeFile, { host, workers: count }: Conf): Member[] | undefined {
  const { place, members } = arrival;
  const address = formatAddress(host!);
  const known = arrival.workerTokens ?? knownTokens(arrival, file, count);
  if (known.length > count) throw new Error(describeFewerWorkers(address, known.length, count));
  if (count === 1) return undefined;
  const others = members.filter((node) => !known.some((tokens = []) => sharesToken(node, { ...place, tokens })));
  const tokens = divideMachine(rackOf(others, place), known, count);
  if (tokens.some(({ length }) => length === 0)) {
    throw new Error(`workers: expected ${known.length}, got ${count}: this node owns too few keys to divide them`);
  }
  const workers = workersAt(address, count).map((worker, index) => ({ ...place, ...worker, tokens: tokens[index]! }));
  const taken = workers.slice(1).map(addressOf).find((one) => others.some((node) => addressOf(node) === one));
  if (taken !== undefined) throw new Error(`workers: one needs the address ${taken}, which another member has`);
  return workers;
}

/** The tokens that the workers already have. The ring takes precedence over the node file. */
function knownTokens({ how, place, members }: Arrival, file: NodeFile, count: number): (number[] | undefined)[] {
  if (how !== "returned") return [place.tokens];
  const rack = members.filter(({ datacenter, rack }) => datacenter === place.datacenter && rack === place.rack);
  const remembered = (file.workers ?? []).map((one) => rack.some((node) => sharesToken(node, one)) ? undefined : one);
  const lists = [
    // After a move or an interrupted replacement, workers have a former address, unless another machine has it now.
    ...file.addresses.map((address) => findWorkers(rack, address, Math.max(count, remembered.length))).filter((
      [first],
    ) => first === undefined),
    remembered,
  ];
  return Array.from(
    { length: Math.max(1, ...lists.map(({ length }) => length)) },
    (_, index) => index === 0 ? place.tokens : lists.find((list) => list[index])?.[index]?.tokens,
  );
}

export function withoutWorkers(members: readonly Member[], workers: readonly Member[] = []): Member[] {
  return members.filter((node) => !workers.some((worker) => sharesToken(worker, node)));
}
/** Updates the tokens of workers that have taken more. */
export function currentWorkers(members: readonly Member[], workers: readonly Member[]): Member[] {
  return workers.map((worker) => {
    const { tokens } = members.find((node) => sharesToken(node, worker)) ?? worker;
    return tokens.length > worker.tokens.length ? { ...worker, tokens } : worker;
  });
}
