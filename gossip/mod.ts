/**
 * Gossip of one node: connects the gossiper, the membership and the failure detector to a timer and to the node's
 * links.
 *
 *     links --bytes--> decode --> Gossiper --newer states--> Membership --ring, nodes down--> node
 *     links <--bytes-- encode <-- Gossiper <--live peers---- Membership <--phi-- FailureDetector
 */
import { BinaryError } from "../core/lib/binary_codec.ts";
import type { Clock } from "../core/system/clock.ts";
import type { GossipDescription, GossipPort } from "../core/contracts/gossip_port.ts";
import type { Logger } from "../core/system/logger.ts";
import type { NodeState } from "../core/contracts/node_state.ts";
import type { Random } from "../core/system/random.ts";
import { addressOf } from "../core/system/transport.ts";
import { ApplicationState, valueOf } from "./endpoint_state.ts";
import { FailureDetector, type FailureDetectorOptions } from "./failure_detector.ts";
import { Gossiper } from "./gossiper.ts";
import { Membership, type MembershipObserver, type MembershipOptions, type MembershipParts } from "./membership.ts";
import { decodeMessage, encodeMessage, type GossipMessage } from "./messages.ts";
import { toApplicationStates } from "./node_description.ts";

export interface GossipOptions extends Omit<MembershipOptions, "generation" | "keepLeftMs">, FailureDetectorOptions {
  /** The pool's name; nodes ignore gossip of other pools. */
  readonly cluster: string;
  /** Announced to the other nodes. */
  readonly version: string;
}

/** What gossip needs from its node. The functions don't use `this`, and must not throw. */
export interface GossipNode extends Omit<MembershipObserver, "onForgotten">, Pick<MembershipParts, "lastReceivedAt"> {
  /** Sends to the node at `host:port`. False if no link to it is up, or if it is a C Dynomite node. */
  send(address: string, payload: Uint8Array): boolean;
}

export interface GossipParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly node: GossipNode;
}

/** Interval of the rounds while this node joins, and when it stops waiting. */
const JOIN_INTERVAL_MS = 100;
const JOIN_MS_MAX = 3_000;
/** Rounds for which the state of a node that left is kept. */
const KEEP_LEFT_ROUNDS = 60;

export class Gossip implements GossipPort {
  readonly gossiper: Gossiper;
  readonly membership: Membership;
  readonly #detector: FailureDetector;
  readonly #options: GossipOptions;
  readonly #parts: GossipParts;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(options: GossipOptions, parts: GossipParts) {
    this.#options = options;
    this.#parts = parts;
    const { cluster, self, version, rackWorkers, intervalMs, threshold } = options;
    const { clock, random, logger, node } = parts;
    const generation = Math.floor(clock.wall());
    const keepLeftMs = KEEP_LEFT_ROUNDS * intervalMs;
    this.#detector = new FailureDetector({ threshold, intervalMs });
    this.membership = new Membership({ ...options, generation, keepLeftMs }, {
      clock,
      logger,
      detector: this.#detector,
      lastReceivedAt: node.lastReceivedAt,
      observer: { ...node, onForgotten: (address) => this.gossiper.forget(address) },
    });
    this.gossiper = new Gossiper(
      { cluster, address: addressOf(self), generation, values: toApplicationStates(self, version, rackWorkers) },
      {
        clock,
        random,
        logger,
        membership: this.membership,
        links: { send: (address, message) => node.send(address, encodeMessage(message)) },
      },
    );
  }

  get hasSeeds(): boolean {
    return this.membership.seeds.length > 0;
  }

  /**
   * Joins the cluster through the seeds. Resolves when this node has learned the ring, or after JOIN_MS_MAX; rounds
   * continue until `stop`. Throws if this node and its rack disagree about the rack's workers.
   */
  async start(): Promise<void> {
    const { clock, logger, random } = this.#parts;
    if (this.hasSeeds) await this.#join();
    if (this.#isStopped) return;
    if (this.membership.contradiction !== undefined) throw new Error(this.membership.contradiction);
    this.membership.onJoined();
    if (this.#hasJoined) {
      logger.notice("gossip: joined; {count} nodes known", { count: this.gossiper.states.size });
    } else if (this.hasSeeds) logger.warn("gossip: no seed answered yet; retrying every round");
    const { intervalMs } = this.#options;
    // A random start spreads the rounds of nodes that were started together.
    this.#cancelTimer = clock.after(random.next() * intervalMs, () => {
      this.#cancelTimer = clock.every(intervalMs, () => this.gossiper.round());
      this.gossiper.round();
    });
  }

  get #hasJoined(): boolean {
    return this.gossiper.joined && !this.membership.knowsOnlySiblings;
  }
  #join(): Promise<void> {
    const { clock } = this.#parts;
    const deadline = clock.now() + JOIN_MS_MAX;
    // Keep trying after a contradiction: it may come from the stale state of a node that has just restarted.
    const isMember = () => this.#hasJoined && this.membership.contradiction === undefined;
    return new Promise((resolve) => {
      const step = () => {
        if (this.#isStopped || isMember() || clock.now() >= deadline) return resolve();
        this.gossiper.round();
        // `stop` doesn't cancel this timer, so that the promise always settles.
        clock.after(JOIN_INTERVAL_MS, step);
      };
      step();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  describe(address: string): GossipDescription | undefined {
    const state = this.gossiper.states.get(address);
    if (state === undefined) return undefined;
    const { clock, node } = this.#parts;
    const phi = this.#detector.phi(address, clock.now(), node.lastReceivedAt(address));
    return { phi, version: valueOf(state, ApplicationState.Version) };
  }

  announceState(state: NodeState): void {
    this.gossiper.announceState(state);
  }

  /** To be called when this node knows its member id, and whenever the roster may have changed. */
  useMemberId(id: string): void {
    if (id !== this.membership.ownId) this.gossiper.announce(ApplicationState.MemberId, id);
    this.membership.onRoster(id);
  }

  announceLeft(address: string): boolean {
    return this.gossiper.announceLeft(address);
  }

  receive(bytes: Uint8Array, start: number, end: number, answer: (payload: Uint8Array) => void): void {
    if (this.#isStopped) return;
    let message: GossipMessage;
    try {
      message = decodeMessage(bytes, start, end);
    } catch (error) {
      if (!(error instanceof BinaryError)) throw error;
      return this.#parts.logger.warn("invalid gossip message ignored: {reason}", { reason: error.message });
    }
    this.gossiper.receive(message, (reply) => answer(encodeMessage(reply)));
  }
}
