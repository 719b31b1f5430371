/**
 * A cluster of gossipers in one process, without nodes and links: a message arrives at once or is lost, and time
 * advances in rounds. Runs with one seed are identical.
 */
import type { Clock } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";
import { addressOf } from "../../core/system/transport.ts";
import { FailureDetector } from "../../gossip/failure_detector.ts";
import { Gossiper } from "../../gossip/gossiper.ts";
import { Membership } from "../../gossip/membership.ts";
import { decodeMessage, encodeMessage, type GossipMessage, messageBytes } from "../../gossip/messages.ts";
import { toApplicationStates } from "../../gossip/node_description.ts";

export interface SimGossipOptions {
  readonly seed: number;
  /** Share of messages that are lost. */
  readonly loss?: number;
  readonly intervalMs?: number;
  readonly threshold?: number;
  readonly forgetAfterMs?: number;
  readonly keepLeftMs?: number;
  /** Encodes and decodes every message. False saves memory: nodes share the objects of a message. */
  readonly encodesMessages?: boolean;
}

export class SimGossiper {
  readonly address: string;
  readonly gossiper: Gossiper;
  readonly membership: Membership;
  readonly node: NodeDescription;
  /** The published ring, this node first. */
  ring: readonly NodeDescription[];
  contacts: readonly NodeDescription[] = [];
  /** Addresses of the nodes that are down for this node. */
  readonly down = new Set<string>();
  /** How often it marked a running node as down. */
  falsePositives = 0;
  running = true;
  sentBytes = 0;
  sentMessages = 0;
  largestBytes = 0;

  constructor(
    node: NodeDescription,
    seeds: readonly NodeDescription[],
    world: SimGossip,
    index: number,
    generation: number,
  ) {
    const { intervalMs, threshold, forgetAfterMs, keepLeftMs } = world.options;
    const { clock } = world;
    this.node = node;
    const address = this.address = addressOf(node);
    this.ring = [node, ...seeds];
    const detector = new FailureDetector({ threshold, intervalMs });
    this.membership = new Membership({ self: node, generation, seeds, forgetAfterMs: forgetAfterMs, keepLeftMs }, {
      clock,
      logger: silentLogger,
      detector,
      lastReceivedAt: () => -Infinity,
      observer: {
        movesData: () => false,
        onRing: (self, others, contacts) => {
          this.ring = [self, ...others];
          this.contacts = contacts;
        },
        onDown: (other, down) => {
          if (down && world.isRunning(other)) this.falsePositives++;
          if (down) this.down.add(other);
          else this.down.delete(other);
        },
        onForgotten: (other) => this.gossiper.forget(other),
        onStarted() {},
        onState() {},
      },
    });
    this.gossiper = new Gossiper(
      { cluster: "sim", address, generation, values: toApplicationStates(node, "1.0") },
      {
        clock,
        random: new SeededRandom(world.options.seed * 7919 + index),
        logger: silentLogger,
        membership: this.membership,
        links: { send: (to, message) => world.deliver(this, to, message) },
      },
    );
  }
}

export class SimGossip {
  readonly options: Required<SimGossipOptions>;
  readonly nodes: SimGossiper[] = [];
  /** True for addresses that can't reach each other. */
  isCut: (a: string, b: string) => boolean = () => false;
  readonly clock: Clock;
  readonly #random: SeededRandom;
  readonly #byAddress = new Map<string, SimGossiper>();
  #now = 0;

  constructor(options: SimGossipOptions) {
    this.options = {
      loss: 0,
      intervalMs: 1000,
      threshold: 8,
      forgetAfterMs: 0,
      keepLeftMs: 60_000,
      encodesMessages: true,
      ...options,
    };
    this.#random = new SeededRandom(options.seed);
    const unused = () => {
      throw new Error("a gossiper doesn't use timers");
    };
    const wallAtZero = 1_700_000_000_000;
    this.clock = { now: () => this.#now, wall: () => wallAtZero + this.#now, after: unused, every: unused };
  }

  /** Starts a node. */
  add(description: NodeDescription, seeds: readonly NodeDescription[]): SimGossiper {
    const node = new SimGossiper(description, seeds, this, this.nodes.length, this.clock.wall() + 1);
    this.nodes.push(node);
    this.#byAddress.set(node.address, node);
    return node;
  }

  /** A cluster of `count` nodes in three racks that all know each other. */
  static joined(count: number, options: SimGossipOptions): SimGossip {
    const world = new SimGossip(options);
    const nodes = Array.from({ length: count }, (_, i) => simNode(i));
    for (const node of nodes) world.add(node, nodes.slice(0, 3));
    const deltas = world.nodes.map(({ address, gossiper }) => ({
      address,
      since: 0,
      state: gossiper.states.get(address)!,
    }));
    for (const node of world.nodes) {
      const message = {
        kind: 3,
        cluster: "sim",
        from: "none",
        knownNodes: 1,
        range: undefined,
        digests: [],
        deltas,
        down: [],
      } as const;
      node.gossiper.receive(message, () => {});
    }
    return world;
  }

  /** Advances time by one interval, in which each node has one round at a different time. */
  round(): void {
    const { intervalMs } = this.options;
    const start = this.#now;
    const count = this.nodes.length;
    for (const [i, node] of this.nodes.entries()) {
      this.#now = start + intervalMs * i / count;
      if (node.running) node.gossiper.round();
    }
    this.#now = start + intervalMs;
  }

  rounds(count: number): void {
    for (let i = 0; i < count; i++) this.round();
  }

  /** Runs rounds until `condition` holds and returns their number. Throws after `limit`. */
  until(condition: () => boolean, limit = 1000): number {
    for (let rounds = 0; rounds <= limit; rounds++) {
      if (condition()) return rounds;
      this.round();
    }
    throw new Error(`false after ${limit} rounds: ${condition}`);
  }

  isRunning(address: string): boolean {
    return this.#byAddress.get(address)?.running === true;
  }
  get running(): SimGossiper[] {
    return this.nodes.filter(({ running }) => running);
  }

  /** True if the ring of every running node consists of these nodes. */
  agreesOn(addresses: readonly string[]): boolean {
    const expected = [...addresses].sort().join(" ");
    return this.running.every(({ ring }) => ring.map(addressOf).sort().join(" ") === expected);
  }

  deliver(from: SimGossiper, to: string, message: GossipMessage): boolean {
    const { encodesMessages, loss } = this.options;
    const bytes = messageBytes(message);
    from.sentBytes += bytes;
    from.sentMessages++;
    from.largestBytes = Math.max(from.largestBytes, bytes);
    const target = this.#byAddress.get(to);
    if (target?.running !== true || this.isCut(from.address, to) || this.#random.next() < loss) return true;
    const received = encodesMessages ? decodeMessage(encodeMessage(message)) : message;
    target.gossiper.receive(received, (answer) => this.deliver(target, from.address, answer));
    return true;
  }
}

/** Node `i`: in one of three racks, with its own token. */
export function simNode(i: number): NodeDescription {
  const host = `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`;
  return { name: host, host, port: 8101, datacenter: "dc1", rack: `rack${i % 3 + 1}`, tokens: [i * 1000] };
}
