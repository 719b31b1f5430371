/**
 * The node file of a static node (../options/node_file.ts). Its place comes from its configuration, so the file has only
 * the cluster's state, and what ties that state to the node's data.
 *
 * A state must not reach another cluster. So the file is ignored once its data is deleted or adopted, emptied when the
 * node leaves the ring, and refused beside the data of another cluster.
 */
import { hasHomes } from "../../core/contracts/homes.ts";
import { decode } from "../../core/lib/bytes.ts";
import type { SettingsFile, StoredSettings } from "../../core/node/settings/cluster_settings.ts";
import { type ClusterMap, isMember, LEADERLESS_HOMES, placeOf } from "../../core/replication/cluster/cluster_map.ts";
import type { DataTie } from "../../core/replication/membership/cluster_map_manager.ts";
import { type NodeDescription, sharesToken } from "../../core/ring/topology.ts";
import { completeSegments } from "../../core/storage/embedded/file/segment_names.ts";
import { reservePath, workerNodeFile } from "../../core/system/data_file_names.ts";
import type { FileSystem } from "../../core/system/file_system.ts";
import { messageOf } from "../../core/system/logger.ts";
import { readWhole } from "../../core/system/whole_file.ts";
import { withRealPath } from "../options/data_path.ts";
import { emptyNodeFile, type NodeFile, nodeFileOf, parseNodeFile, writeNodeFile } from "../options/node_file.ts";
import type { Conf } from "../options/schema.ts";
import { areWorkersAlone, workerConf } from "../options/worker_conf.ts";

type Owner = NonNullable<NodeFile["owner"]>;

export class StaticFile implements SettingsFile, DataTie {
  readonly path: string;
  readonly #conf: Conf;
  readonly #files: FileSystem;
  #stored: StoredSettings;
  /** Undefined until the node has been in a ring with other machines. */
  #owner: Owner | undefined;
  #isOutsideRing = false;
  /** The files of data that is gone, and of former workers. */
  readonly #obsolete: string[] = [];

  /**
   * Returns undefined if the node has no data path, or is leaderless. Throws if the node must not start. `worker` counts
   * from 1.
   */
  static open(conf: Conf, worker: number, files: FileSystem): StaticFile | undefined {
    const data = conf.server.kind === "embedded" ? dataFileOf(conf) : conf.dataPath;
    if (data === undefined) return undefined;
    const pathOf = (number: number) => number === 1 ? nodeFileOf(data) : workerNodeFile(nodeFileOf(data), number);
    const [path, found] = [pathOf(worker), readIfExists(files, pathOf(worker))];
    // It has a secret and a place, which the node needs when it is started with `host` again.
    if (found !== undefined && isOfHost(found)) return undefined;
    const file = found !== undefined && isOwnFile(found, workerConf(conf, worker), files) ? found : undefined;
    if (conf.replication === "leaderless") {
      if (hasHomes(file?.state?.definitions)) throw new Error(LEADERLESS_HOMES);
      const hasPeers = conf.dynSeeds.length > 0 || conf.dynSeedProvider !== "simple_provider";
      // Without a node file, the reserve shows that a node has used the data file.
      const wasUsed = conf.server.kind === "embedded" && isPresent(files, reservePath(data));
      if (wasUsed && !hasPeers) refuseEmptied(data, conf, files);
      // Its state would be outdated when the cluster has logs again.
      if (found !== undefined) files.remove(path);
      return undefined;
    }
    const opened = new StaticFile(path, conf, files, file);
    if (found !== file) opened.#obsolete.push(path);
    for (let number = conf.workers + 1; worker === 1; number++) {
      const former = readIfExists(files, pathOf(number));
      if (former === undefined || isOfHost(former)) break;
      opened.#obsolete.push(pathOf(number));
    }
    return opened;
  }

  private constructor(path: string, conf: Conf, files: FileSystem, file: NodeFile | undefined) {
    this.path = path;
    this.#conf = conf;
    this.#files = files;
    this.#stored = { settings: file?.settings, state: file?.state };
    this.#owner = file?.owner;
  }

