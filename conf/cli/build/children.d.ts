/** Nodes as child processes on 127.0.0.1, for the tests of an application in Node.js or Bun. */

export interface StartOptions {
  /** Options of a configuration file, such as `{ requirepass: "secret" }`. */
  readonly options?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
  /** Gets each line of each node's log. */
  readonly onLog?: (line: string) => void;
}

export interface ChildNode {
  readonly host: string;
  /** For clients. It stays the same after `restart`. */
  readonly port: number;
  /** `redis://127.0.0.1:PORT` */
  readonly url: string;
  /** `http://127.0.0.1:PORT`, with the dashboard. */
  readonly statsUrl: string;
  /** Ends the process as a crash would. The data is kept. */
  kill(): Promise<void>;
  /** Stops the process if it runs, and starts it again. Resolves when it accepts clients. */
  restart(): Promise<void>;
}

export interface Stoppable {
  /** Ends all processes, and deletes the data. They also end with the process that has started them. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface ChildCluster extends Stoppable {
  readonly nodes: readonly ChildNode[];
  /** Resolves when all running nodes have all their keys, so that one can be killed. Rejects after a minute. */
  ready(): Promise<void>;
}

/** Starts one node. Rejects with its log if it can't start. */
export function startNode(options?: StartOptions): Promise<ChildNode & Stoppable>;

/** Starts a cluster with three copies at `dc_quorum`, and resolves when it is ready. `nodes`: 3 by default. */
export function startCluster(options?: StartOptions & { readonly nodes?: number }): Promise<ChildCluster>;
