/** The remote calls between the supervisor and a worker (channel.ts). */
import type { Reloaded } from "../../options/reload.ts";
import type { Conf } from "../../options/schema.ts";
import type { Settings } from "../../options/settings.ts";
import type { Assignment } from "../join/own_workers.ts";
import type { JoinFacts } from "../running_node.ts";
import type { Waiting } from "../../../core/admin/starting.ts";
import type { AcceptedChange, PlainRequest, PlainResponse } from "../../../core/admin/workers_port.ts";
import type { LogFields, Severity } from "../../../core/system/logger.ts";

export interface WorkerStart {
  /** The configuration of the whole machine. */
  readonly conf: Conf;
  /** The worker's number, starting at 1. */
  readonly number: number;
  /** How often this worker has been restarted. */
  readonly restarts: number;
  /** The folder of the workers' unix sockets. */
  readonly folder: string;
  readonly logLevel: number;
  /** The supervisor's pid. Clients see its pid, run id and start time instead of the worker's. */
  readonly pid: number;
  readonly runId: string;
  readonly startedAt: number;
  /** With `host`, each worker loads its configuration from these flags. All but the first have an assignment. */
  readonly joining?: {
    readonly flags: Settings;
    readonly assignment: Assignment | undefined;
    readonly proxyOffset: number | undefined;
  } | undefined;
}

/** The runtime changes since the machine started, in order. They are replayed to a restarted worker. */
export interface Changes {
  /** Requests to the stats port. */
  readonly requests: readonly AcceptedChange[];
}

export interface WorkerCalls {
  /** Starts the node. It serves other nodes, but no clients yet. Returns the number of its keys. */
  start(start: WorkerStart): Promise<number | undefined>;
  /** Starts listening on the shared ports once the worker is connected to all others, or after `waitMs`. */
  open(opening: Changes & { readonly waitMs: number }): Promise<void>;
  /** With `host`: asks the first worker what another one needs to start. Waits until it has checked its data. */
  assign(): Assignment | Promise<Assignment>;
  /** With `host`: asks the first worker how it has entered its cluster. */
  describeJoin(): JoinFacts;
  /** With `host`: loads the worker's configuration again. */
  readConf(): Promise<Conf>;
  /** Drains client connections. The worker keeps serving other workers, whose clients may depend on it. */
  drain(): Promise<void>;
  /** Stops the node, and ends the process. */
  stop(): void;
  respond(request: PlainRequest): Promise<PlainResponse>;
  reloadCertificates(): void;
  /** Applies a new configuration, and reports which options were applied and which need a restart. */
  reload(conf: Conf): Promise<Reloaded>;
  setLogLevel(level: number): void;
}

export interface SupervisorCalls {
  log(line: { readonly severity: Severity; readonly message: string; readonly fields: LogFields | undefined }): void;
  setLogLevel(level: number): void;
  /** With `host`: the first worker begins to look for its cluster. */
  onJoining(conf: Conf): Promise<void>;
  onWaiting(waiting: Waiting): void;
  /** With `host`: the first worker has a place and the cluster's options. Rejects if it must not start. */
  onPlaced(placed: { readonly conf: Conf; readonly isNew: boolean }): Promise<void>;
  /** With `host`: a worker has stopped for good, for example because it was replaced. */
  onRefused(reason: string): void;
  /** Reloads the configuration for all workers. */
  reload(): Promise<string>;
}