  get settings(): StoredSettings["settings"] {
    return this.#stored.settings;
  }
  get state(): StoredSettings["state"] {
    return this.#stored.state;
  }
  /** In front of a server, the file outlasts the data. The id then keeps its state out of other clusters. */
  get cluster(): string | undefined {
    return this.#conf.server.kind === "embedded" ? undefined : this.#owner?.cluster;
  }
  /** The other members of the last ring. */
  get ring(): readonly NodeDescription[] | undefined {
    return this.#owner?.ring.map((node) => ({ ...node, name: node.host }));
  }

  write({ settings, state }: StoredSettings): void {
    this.#stored = { settings, state };
    const content = this.#isOutsideRing ? {} : { settings: settings && [...settings], state, owner: this.#owner };
    writeNodeFile(this.path, { ...emptyNodeFile, ...content }, this.#files);
  }

  /** To be called when this process has the data, before the state is used. Throws if the path can't be used. */
  onDataOpened(keyCount: number | undefined): void {
    const { server, dynSeeds, dynSeedProvider } = this.#conf;
    const hasSeeds = dynSeeds.length > 0 || dynSeedProvider !== "simple_provider";
    // A node that was only tried alone must not bring its users into the cluster that it joins.
    if (hasSeeds && this.#owner === undefined && keyCount === 0) this.#stored = {};
    try {
      for (const path of this.#obsolete.splice(0)) this.#files.remove(path);
      // In front of a server, nothing else would show a wrong path before the first change.
      if (server.kind !== "embedded" && this.#files.stat(this.path) === undefined) this.write({});
    } catch (error) {
      throw new Error(`cannot use the file ${this.path}: ${messageOf(error)}`, { cause: error });
    }
  }
  check(map: ClusterMap | undefined): string | undefined {
    const { cluster } = this.#owner ?? {};
    if (map?.cluster === undefined || cluster === undefined || map.cluster === cluster) return undefined;
    return `it belongs to the cluster ${map.cluster}, but ${this.path} to ${cluster}. ` +
      "Restore the data that belongs to that file, or delete the file";
  }
  useMap(map: ClusterMap): boolean {
    if (map.members.length === 0 || areWorkersAlone(this.#conf)) return false;
    const ring = map.members.filter((node) => !sharesToken(node, map.node))
      .map((node) => ({ ...placeOf(node), tokens: [...node.tokens], host: node.host, port: node.port }));
    const before = JSON.stringify([this.#owner, this.#isOutsideRing]);
    this.#owner = { cluster: map.cluster, data: map.node.id, ring };
    this.#isOutsideRing = !isMember(map);
    return JSON.stringify([this.#owner, this.#isOutsideRing]) !== before;
  }
}

function isPresent(files: FileSystem, path: string): boolean {
  try {
    return files.stat(path) !== undefined;
  } catch {
    // The folder can't be used, which opening the data reports.
    return false;
  }
}

function readIfExists(files: FileSystem, path: string): NodeFile | undefined {
  return isPresent(files, path) ? parseNodeFile(path, () => decode(readWhole(files, path))) : undefined;
}

function dataFileOf({ server }: Conf): string | undefined {
  const real = withRealPath(server);
  return real.kind === "embedded" ? real.path : undefined;
}

function isOfHost({ addresses, flags, place }: NodeFile): boolean {
  return addresses.length > 0 || flags.host !== undefined || place !== undefined;
}

/** False if the data that the file was written for is gone. `conf` is that of the worker. */
function isOwnFile({ owner }: NodeFile, conf: Conf, files: FileSystem): boolean {
  if (owner !== undefined && conf.adoptData.includes(owner.data)) return false;
  // A server may have restarted without its keys, which must not lose the state.
  const data = dataFileOf(conf);
  if (data === undefined) return true;
  if (files.stat(data)?.size || completeSegments(files, data).length > 0) return true;
  if (!owner?.ring.length) refuseEmptied(data, conf, files);
  return false;
}

/** For a node without peers that has used its data file before. Throws if that is empty now. */
function refuseEmptied(data: string, conf: Conf, files: FileSystem): void {
  // The file of a worker is created empty.
  if (files.stat(data)?.size !== 0 || conf.workers > 1 || conf.loseKeys) return;
  throw new Error(
    `cannot use the data file ${data}: it is empty, but had data at the last start, and no other node has a replica. ` +
      "Restore it, or add --lose-keys",
  );
}
