/** What a node with `host` needs of its machine besides the usual `Overrides`. The simulator has its own. */
import { randomBytes } from "node:crypto";
import { encode } from "../../../core/lib/bytes.ts";
import { DenoTransport } from "../../../core/net/deno_transport.ts";
import { NameCache } from "../../../core/net/name_cache.ts";
import { SystemClock } from "../../../core/system/clock.ts";
import { workerNodeFile } from "../../../core/system/data_file_names.ts";
import { denoFileSystem } from "../../../core/system/deno_file_system.ts";
import { isLoopback } from "../../../core/system/transport.ts";
import { replaceWhole } from "../../../core/system/whole_file.ts";
import { loadProgramConf } from "../../options/load.ts";
import type { Member } from "../../../gossip/join/calls.ts";
import { readNodeFile, writeNodeFile } from "../../options/node_file.ts";
import type { Conf } from "../../options/schema.ts";
import type { Overrides } from "../running_node.ts";
import type { StartProgress } from "../stats_port.ts";
import { assignedFile, type Assignment, forWorker } from "./own_workers.ts";
import { type CallHandler, openPeerPort, type PeerPort } from "./peer_port.ts";
import type { Watchdog } from "../../../core/contracts/request_guard.ts";
import type { WatchdogThread } from "../process/watchdog.ts";

export interface WorkerHost {
  /** The worker's number, from 1. */
  readonly number: number;
  /** Undefined for the first worker. */
  readonly assignment: Assignment | undefined;
  /** The options that the supervisor dictates. */
  readonly changes: Partial<Conf>;
  /** Called before the node starts, and rejects if it must not. `isNew`: its place isn't in the ring yet. */
  prepare(conf: Conf, workers: readonly Member[], isNew: boolean): Promise<Overrides>;
  /** Called during the start. Once the first worker has got this far, the others may start. */
  onDataAccepted(assignment: Assignment): void;
}

export interface Machine {
  readonly loadConf: typeof loadProgramConf;
  readonly writeNodeFile: typeof writeNodeFile;
  readonly readNodeFile: typeof readNodeFile;
  /** Set in the process of a worker. */
  readonly worker?: WorkerHost;
  readonly watchdog?: Watchdog | undefined;
  readonly progress?: StartProgress | undefined;
  createSecret(): string;
  /** Only the file's owner can read it. */
  writeSecret(path: string, secret: string): void;
  /** True if other machines may reach this name only with IPv6. */
  needsIpv6(host: string): Promise<boolean>;
  openPeerPort(secrets: readonly string[], handler: CallHandler): Promise<PeerPort>;
}

/** The real machine. `proxyOffset` is added to peer ports when connecting, for the proxies of `dynomite torture`. */
export function thisMachine(
  proxyOffset: number | undefined,
  watchdog: WatchdogThread,
  progress: StartProgress | undefined,
): Machine {
  const sockets = new NameCache(new DenoTransport(), new SystemClock());
  return {
    loadConf: loadProgramConf,
    writeNodeFile,
    readNodeFile,
    watchdog,
    progress,
    createSecret: () => randomBytes(20).toString("hex"),
    writeSecret: (path, secret) => replaceWhole(denoFileSystem, path, ".new", encode(`${secret}\n`)),
    async needsIpv6(host) {
      const addresses = (await sockets.lookUp(host)).filter((address) => !isLoopback(address));
      if (addresses.length > 0) return addresses.every((address) => address.includes(":"));
      // The name of a new pod isn't published at once.
      return Deno.networkInterfaces().some(({ family, address }) =>
        family === "IPv6" && !/^(::1$|fe80:)/.test(address)
      );
    },
    openPeerPort: (secrets, handler) => openPeerPort(sockets, secrets, handler, proxyOffset, watchdog.useIdentity),
  };
}

/** The machine as one of its workers sees it. */
export function machineOfWorker(machine: Machine, worker: WorkerHost): Machine {
  const { number, assignment, changes } = worker;
  const read = () =>
    assignment && assignedFile(assignment, number, machine.readNodeFile(workerNodeFile(assignment.nodeFile, number)));
  return {
    ...machine,
    worker,
    async loadConf(flags, known = read()) {
      const loaded = await machine.loadConf(flags, known);
      const changed = { ...loaded, conf: { ...loaded.conf, ...changes } };
      return number === 1 ? changed : forWorker(changed, number);
    },
  };
}
