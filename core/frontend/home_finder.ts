/** Finds the home of a request: that of its keys. Keys without a home go along with the others. */
import { type HomeRule, type HomeTable, successorsOf } from "../contracts/homes.ts";
import { onlyOf, type Residency, storageIn } from "../contracts/residency.ts";
import { isFlush, swappedBy } from "../pipeline/flushes.ts";
import { KeyList, type Request, Routing } from "../pipeline/request.ts";
import type { Protocol } from "./protocol.ts";

/** The rules of two keys that no request may use together. */
export class TwoHomes {
  constructor(readonly first: HomeRule, readonly second: HomeRule) {}
}
/** Undefined if no key has a home. If one of the rules is moving, it stands for all. */
export type RequestHome = HomeRule | TwoHomes | undefined;

export function joinHomes(known: RequestHome, next: RequestHome): RequestHome {
  if (known === undefined || next === undefined) return known ?? next;
  if (known instanceof TwoHomes) return known;
  if (next instanceof TwoHomes || next.isMoving) return next;
  if (known.isMoving) return known;
  if (known.home !== next.home) return new TwoHomes(known, next);
  return known !== next && demandOf(next) > demandOf(known) ? next : known;
}
/** Of the rules with one home, the one that is stored in the fewest datacenters stands for all, or else one with successors. */
function demandOf(rule: HomeRule): number {
  const only = onlyOf(rule);
  return only === null ? Math.sign(successorsOf(rule).length) : 1 + 1 / only.length;
}

/** Returns a test for the reads that may use a key which one of the `datacenters` doesn't store. */
export function lacksCopyBy(
  residency: Residency,
  protocol: Pick<Protocol, "findKeys" | "extentOf">,
  datacenters: () => readonly string[],
): (read: Request) => boolean {
  const finder = new HomeFinder(protocol);
  return (read) => {
    const lacking = datacenters().filter((name) => residency.lacksKeys(name));
    if (lacking.length === 0) return false;
    const found = finder.find(read, residency.table);
    if (finder.mayUseAny || found instanceof TwoHomes || read.command.routing === Routing.AllNodes) return true;
    // A moving rule stands for those of all other keys.
    if (found?.isMoving && read.command.routing !== Routing.Owner) return true;
    return lacking.some((name) => storageIn(found, name) !== "stores");
  };
}

export class HomeFinder {
  /** After `find`: true if the request names a merged key, or may use one other than through a script. */
  usesMerged = false;
  hasScript = false;
  /** After `find`: true if the request may use keys that it doesn't name. */
  mayUseAny = false;
  /** After `find`: the rule of one of several keys, if it has successors. */
  failing: HomeRule | undefined;
  readonly #protocol: Pick<Protocol, "findKeys" | "extentOf">;
  readonly #keys = new KeyList();

  constructor(protocol: Pick<Protocol, "findKeys" | "extentOf">) {
    this.#protocol = protocol;
  }

  /** The request must have its database. Reads of all keys, such as SCAN, have no home. */
  find(request: Request, table: HomeTable): RequestHome {
    const { command: { routing, namesDatabases, byPrimary }, database } = request;
    this.usesMerged = this.hasScript = this.mayUseAny = false;
    this.failing = undefined;
    if (routing === Routing.Owner && !namesDatabases) {
      const rule = ruleAt(request, request.keyArg, table);
      this.usesMerged = rule === undefined;
      return rule;
    }
    if (routing === Routing.AllNodes) {
      const rules = rulesOfFlush(request, table);
      this.usesMerged = rules.length > 0 && table.hasMerged;
      return rules.find(({ isMoving }) => isMoving) ?? rules.reduce<RequestHome>(joinHomes, undefined);
    }
    if (routing !== Routing.Owner && routing !== Routing.SameOwner && routing !== Routing.Split) return undefined;
    const keys = this.#keys;
    keys.clear();
    this.#protocol.findKeys(request, keys);
    this.hasScript = keys.hasScript;
    this.mayUseAny = keys.hasScript || !keys.complete;
    this.usesMerged = !keys.complete && table.hasMerged;
    let found: RequestHome = keys.count === 0 && keys.hasScript ? table.ofAnyKeyIn(database) : undefined;
    const mayLeaveDatabase = table.hasDatabaseRule && (namesDatabases || byPrimary === "transaction");
    const extent = mayLeaveDatabase || !keys.complete ? this.#protocol.extentOf?.(request) : undefined;
    if (extent === undefined) {
      for (let i = 0; i < keys.count; i++) found = this.#join(found, ruleAt(request, keys.args[i]!, table));
      return found;
    }
    const flushed = extent.commands.flatMap((command) => rulesOfFlush(command, table));
    for (const key of extent.keys) found = this.#join(found, table.ofName(key));
    return flushed.reduce<RequestHome>(joinHomes, found);
  }
  #join(found: RequestHome, next: HomeRule | undefined): RequestHome {
    this.usesMerged ||= next === undefined;
    if (next?.failover !== undefined && successorsOf(next).length > 0) this.failing = next;
    return joinHomes(found, next);
  }
}

/** True for a flush that one datacenter can run for all homes (coordinator/home_flush.ts). */
export function emptiesKeys({ command }: Request): boolean {
  return isFlush(command) && command.name !== "swapdb";
}

/** Empty for other commands. */
export function rulesOfFlush(request: Request, table: HomeTable): readonly HomeRule[] {
  const { command, database } = request;
  if (!isFlush(command)) return [];
  return table.within(command.name === "flushdb" ? [database] : command.name === "swapdb" ? swappedBy(request) : "all");
}

function ruleAt(request: Request, arg: number, table: HomeTable): HomeRule | undefined {
  return table.ofKey(request.bytes, request.argStart(arg), request.argEnd(arg), request.database);
}
