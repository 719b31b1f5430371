/**
 * The names of all files beside a data file. `path` is the name that the operator chose, here `node.db`.
 *
 *     node.db                    the last segment
 *     node.db.5                  a complete segment
 *     node.db.next               a new segment, until it is fsynced
 *     node.db.5-foreign          another program's file, whose name a segment needed
 *     node.db.backup             the SQLite file of 0.1, after its conversion
 *     node.db-reserve            space for a full disk; locked while a process uses the files
 *     node.db-lock               locked by the program that uses the default data file
 *     node.db-seal               distinguishes the original files from a copy
 *     node.db-damaged/           damaged segments that were replaced
 *     node.db-backlog/           the writes that another datacenter is missing
 *     node.db.cluster            the node file: the cluster's state; with `--host`, also the flags and the place
 *     node.db.secret             the secret that a founder has generated, for the operator to copy
 *     node.db-worker2            the data file of the second worker of a node with `--host`
 *     node.db-worker2.cluster    the second worker's node file
 *     node.db-workers/           the data files of workers without `--host`
 */
import { basename } from "node:path";

export function numberedPath(path: string, number: number): string {
  return `${path}.${number}`;
}
/** The numbers of those `names` in the folder of `path` that look like its complete segments, in ascending order. */
export function segmentNumbers(path: string, names: readonly string[]): number[] {
  const prefix = `${basename(path)}.`;
  return names.map((name) => name.startsWith(prefix) ? name.slice(prefix.length) : "")
    .filter((rest) => /^[1-9]\d*$/.test(rest)).map(Number).sort((a, b) => a - b);
}
export function nextPath(path: string): string {
  return `${path}.next`;
}
export function foreignPath(path: string): string {
  return `${path}-foreign`;
}
export function backupPath(path: string): string {
  return `${path}.backup`;
}
export function reservePath(path: string): string {
  return `${path}-reserve`;
}
export function lockPath(path: string): string {
  return `${path}-lock`;
}
export function sealPath(path: string): string {
  return `${path}-seal`;
}
export function damagedPath(path: string): string {
  return `${path}-damaged`;
}
export function nodeFilePath(path: string): string {
  return `${path}.cluster`;
}
export function secretPath(nodeFile: string): string {
  return nodeFile.replace(/\.cluster$/, ".secret");
}
export function backlogPath(nodeFile: string): string {
  return `${nodeFile.replace(/\.cluster$/, "")}-backlog`;
}
export function workerDataFile(path: string, number: number): string {
  return number === 1 ? path : `${path}-worker${number}`;
}
export function workerNodeFile(nodeFile: string, number: number): string {
  return nodeFile.replace(/\.cluster$/, `-worker${number}.cluster`);
}
export function workersFolder(path: string): string {
  return `${path}-workers`;
}
