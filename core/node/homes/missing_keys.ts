/**
 * Gives a new home the moving keys that it has evicted, and that another datacenter still has. A datacenter from which
 * they were barred gets all. It runs after the fence, when no client can change them. From the close on, the new home's
 * evictions of these keys apply to all datacenters, so it ends up with every key that exists anywhere.
 */
import { type HomeRule, MERGED } from "../../contracts/homes.ts";
import type { ClientCommand } from "../../effects/effect.ts";
import {
  fetchCommand,
  listCommand,
  type MovingKeys,
  readMovingKeys,
} from "../../replication/replica/eviction/moving_keys.ts";
import { type Clock, sleep } from "../../system/clock.ts";
import { type Storage, storageIn } from "../../contracts/residency.ts";

const PAUSE_MS = 20;

export interface FetchParts {
  readonly clock: Clock;
  /** The datacenters that take part in the move. */
  readonly datacenters: readonly string[];
  /** A datacenter's mark arrives ahead of its answer to the fence. */
  hasEvicted(datacenter: string): boolean;
  /** Sends a command to the log's primary in a datacenter. Resolves with undefined if that fails. */
  ask(datacenter: string, command: ClientCommand): Promise<Uint8Array | undefined>;
  /** False once the move or the log has ended. */
  isCurrent(): boolean;
}

/** Does that for one log. Resolves with false if the move or the log has ended meanwhile. */
export async function fetchMissingKeys(rule: HomeRule, parts: FetchParts): Promise<boolean> {
  const [{ home }, { datacenters, hasEvicted }] = [rule, parts];
  const having = (storage: Storage) => datacenters.filter((name) => storageIn(rule, name) === storage);
  // The keys of a removed rule go to the homes of the less specific rules.
  const homes = home === null ? having("stores") : home === MERGED ? [] : [home];
  for (const target of new Set([...homes.filter(hasEvicted), ...having("fetches")])) {
    for (const source of having("stores").filter((name) => name !== target)) {
      if (!await fetchFrom(source, target, parts)) return false;
    }
  }
  return true;
}

async function fetchFrom(source: string, target: string, { clock, ask, isCurrent }: FetchParts): Promise<boolean> {
  const run = async (datacenter: string, command: ClientCommand): Promise<MovingKeys | undefined> => {
    for (; isCurrent(); await sleep(PAUSE_MS, clock)) {
      const reply = await ask(datacenter, command);
      if (reply !== undefined) return readMovingKeys(reply);
    }
  };
  for (let page = await run(source, listCommand(undefined)); page !== undefined;) {
    const next = page.cursor && run(source, listCommand(page.cursor));
    let awaited = page.keys.length === 0 ? page : await run(target, fetchCommand(page.keys, true));
    while (awaited !== undefined && awaited.keys.length > 0) {
      await sleep(PAUSE_MS, clock);
      awaited = await run(target, fetchCommand(awaited.keys, false));
    }
    if (awaited === undefined) return false;
    if (next === undefined) return true;
    page = await next;
  }
  return false;
}
