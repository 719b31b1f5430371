/**
 * What the successors of a home have confirmed to its primary (docs/internals/failover.md). A reply needs one of them to
 * have every entry that it depends on, and to have known of no failover after its request began.
 *
 * Invariant: rules precede all other messages. So once a successor has joined a failover, this node has closed the keys
 * before it sees that successor's next acknowledgement or answer.
 */
import { machineTime } from "../../../system/clock.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { LogShipping } from "./log_shipping.ts";
import type { ReadBarriers } from "./read_barriers.ts";

/** After it has answered a barrier, a successor lets no other home begin for this long. */
const PROMISE_MS = 1000;
/** Shorter, so that it ends first even on a slower clock. */
const LEASE_MS = 750;

/** A barrier, and when it began on both clocks of this machine. */
interface LeaseRequest {
  readonly number: number;
  readonly now: number;
  readonly wall: number;
  readonly version: string;
}

export class Witnesses {
  /** A successor has this datacenter's entries up to this position. */
  #end = 0;
  readonly #replica: SharedReplica;
  readonly #shipping: Pick<LogShipping, "committedIn">;
  readonly #barriers: Pick<ReadBarriers, "begin" | "answeredBy">;
  #lease: LeaseRequest | undefined;
  #renewal: LeaseRequest | undefined;
  /** As a successor: when each datacenter last asked for a promise, and when this replica became the primary. */
  readonly #promisedAt = new Map<number, number>();
  #begunAt = 0;

  constructor(
    replica: SharedReplica,
    shipping: Pick<LogShipping, "committedIn">,
    barriers: Pick<ReadBarriers, "begin" | "answeredBy">,
  ) {
    this.#replica = replica;
    this.#shipping = shipping;
    this.#barriers = barriers;
  }

  /** Called when this replica becomes the primary or steps down. */
  clear(): void {
    this.#end = 0;
    this.#lease = this.#renewal = undefined;
    this.#begunAt = this.#replica.node.clock.now();
  }
  get #datacenters(): readonly number[] {
    const { node, replicaSet: { names = [], remote } } = this.#replica;
    return (node.homes?.failover?.witnesses ?? []).map((name) => names.indexOf(name))
      .filter((number) => remote.some(({ datacenter }) => datacenter === number));
  }
  /** The position up to which a successor has the log. Entries of other datacenters count as had. */
  get end(): number {
    for (const datacenter of this.#datacenters) this.#end = Math.max(this.#end, this.#shipping.committedIn(datacenter));
    return this.#end;
  }
  /** Asks the successors whether this datacenter is still the home. It is once `confirmed` reaches the result. */
  confirm(): number {
    return this.#barriers.begin(this.#datacenters);
  }
  get confirmed(): number {
    return Math.max(0, ...this.#datacenters.map((datacenter) => this.#barriers.answeredBy(datacenter)));
  }

  /** To be called after a read. Returns true if no other home can have begun, and renews the lease when that is due. */
  hasLease(): boolean {
    const { clock, homes } = this.#replica.node;
    const [now, wall, { version }] = [clock.now(), machineTime(clock), homes!.failover!];
    // The monotonic clock may stand still while a machine is suspended.
    const ageOf = (request: LeaseRequest | undefined) =>
      request?.version === version ? Math.max(now - request.now, wall - request.wall) : Infinity;
    if (this.#renewal !== undefined && this.#renewal.number <= this.confirmed) {
      [this.#lease, this.#renewal] = [this.#renewal, undefined];
    }
    if (ageOf(this.#lease) > LEASE_MS / 3 && ageOf(this.#renewal) > LEASE_MS) {
      this.#renewal = { number: this.confirm(), now, wall, version };
    }
    return ageOf(this.#lease) < LEASE_MS;
  }

  /** Called for another datacenter's barrier. During a round, the rule precedes the answer, which then grants nothing. */
  onBarrier(datacenter: number): void {
    const { homes, clock } = this.#replica.node;
    if (homes?.failover?.isInRound !== true) this.#promisedAt.set(datacenter, clock.now());
  }
  /** True while a home that the running round deposes may still have a lease from this datacenter. */
  get hasPromisedLease(): boolean {
    const { node: { homes, clock }, replicaSet: { names = [] } } = this.#replica;
    return names.some((name, datacenter) =>
      homes?.failover?.isDeposed(name) &&
      clock.now() - Math.max(this.#begunAt, this.#promisedAt.get(datacenter) ?? 0) < PROMISE_MS
    );
  }
}
