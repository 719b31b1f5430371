/**
 * Repairs a large key without blocking any node. Instead of logging its value, each follower that differs fetches it in
 * a resync of that one key, which sends a collection in parts (replication/replica/primary/large_copies.ts).
 *
 * A follower has no vote during a resync. So followers take turns, and only while the others are a majority.
 */
import type { RefetchState } from "../contracts/copy_codec.ts";
import type { KeyName } from "../effects/effect.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { nameOf } from "../replication/log/entry_log.ts";
import type { LogReplica } from "../replication/replica/log_replica.ts";
import { RoleKind } from "../replication/replica/base/role.ts";
import { areEqual, type ClusterCopies, type Copy, CopyError } from "./cluster_copies.ts";

/** A smaller value is logged in some tens of milliseconds. */
const LARGE_BYTES = 1 << 20;
const POLL_MS = 100;
const BUSY_MS_MAX = 600_000;

/** Waits for some ms. It throws if the verification has been stopped. */
export type Pause = (ms: number) => Promise<void>;

export class Refetch {
  readonly #replicaOf: (name: KeyName) => LogReplica | undefined;
  /** Settles when the last repair that this node has begun is over. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(replicaOf: (name: KeyName) => LogReplica | undefined) {
    this.#replicaOf = replicaOf;
  }

  /** Returns the state of this node's replica. If it is ready and `starts` is set, it begins to fetch the key. */
  answer(name: KeyName, starts: boolean): RefetchState {
    const replica = this.#replicaOf(name);
    const state = replica === undefined ? "unable" : stateOf(replica, name);
    if (state === "ready" && starts) replica!.follower.refetch([name]);
    return state;
  }

  /** Returns false if the key has to be repaired through the log. Throws a CopyError if a follower fails. */
  async run(name: KeyName, found: readonly Copy[], copies: ClusterCopies, pause: Pause): Promise<boolean> {
    if (!found.some(isLarge)) return false;
    const repair = this.#last.then(() => this.#repair(name, found, copies, pause));
    this.#last = repair.catch(() => {});
    return await repair;
  }
  /** Waits while the primaries send each other a large value in parts. */
  async settled(name: KeyName, found: readonly Copy[], copies: ClusterCopies, pause: Pause): Promise<void> {
    for (const { node } of found.some(isLarge) ? found : []) {
      const ask = () => this.#ask(node, name, copies, false).catch(() => "unable" as const);
      await poll(node, ask, "settling", copies, pause);
    }
  }
  async #ask(node: number, name: KeyName, copies: ClusterCopies, starts: boolean): Promise<RefetchState> {
    if (node === 0) return this.answer(name, starts);
    const { codec } = copies;
    return codec.readRefetchState(await copies.run(node, name.database, codec.refetch(encodeLatin1(name.key), starts)));
  }
  async #repair(name: KeyName, found: readonly Copy[], copies: ClusterCopies, pause: Pause): Promise<boolean> {
    const askWhenIdle = (node: number, starts: boolean) =>
      poll(node, () => this.#ask(node, name, copies, starts), "busy", copies, pause);
    const states = await Promise.all(
      found.map(({ node }) => this.#ask(node, name, copies, false).catch(() => "unable")),
    );
    const primaries = found.filter((_, i) => states[i] === "primary" || states[i] === "settling");
    const [source] = primaries;
    // Each datacenter has a primary, and followers can fetch only from their own.
    if (source === undefined || !isLarge(source) || !primaries.every((copy) => areEqual(copy, source))) return false;
    if (found.some((copy, i) => states[i] === "unable" && !areEqual(copy, source))) return false;
    for (const { node } of found.filter((copy) => !areEqual(copy, source))) {
      if (await askWhenIdle(node, true) !== "ready") return false;
      await askWhenIdle(node, false);
    }
    return true;
  }
}

/** Returns the node's first state other than `awaited`. */
async function poll(
  node: number,
  ask: () => Promise<RefetchState>,
  awaited: RefetchState,
  { clock }: ClusterCopies,
  pause: Pause,
): Promise<RefetchState> {
  for (const end = clock.now() + BUSY_MS_MAX; clock.now() < end;) {
    await pause(POLL_MS);
    const state = await ask();
    if (state !== awaited) return state;
  }
  throw new CopyError(node, "a replica is still catching up");
}

function isLarge({ bytes = 0 }: Copy): boolean {
  return bytes > LARGE_BYTES;
}

function stateOf(
  { isPrimary, role, log, node, peers, majority, datastore, coordinator, known, datacenters }: LogReplica,
  { database, key }: KeyName,
): RefetchState {
  if (isPrimary) return datacenters.conflicts.isSettling(nameOf(database, key)) ? "settling" : "primary";
  if (datastore.largeValues === undefined || peers.length < majority) return "unable";
  if (log.epoch.isDegraded || peers.some((peer) => node.isDown(peer))) return "unable";
  const isCurrent = role.kind === RoleKind.Follower && known.live !== undefined && log.canVote && !log.isCopying;
  return isCurrent && peers.every((peer) => coordinator.statuses.canVote(peer)) ? "ready" : "busy";
}
