/**
 * Pure functions on the workers of a machine with `host`. Each worker is a member of the ring. The first one has the
 * machine's address, and obtains the places of all. They are in one rack, so no two of them have the same key.
 */
import { balance, type RackTokens } from "../../core/ring/rack_tokens.ts";
import { machineOf, peerPortOf } from "../../core/ring/worker_tokens.ts";
import { addressOf } from "../../core/system/transport.ts";
import type { Member, Place } from "./calls.ts";

/** The workers of the machine at this address, without their places. */
export function workersAt(machine: string, count: number): Omit<Member, keyof Place>[] {
  const colon = machine.lastIndexOf(":");
  const [host, port] = [machine.slice(0, colon).replace(/^\[|\]$/g, ""), Number(machine.slice(colon + 1))];
  return Array.from(
    { length: count },
    (_, index) => ({ host, port: peerPortOf(port, index + 1), worker: index + 1, machinePort: port }),
  );
}

/**
 * The members that are workers of a machine, in order, with gaps for those that aren't in the ring. The number of a
 * leaving worker may be unknown, so the first `count` workers are also recognized by their addresses.
 */
export function findWorkers(members: readonly Member[], machine: string, count = 1): (Member | undefined)[] {
  const addresses = workersAt(machine, count).map(addressOf);
  const workers: Member[] = [];
  for (const node of members) {
    const index = node.worker === undefined ? addresses.indexOf(addressOf(node)) : node.worker - 1;
    if (index >= 0 && (node.worker === undefined || machineOf(node) === machine)) workers[index] = node;
  }
  return [...workers];
}

/**
 * The tokens of `count` workers. Those without `known` tokens take ranges from the others of their machine only, so
 * machines that do this at the same time can't choose the same token. `others` has the rest of the rack.
 */
export function divideMachine(others: RackTokens, known: readonly (number[] | undefined)[], count: number): number[][] {
  const own = new Map(Array.from({ length: count }, (_, index) => [String(index), known[index] ?? []]));
  const names = [...own.keys()];
  const rack = balance(new Map([...others, ...own]), names.filter((name) => own.get(name)!.length === 0), names);
  return names.map((name) => [...rack.get(name)!]);
}

export function hasWorkers(members: readonly Member[]): boolean {
  return members.some(({ worker }) => worker !== undefined);
}

/** Why a member can't start with fewer workers than it has in the ring. */
export function describeFewerWorkers(machine: string, expected: number, count: number): string {
  return `workers: expected at least ${expected}, which own the keys of ${machine}, got ${count}. Start it with ` +
    `--workers ${expected}. To use fewer, then run dynomite remove ${machine}, and let it join again`;
}
