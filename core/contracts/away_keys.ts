/** The keys that one datacenter may not use or expire, by the rules for homes (docs/internals/homes.md). */
import { LOCKS_DATABASE } from "../effects/locks.ts";
import type { AwayKeys } from "../effects/replica_datastore.ts";
import { decode, encodeLatin1 } from "../lib/bytes.ts";
import { Failure, FailureKind } from "../pipeline/reply.ts";
import { describeKeys, type HomeRule, type HomeTable, restricts } from "./homes.ts";
import { areSameLists, describeOnly, onlyOf } from "./residency.ts";

/** An error names at most this much of a key. */
const NAMED_BYTES_MAX = 256;

/** A request has met an undeclared key, and changed nothing. `rule` is that of the key; undefined if it is merged. */
export class AwayFailure extends Failure {
  constructor(readonly rule: HomeRule | undefined, text: string) {
    super(rule?.isMoving ? FailureKind.State : FailureKind.Keys, "Dynomite", text);
  }
}

/**
 * Returns a function that gives a datacenter's `AwayKeys`, or undefined if it has none. `withMerged` is for a request
 * from another datacenter, whose writes to merged keys may not have arrived.
 */
export function awayKeysBy(table: HomeTable): (datacenter: string, withMerged: boolean) => AwayKeys | undefined {
  const [plain, strict] = [new Map<string, AwayKeys | undefined>(), new Map<string, AwayKeys | undefined>()];
  return (datacenter, withMerged) => {
    const known = withMerged ? strict : plain;
    if (!known.has(datacenter)) {
      const away = new AwayKeysOf(table, datacenter, withMerged && table.hasMerged);
      known.set(datacenter, away.isEmpty ? undefined : away);
    }
    return known.get(datacenter);
  };
}

/** The error for swapping two databases that different datacenters store; undefined for any others. */
export function swapRefusal(table: HomeTable, databases: readonly number[]): Failure | undefined {
  const rules = databases.map((database) => table.ofDatabase(database));
  if (areSameLists(onlyOf(rules[0]), onlyOf(rules[1]))) return undefined;
  const reason = describeOnly(rules.find((rule) => onlyOf(rule) !== null)!);
  return new Failure(FailureKind.Keys, "Dynomite", `Databases ${databases.join(" and ")} can't be swapped: ${reason}`);
}

class AwayKeysOf implements AwayKeys {
  readonly hasMerged: boolean;
  readonly #table: HomeTable;
  readonly #datacenter: string;

  constructor(table: HomeTable, datacenter: string, hasMerged: boolean) {
    this.hasMerged = hasMerged;
    this.#table = table;
    this.#datacenter = datacenter;
  }

  readonly #isAway = (rule: HomeRule | undefined): boolean =>
    rule !== undefined && restricts(rule) ? rule.isMoving || rule.home !== this.#datacenter : this.hasMerged;

  get isEmpty(): boolean {
    return !this.hasMerged &&
      !this.#table.rules.some((rule) => this.#isAway(rule) || (this.hasDatabaseRule && onlyOf(rule) !== null));
  }
  has(key: Uint8Array, database: number): boolean {
    return database !== LOCKS_DATABASE && this.#isAway(this.#table.ofKey(key, 0, key.length, database));
  }
  refusalOf(key: Uint8Array, database: number): Failure | undefined {
    if (!this.has(key, database)) return undefined;
    const name = JSON.stringify(decode(key.subarray(0, NAMED_BYTES_MAX)));
    return this.#refusal(`uses the undeclared key ${name}`, this.#table.ofKey(key, 0, key.length, database));
  }
  refusalWithin(databases: readonly number[] | "all"): Failure | undefined {
    const swap = databases !== "all" && databases.length === 2 ? swapRefusal(this.#table, databases) : undefined;
    if (swap !== undefined) return swap;
    const rule = this.#table.within(databases).find(this.#isAway);
    if (rule === undefined) return this.hasMerged ? this.#refusal("would change keys", undefined) : undefined;
    return this.#refusal(`would change ${describeKeys(rule.keys)}`, rule);
  }
  #refusal(use: string, rule: HomeRule | undefined): Failure {
    if (rule?.isMoving) return new AwayFailure(rule, `The request ${use}, whose home is changing`);
    const place = rule === undefined ? "which all datacenters merge" : `whose home is ${rule.home}`;
    return new AwayFailure(rule, `The request runs in ${this.#datacenter}, but ${use}, ${place}; nothing was changed`);
  }

  get hasDatabaseRule(): boolean {
    return this.#table.hasDatabaseRule;
  }
  prefixesIn(database: number): ReturnType<AwayKeys["prefixesIn"]> {
    const prefixes = this.#table.rules.flatMap((rule) =>
      rule.keys.type === "prefix" ? { prefix: encodeLatin1(rule.keys.prefix), isAway: this.#isAway(rule) } : []
    );
    const rest = { prefix: new Uint8Array(), isAway: this.#isAway(this.#table.ofDatabase(database)) };
    return [...prefixes.sort((a, b) => b.prefix.length - a.prefix.length), rest];
  }
}
