/** What the supervisor and a worker ask of each other (channel.ts). */
import type { Reloaded } from "../../reload.ts";
import type { Conf } from "../../schema.ts";
import type { PlainRequest, PlainResponse } from "../../../core/admin/workers_port.ts";
import type { LogFields, Severity } from "../../../core/system/logger.ts";

export interface WorkerStart {
  /** That of the machine. */
  readonly conf: Conf;
  /** From 1. */
  readonly number: number;
  /** How many processes of this worker have ended. */
  readonly restarts: number;
  /** The folder of the workers' unix sockets. */
  readonly folder: string;
  readonly logLevel: number;
  /** Those of the supervisor, which clients see. */
  readonly pid: number;
  readonly runId: string;
  readonly startedAt: number;
}

/** What was changed since the machine started, in order. A worker that was started again gets it. */
export interface Changes {
  /** Names and values of CONFIG SET. */
  readonly settings: readonly string[];
  /** Requests to the stats port. */
  readonly requests: readonly PlainRequest[];
}

export interface WorkerCalls {
  /** Starts the node. It serves other nodes, but no clients yet. Returns the number of its keys. */
  start(start: WorkerStart): Promise<number | undefined>;
  /** Joins the shared ports, when it has links to all workers or after `waitMs`. */
  open(opening: Changes & { readonly waitMs: number }): Promise<void>;
  /** Closes its clients. It still serves the other workers, whose clients may wait for it. */
  drain(): Promise<void>;
  /** Stops the node, and ends the process. */
  stop(): void;
  respond(request: PlainRequest): Promise<PlainResponse>;
  reloadCertificates(): void;
  /** See `RunningNode.reload`. */
  reload(conf: Conf): Promise<Reloaded>;
  setLogLevel(level: number): void;
  applySettings(settings: readonly string[]): void;
  /** Whether another worker has a client that has sent MONITOR. */
  setMonitored(isMonitored: boolean): void;
  /** Lines of another worker for these clients, in latin-1. */
  showMonitored(lines: string): void;
}

export interface SupervisorCalls {
  log(line: { readonly severity: Severity; readonly message: string; readonly fields: LogFields | undefined }): void;
  setLogLevel(level: number): void;
  /** Has the configuration read again, for all workers. */
  reload(): Promise<string>;
  /** Stores the settings. With `isForAll`, it returns when the other workers have applied them. */
  shareSettings(shared: { readonly settings: readonly string[]; readonly isForAll: boolean }): Promise<void>;
  /** Returns when the other workers know. */
  setMonitoring(hasMonitors: boolean): Promise<void>;
  showMonitored(lines: string): void;
}
