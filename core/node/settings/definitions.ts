/** The definitions of a cluster, such as its function libraries. For each name, one change wins (precedence.ts). */
import { createHash } from "node:crypto";
import type { Definition } from "../../contracts/cluster_state.ts";
import { HOME, KEPT_HOMES } from "../../contracts/homes.ts";
import { compareChanges } from "../../contracts/precedence.ts";

/** The limit for all names and values together. Each change rewrites the file that has them. */
export const DEFINITION_BYTES_MAX = 32 * 2 ** 20;

export class Definitions {
  readonly #changes = new Map<string, Definition>();
  #digest: string | undefined;

  /** Ordered by kind and name. */
  get all(): readonly Definition[] {
    return [...this.#changes.keys()].sort().map((key) => this.#changes.get(key)!);
  }
  get byteCount(): number {
    return this.#changes.values().reduce((sum, { name, value }) => sum + name.length + (value?.length ?? 0), 0);
  }
  get digest(): string {
    return this.#digest ??= createHash("sha256")
      .update(JSON.stringify(this.all.map(({ kind, name, value, at }) => [kind, name, value, at]))).digest("hex");
  }
  changeOf(kind: string, name: string): Definition | undefined {
    return this.#changes.get(`${kind} ${name}`);
  }
  valuesOf(kind: string): ReadonlyMap<string, string | null> {
    return new Map(this.all.filter((change) => change.kind === kind).map(({ name, value }) => [name, value]));
  }

  /** Returns true if any of the changes is new. */
  merge(changes: readonly Definition[]): boolean {
    const dropsMore = changes.filter((change) => change.kind === KEPT_HOMES && this.#put(change)).length > 0;
    const isDropped = this.#findDropped();
    for (const [key, change] of dropsMore ? this.#changes : []) if (isDropped(change)) this.#changes.delete(key);
    return changes.filter((change) => !isDropped(change) && this.#put(change)).length > 0 || dropsMore;
  }
  #put(change: Definition): boolean {
    const last = this.changeOf(change.kind, change.name);
    if (last !== undefined && compareChanges(change, last) <= 0) return false;
    this.#changes.set(`${change.kind} ${change.name}`, change);
    this.#digest = undefined;
    return true;
  }
  #findDropped(): (change: Definition) => boolean {
    const record = this.changeOf(KEPT_HOMES, "");
    if (record === undefined) return () => false;
    const kept = new Set<string>(JSON.parse(record.value!));
    return ({ kind, name, at }) => kind === HOME && at <= record.at && !kept.has(name);
  }
  clear(): void {
    this.#changes.clear();
    this.#digest = undefined;
  }
}
