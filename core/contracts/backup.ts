/** What the nodes know of the cluster's continuous backup (node/settings/backup_mark.ts). */

/** A time that the archive doesn't cover, or an object that is damaged or missing. */
export const backupFaults = ["gap", "damage"] as const;
export type BackupFault = typeof backupFaults[number];

/** All times are Unix ms. */
export interface BackupStatus {
  /** The age of the newest moment that it can restore; undefined if there is no such backup. */
  readonly ageMs: number | undefined;
  /** The time since the latest fault of each kind. */
  readonly faultAgesMs: Partial<Record<BackupFault, number>>;
  /** When an operator last asked for a snapshot; 0 if never. */
  readonly requestedAt: number;
  /** Called when a backup agent has stored the state at this time. */
  report(time: number): void;
  /** Returns false if the cluster knows of this fault, or of a later one of its kind. */
  reportFault(kind: BackupFault, time: number): boolean;
  requestSnapshot(): void;
  /** Ends the backup's age until the next report, and dismisses its faults so far. */
  forget(): void;
}
