/** What a run can find, and the invariant that each finding breaks. */

export const invariants = {
  "lost-write": "the data has every acknowledged write, unless a newer one has replaced it",
  "repeated-write": "no request is done twice",
  "granted-twice": "a number of INCR, an element of a list and a lock go to one client only",
  "torn-write": "the keys of one command change together",
  "stale-read": "a quorum read is never older than an earlier reply",
  "unavailable": "a request gets its reply in time while enough replicas work",
  "replicas-differ": "in the end all replicas have the same data, and all datacenters the same entries",
  "logged-twice": "a log has each entry once",
  "crash": "no assertion fails, no error is thrown, and a script reaches its end",
} as const;

export type ViolationKind = keyof typeof invariants;

export interface Violation {
  readonly kind: ViolationKind;
  readonly text: string;
}

export type Report = (kind: ViolationKind, text: string) => void;

export function describeViolation({ kind, text }: Violation): string {
  return `${kind}: ${text}`;
}
