/**
 * Slows down bulk loads while a minority of the replicas lags. Each client connection may then write a quota per
 * second. Its further writes wait here, and so do its requests after them. All other clients pass.
 *
 * Naming the client of each request has a cost, so other nodes do that only for a while after a `busy` message. Unnamed
 * requests count as those of one client, once their node has had time to react. They keep their order with all
 * requests of that node.
 *
 * The queues are bounded by what coordinators may have in flight.
 */
import { CommandKind, NO_CLIENT } from "../../../effects/effect.ts";
import { Deque } from "../../../lib/deque.ts";
import type { LogRequest } from "../../messages/messages.ts";
import { keepRequest } from "../../messages/batched_request.ts";

/** The quota, as a share of `LogSizes.portion`. */
const QUOTA_SHARE = 1 / 16;
/** A client's debt is capped at this many quotas, so a bulk load makes progress within as many seconds. */
const DEBT_MAX = 4;
/** The time that a node gets to begin naming its clients. */
const NAMING_MS = 500;

interface Owner {
  readonly node: { readonly sizes: { readonly portion: number } };
}
interface Writer {
  /** The bytes that it has written while throttled, less its quota since. */
  debt: number;
  ageMs: number;
  readonly waiting: Deque<LogRequest>;
}

export class BulkWriters {
  /** False if `holds` needn't be called. */
  isActive = false;
  #isThrottling = false;
  readonly #replica: Owner;
  readonly #run: (node: number, request: LogRequest) => void;
  /** By node and client. A node has either named clients, or the one that is `undefined`. */
  readonly #writers = new Map<number, Map<number | undefined, Writer>>();
  /** The writers whose requests wait, with their nodes, in the order of their turns. */
  readonly #turns = new Map<Writer, number>();

  /** `run` gets the requests that have waited. */
  constructor(replica: Owner, run: (node: number, request: LogRequest) => void) {
    this.#replica = replica;
    this.#run = run;
  }

  get #portion(): number {
    return this.#replica.node.sizes.portion;
  }
  get #quota(): number {
    return QUOTA_SHARE * this.#portion;
  }
  /** The nodes that have to be sent `busy`. */
  get nodes(): readonly number[] {
    const unnamed = this.#writers.entries().filter(([, writers]) => writers.has(undefined)).map(([node]) => node);
    return [...unnamed, ...this.#turns.values()];
  }

  /** Returns true if the request has to wait. It is borrowed. */
  holds(node: number, request: LogRequest): boolean {
    const { client } = request.command;
    // Other clients may be waiting for the locks of a cross-shard transaction.
    if (client === NO_CLIENT) return false;
    if (this.#writers.get(node)?.has(undefined) === (client !== undefined)) this.#releaseNode(node);
    const bytes = writtenBy(request);
    let writer = this.#writers.get(node)?.get(client);
    if (writer === undefined || writer.waiting.length === 0) {
      if (!this.#isThrottling || bytes === 0) return false;
      writer ??= this.#add(node, client);
      if (bytes > this.#portion) this.#charge(writer, bytes);
      if (writer.debt < this.#quota || (client === undefined && writer.ageMs < NAMING_MS)) {
        this.#charge(writer, bytes);
        return false;
      }
    }
    writer.waiting.push(keepRequest(request));
    this.#turns.set(writer, node);
    return true;
  }
  #add(node: number, client: number | undefined): Writer {
    const writer = { debt: 0, ageMs: 0, waiting: new Deque<LogRequest>() };
    this.#writers.set(node, (this.#writers.get(node) ?? new Map()).set(client, writer));
    return writer;
  }
  #charge(writer: Writer, bytes: number): void {
    writer.debt = Math.min(DEBT_MAX * this.#quota, writer.debt + bytes);
  }

  /** To be called at the end of a tick. Unless `isThrottling`, the writers take turns until a portion has run. */
  release(isThrottling: boolean): void {
    this.#isThrottling = isThrottling;
    let bytes = 0;
    for (const [writer, node] of this.#turns) {
      if (this.#isThrottling || bytes > this.#portion) break;
      bytes += this.#runNext(node, writer);
    }
    this.isActive = this.#isThrottling || this.#writers.size > 0;
  }
  /** Grants the quota for `ms`. */
  tick(ms: number): void {
    for (const [node, writers] of this.#writers) {
      for (const [client, writer] of writers) {
        writer.ageMs += ms;
        writer.debt -= this.#quota * ms / 1000;
        while (writer.waiting.length > 0 && writer.debt < this.#quota) this.#runNext(node, writer);
        if (writer.debt <= 0) writers.delete(client);
      }
      if (this.#writers.get(node)?.size === 0) this.#writers.delete(node);
    }
  }
  #releaseNode(node: number): void {
    for (const writer of this.#writers.get(node)!.values()) {
      while (writer.waiting.length > 0) this.#runNext(node, writer);
    }
    this.#writers.delete(node);
  }
  /** Returns the bytes that the request writes. */
  #runNext(node: number, writer: Writer): number {
    const request = writer.waiting.shift()!;
    const bytes = writtenBy(request);
    this.#charge(writer, bytes);
    this.#turns.delete(writer);
    if (writer.waiting.length > 0) this.#turns.set(writer, node);
    this.#run(node, request);
    return bytes;
  }

  /** Removes and returns all requests, or only those of the coordinator `from`. */
  takeAll(from?: number): readonly (readonly [node: number, request: LogRequest])[] {
    const taken: [number, LogRequest][] = [];
    for (const [writer, node] of this.#turns) {
      if (from !== undefined && node !== from) continue;
      while (writer.waiting.length > 0) taken.push([node, writer.waiting.shift()!]);
      this.#turns.delete(writer);
    }
    return taken;
  }
}

function writtenBy({ command: { kind, start, end } }: LogRequest): number {
  return kind === CommandKind.Write ? end - start : 0;
}
