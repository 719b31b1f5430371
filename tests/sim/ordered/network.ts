/**
 * A network of whole messages between logs that run without their nodes. Unlike in a `SimWorld`, no promise is involved,
 * and a script can hold or deliver a single message. The same seed always gives the same run.
 *
 * Links behave like TCP connections: messages keep their order, and after a lost one nothing arrives until there is a
 * new connection. With `bulkDelay`, bulk messages have a lane of their own. What a killed process had sent still arrives. What a machine had sent when its power failed doesn't.
 */
import { type Random, SeededRandom } from "../../../core/system/random.ts";
import { SimClock } from "../../support/sim_clock.ts";

export interface Process<M> {
  receive(from: number, message: M): void;
  /** A part of a large message has arrived. */
  receivePart(from: number): void;
  /** There is a new connection from `peer`. What was in flight on the old one is lost. */
  opened(peer: number): void;
  /** `peer` has died and refuses connections. Everything that it had sent was received. */
  closed(peer: number): void;
}

interface Lane {
  lastArrival: number;
  /** When everything has left that was sent. */
  sentAt: number;
}
/** One direction of a connection. */
interface Link extends Lane {
  /** Grows with each new connection: messages of older ones are lost. */
  generation: number;
  readonly bulk: Lane;
  /** Bytes of all messages. */
  bytes: number;
  isCut: boolean;
  /** A message was lost on it, so nothing more arrives. */
  isBroken: boolean;
  /** The deliveries that wait for `release`; undefined unless the link is held. */
  held?: (() => void)[] | undefined;
}

/** Parts of a large message arrive at this interval. */
const PART_MS = 20;

export class Network<M> {
  readonly clock = new SimClock(0);
  /** A hash of all deliveries, to compare runs. */
  trace = 0;
  messages = 0;
  readonly random: Random;
  /** Told about messages and faults, for `--trace`. */
  onEvent: ((text: string, message?: M) => void) | undefined;
  /** Called before each timer and message of a process, which it may freeze. */
  beforeStep: ((node: number) => void) | undefined;
  /** How much later than another message a bulk message arrives. */
  bulkDelay: (() => number) | undefined;
  readonly #processes = new Map<number, Process<M>>();
  /** How often each process was started: its events from before a restart don't run. */
  readonly #generations = new Map<number, number>();
  /** The events that wait until a frozen process goes on. */
  readonly #frozen = new Map<number, (() => void)[]>();
  readonly #links = new Map<number, Link>();
  readonly #delay: (random: Random, from: number, to: number) => number;
  readonly #rate: number;

  /** `delay`: of one message, ms. `rate`: bytes that each link takes per ms. */
  constructor(seed: number, delay: (random: Random, from: number, to: number) => number, rate = Infinity) {
    this.random = new SeededRandom(seed);
    this.#delay = delay;
    this.#rate = rate;
  }

