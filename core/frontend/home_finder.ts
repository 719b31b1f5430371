/** Finds the home of a request: that of its keys. Keys without a home go along with the others. */
import type { HomeRule, HomeTable } from "../contracts/homes.ts";
import { isFlush, swappedBy } from "../pipeline/flushes.ts";
import { KeyList, type Request, Routing } from "../pipeline/request.ts";
import type { Protocol } from "./protocol.ts";

/** The rules of two keys that no datacenter may use together. */
export class TwoHomes {
  constructor(readonly first: HomeRule, readonly second: HomeRule) {}
}
/** Undefined if no key has a home. If one of the rules is moving, it stands for all. */
export type RequestHome = HomeRule | TwoHomes | undefined;

export function joinHomes(known: RequestHome, next: RequestHome): RequestHome {
  if (known === undefined || next === undefined) return known ?? next;
  if (known instanceof TwoHomes) return known;
  if (next instanceof TwoHomes || next.isMoving) return next;
  return known.isMoving || known.home === next.home ? known : new TwoHomes(known, next);
}

export class HomeFinder {
  readonly #protocol: Pick<Protocol, "findKeys" | "extentOf">;
  readonly #keys = new KeyList();

  constructor(protocol: Pick<Protocol, "findKeys" | "extentOf">) {
    this.#protocol = protocol;
  }

  /** The request must have its database. Reads of all keys, such as SCAN, have no home. */
  find(request: Request, table: HomeTable): RequestHome {
    const { command: { routing, namesDatabases, byPrimary }, database } = request;
    if (routing === Routing.Owner && !namesDatabases) return ruleAt(request, request.keyArg, table);
    if (routing === Routing.AllNodes) return rulesOfFlush(request, table).reduce<RequestHome>(joinHomes, undefined);
    if (routing !== Routing.Owner && routing !== Routing.SameOwner && routing !== Routing.Split) return undefined;
    const keys = this.#keys;
    keys.clear();
    this.#protocol.findKeys(request, keys);
    let found: RequestHome = keys.count === 0 && keys.hasScript ? table.ofDatabase(database) : undefined;
    const mayLeaveDatabase = table.hasDatabaseRule && (namesDatabases || byPrimary === "transaction");
    const extent = mayLeaveDatabase || !keys.complete ? this.#protocol.extentOf?.(request) : undefined;
    if (extent === undefined) {
      for (let i = 0; i < keys.count; i++) found = joinHomes(found, ruleAt(request, keys.args[i]!, table));
      return found;
    }
    const flushed = extent.commands.flatMap((command) => rulesOfFlush(command, table));
    return [...extent.keys.map((key) => table.ofName(key)), ...flushed].reduce<RequestHome>(joinHomes, found);
  }
}

/** Empty for other commands. */
function rulesOfFlush(request: Request, table: HomeTable): readonly HomeRule[] {
  const { command, database } = request;
  if (!isFlush(command)) return [];
  return table.within(command.name === "flushdb" ? [database] : command.name === "swapdb" ? swappedBy(request) : "all");
}

function ruleAt(request: Request, arg: number, table: HomeTable): HomeRule | undefined {
  return table.ofKey(request.bytes, request.argStart(arg), request.argEnd(arg), request.database);
}
