/**
 * Gets the messages that are published in the shard channels of a server. Names are in latin-1.
 *
 * @internal
 */
export interface ShardListener {
  listen(name: string, isWanted: boolean): void;
  /** Calls `done` when the server has answered the changes so far, or can't. */
  whenListening(done: () => void): void;
}
