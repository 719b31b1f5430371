import type { NodeDescription } from "../../core/ring/topology.ts";

/**
 * A source of seeds: an HTTP service, DNS, a file. A provider only fetches and parses; SeedsPoller decides when,
 * validates the list against the ring, and handles failures.
 */
export interface SeedsProvider {
  /** The provider and its source, as the log names them. */
  readonly name: string;
  /**
   * Fetches the whole list; it may include this node. Throws, with a short reason, if the source doesn't answer or the
   * list is empty, incomplete or invalid: half a list would split the ring. Must stop when `signal` aborts.
   */
  getSeeds(signal: AbortSignal): Promise<readonly NodeDescription[]>;
  /**
   * Optional: calls `onChange` when the source may have changed. Repeated and needless calls are fine, and so are
   * missed changes: the poller also fetches periodically. Returns a function that stops watching.
   */
  watch?(onChange: () => void): () => void;
}
