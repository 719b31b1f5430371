/** Nodes as child processes on 127.0.0.1, for the tests of an application in Node.js or Bun. */

export interface StartOptions {
  /** Options of a configuration file, such as `{ requirepass: "secret" }`. */
  readonly options?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
  /** Called with each log line of each node. */
  readonly onLog?: (line: string) => void;
}

export interface ChildNode {
  readonly host: string;
  /** The client port. It doesn't change on `restart`. */
  readonly port: number;
  /** The URL for clients: `redis://127.0.0.1:PORT`. */
  readonly url: string;
  /** The URL of the stats port, which also serves the dashboard: `http://127.0.0.1:PORT`. */
  readonly statsUrl: string;
  /** Kills the process to simulate a crash. Its data is kept. */
  kill(): Promise<void>;
  /** Stops the process if it runs, and starts it again. Resolves when it accepts clients. */
  restart(): Promise<void>;
}

export interface Stoppable {
  /** Stops all processes and deletes their data. They also exit when their parent process does. */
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

/** Starts `nodes` nodes (default: 3) with replication factor 3 and `dc_quorum`. Resolves when they are ready. */
export function startCluster(options?: StartOptions & { readonly nodes?: number }): Promise<ChildCluster>;