  /** ms */
  get now(): number {
    return this.clock.now();
  }
  /** Calls `run` after `ms`. With `node`: only if that process is still the same, and not before it is thawed. */
  after(ms: number, run: () => void, node?: number): void {
    const generation = node === undefined ? 0 : this.#generations.get(node);
    const step = () => {
      if (node === undefined) return run();
      if (this.#generations.get(node) !== generation || !this.#processes.has(node)) return;
      this.beforeStep?.(node);
      const deferred = this.#frozen.get(node);
      if (deferred === undefined) run();
      else deferred.push(step);
    };
    this.clock.after(ms, step);
  }

  /** `create` makes the process; it may already set timers. */
  start(node: number, create: () => Process<M>): void {
    this.onEvent?.(`node ${node} starts`);
    this.#generations.set(node, (this.#generations.get(node) ?? 0) + 1);
    this.#frozen.delete(node);
    this.#processes.set(node, create());
    for (const peer of this.#processes.keys()) if (peer !== node) this.reset(node, peer);
  }
  isUp(node: number): boolean {
    return this.#processes.has(node);
  }
  isFrozen(node: number): boolean {
    return this.#frozen.has(node);
  }

  /** Kills the process. With `isPowerCut` the machine fails: peers aren't told, and what was in flight is lost. */
  crash(node: number, isPowerCut: boolean): void {
    this.onEvent?.(`node ${node} ${isPowerCut ? "loses power" : "is killed"}`);
    this.#processes.delete(node);
    this.#frozen.delete(node);
    for (const peer of this.#processes.keys()) {
      const link = this.#link(node, peer);
      if (isPowerCut) link.generation++;
      else if (!link.isCut && !link.isBroken) {
        const { generation } = link;
        const wait = Math.max(link.lastArrival, link.bulk.lastArrival, this.now) - this.now + 0.01;
        this.after(wait, () => {
          if (link.generation === generation && !this.isUp(node)) this.#processes.get(peer)?.closed(node);
        }, peer);
      }
    }
  }
  freeze(node: number): void {
    if (!this.isUp(node) || this.isFrozen(node)) return;
    this.onEvent?.(`node ${node} freezes`);
    this.#frozen.set(node, []);
  }
  thaw(node: number): void {
    const deferred = this.#frozen.get(node);
    if (deferred === undefined) return;
    this.onEvent?.(`node ${node} goes on`);
    this.#frozen.delete(node);
    for (const step of deferred) this.clock.after(0, step);
  }

  /** Loses everything that `from` sends to `to`, until `heal`. */
  cut(from: number, to: number): void {
    this.onEvent?.(`link ${from} > ${to} is cut`);
    this.#link(from, to).isCut = true;
  }
  /** Cuts both directions like a firewall that rejects connections: to `to`, the process `from` seems to have died. */
  reject(from: number, to: number): void {
    for (const [a, b] of [[from, to], [to, from]] as const) {
      this.cut(a, b);
      const link = this.#link(a, b);
      link.generation++;
      link.isBroken = true;
    }
    const link = this.#link(from, to);
    const { generation } = link;
    this.after(0.1, () => void (link.generation === generation && this.#processes.get(to)?.closed(from)), to);
  }
  heal(from: number, to: number): void {
    const link = this.#link(from, to);
    if (link.isCut) this.onEvent?.(`link ${from} > ${to} is repaired`);
    link.isCut = false;
    if (link.isBroken) this.reset(from, to);
  }
  /** Delays everything from `from` to `to` until `release`, also what is in flight. */
  hold(from: number, to: number): void {
    this.onEvent?.(`link ${from} > ${to} is held`);
    this.#link(from, to).held ??= [];
  }
  release(from: number, to: number): void {
    const link = this.#link(from, to);
    if (link.held === undefined) return;
    this.onEvent?.(`link ${from} > ${to} is released`);
    for (const deliver of link.held) this.after(0, deliver, to);
    link.held = undefined;
  }
  /** Delivers the oldest message of a held link. */
  releaseOne(from: number, to: number): void {
    const deliver = this.#link(from, to).held?.shift();
    if (deliver !== undefined) this.after(0, deliver, to);
  }
  /** Replaces the connection. What was in flight is lost. */
  reset(a: number, b: number): void {
    this.onEvent?.(`new connection ${a} - ${b}`);
    for (const [from, to] of [[a, b], [b, a]] as const) {
      const link = this.#link(from, to);
      const generation = ++link.generation;
      link.isBroken = false;
      link.sentAt = this.now;
      // Messages on the new connection arrive after `opened`.
      link.lastArrival = this.now + 1 + this.#delay(this.random, from, to);
      Object.assign(link.bulk, { sentAt: link.sentAt, lastArrival: link.lastArrival });
      this.after(link.lastArrival - this.now, () => {
        if (link.generation === generation) this.#processes.get(to)?.opened(from);
      }, to);
    }
  }

  /** Bytes that `from` has sent, and that the link hasn't taken. */
  unsentBytes(from: number, to: number, isBulk = false): number {
    const left = this.#laneOf(this.#link(from, to), isBulk).sentAt - this.now;
    return left > 0 ? left * this.#rate : 0;
  }
  sentBytes(from: number, to: number): number {
    return this.#link(from, to).bytes - this.unsentBytes(from, to);
  }
  send(from: number, to: number, message: M, byteCount = 0, isBulk = false): void {
    this.messages++;
    this.onEvent?.(`${from} > ${to}`, message);
    const link = this.#link(from, to);
    if (link.isCut) link.isBroken = true;
    if (link.isBroken || !this.isUp(to)) return;
    const { generation } = link;
    const lane = this.#laneOf(link, isBulk);
    if (lane === link) link.bytes += byteCount;
    lane.sentAt = Math.max(lane.sentAt, this.now) + byteCount / this.#rate;
    for (let at = this.now + PART_MS; lane === link && at < link.sentAt; at += PART_MS) {
      this.after(at - this.now, () => {
        if (link.generation === generation && !link.isCut) this.#processes.get(to)?.receivePart(from);
      }, to);
    }
    const delay = this.#delay(this.random, from, to) + (lane === link ? 0 : this.bulkDelay!());
    lane.lastArrival = Math.max(lane.lastArrival + 0.001, lane.sentAt + delay);
    const deliver = () => {
      if (link.generation !== generation) return;
      this.trace = (Math.imul(this.trace, 31) + from * 64 + to + Math.floor(this.now * 1000)) | 0;
      this.#processes.get(to)?.receive(from, message);
    };
    this.after(lane.lastArrival - this.now, () => link.held === undefined ? deliver() : link.held.push(deliver), to);
  }
  #laneOf(link: Link, isBulk: boolean): Lane {
    return isBulk && this.bulkDelay !== undefined ? link.bulk : link;
  }

  #link(from: number, to: number): Link {
    const key = from * 1000 + to;
    let link = this.#links.get(key);
    if (link === undefined) {
      const lane = { lastArrival: 0, sentAt: 0 };
      this.#links.set(key, link = { generation: 0, ...lane, bulk: lane, bytes: 0, isCut: false, isBroken: false });
    }
    return link;
  }
}
