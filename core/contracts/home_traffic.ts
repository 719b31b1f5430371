/** What a node reports about its clients' requests for keys with a home (node/homes/traffic.ts). */

export interface HomeTrafficReport {
  /** The prefixes of plain requests that went to another datacenter, each with an estimate of their number. */
  readonly distant: readonly (readonly [prefix: string, requests: number])[];
  /** The prefixes of requests that may depend on a home. */
  readonly exact: readonly string[];
  /** The requests that were refused for having two homes, by the names of the two rules. */
  readonly refused: readonly (readonly [first: string, second: string, requests: number])[];
}
