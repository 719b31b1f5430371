/** One of this program's own invariants is broken. */
export class InvariantError extends Error {
  constructor(invariant: string) {
    super(`invariant violated: ${invariant}`);
  }
}

/**
 * Throws when one of this program's own invariants is broken. Never used for what a client, a peer or an operator sent.
 * Asserts stay on in production, so `invariant` is a constant: a string built for each call would cost more than the
 * check.
 */
export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new InvariantError(invariant);
}

/** True for a failed assert, and for the errors that JavaScript throws at faulty code. A retry doesn't fix them. */
export function isBug(error: unknown): error is Error {
  return error instanceof InvariantError || error instanceof TypeError || error instanceof RangeError;
}

/**
 * Treats an error as uncaught even if a caller would catch it, which ends the process before the tick is committed or
 * sent. Only for errors after which the data may not match the log.
 */
export function halt(error: unknown): void {
  reportError(error);
}

/** For code that recovers from the errors of a disk: a failed assert must still stop the node. */
export function rethrowIfBug(error: unknown): void {
  if (error instanceof InvariantError) throw error;
}
