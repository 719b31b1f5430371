/**
 * A light load at every node: counters, values of several packets, and messages. Some runs add a bulk load, or writers
 * that keep one shard busy.
 */
import type { Reply } from "../../../conf/tools/torture/client.ts";
import { type Client, type Command, describeReply, isFailure } from "../../support/concurrent_client.ts";
import type { Machine } from "../operator/machine.ts";
import type { Sample } from "./checks.ts";
import type { Load } from "./plan.ts";
import type { LivenessWorld } from "./world.ts";
import { ALL_FORMS, Audience, ENABLE_EVENTS } from "../../support/audience.ts";

const COUNTER_PERIOD_MS = 250;
const PAGE_PERIOD_MS = 1_500;
const MESSAGE_PERIOD_MS = 700;
const DELIVERY_MS = 500;
const PAGE = "p".repeat(3_000);

/** This heap gives the log and the window of flow control 1/64 of their usual size, so the load stands for 5 MB/s. */
export const BULK_HEAP_BYTES = 8 * 2 ** 20;
export const BULK_BYTES_PER_SECOND = 80_000;
const BULK_VALUE = "b".repeat(8_000);
export const BULK_KEYS = 40;

/** Bytes are cheaper to simulate than requests, so the writers have large values, and reading them takes CPU time. */
const LOAD_VALUE = "v".repeat(8_000);
const LOAD_MS_PER_VALUE = 8;
const LOAD_WRITERS = 12;
/** 400 KB/s, which the primary sends to each follower. That takes 40 % of each replica's time. */
const BUSY_WRITES_PER_SECOND = 50;
export const LOAD_KEYS = LOAD_WRITERS;

/** Only one client increments it. */
interface Counter {
  readonly key: string;
  readonly machine: Machine;
  /** The last value that was returned, and the number of increments that were sent. */
  min: number;
  max: number;
}

export class Workload {
  readonly samples: Sample[] = [];
  readonly #world: LivenessWorld;
  readonly #counters: Counter[] = [];
  readonly #clients: Promise<void>[] = [];
  readonly #audience: Audience;
  #isStopping = false;

  constructor(world: LivenessWorld) {
    this.#world = world;
    const { hasRemote, store } = world.layout;
    // Other datacenters keep only the order of each source. The simulated server runs no scripts.
    const forms = hasRemote ? ["plain"] as const : store === "file" ? ALL_FORMS : ["plain", "transaction"] as const;
    this.#audience = new Audience(world.random, forms, 1);
  }

  /** Both lists have a key of each shard. */
  start(machine: Machine, counterKeys: readonly string[], pageKeys: readonly string[]): void {
    const world = this.#world;
    const counters = counterKeys.map((key) => ({ key, machine, min: 0, max: 0 }));
    this.#counters.push(...counters);
    this.#startClient(machine, COUNTER_PERIOD_MS, false, async (call, turn) => {
      const counter = counters[turn % counters.length]!;
      const increment = world.random.below(2);
      counter.max += increment;
      this.#check(counter, await call([increment ? "INCR" : "GET", counter.key]), increment);
    });
    this.#startClient(machine, PAGE_PERIOD_MS, false, (call, turn) => {
      const key = pageKeys[turn % pageKeys.length]!;
      return call(turn % 3 === 2 ? ["GET", key] : ["SET", key, PAGE]);
    });
  }
  async startMessages(machine: Machine): Promise<void> {
    const [audience, { host }] = [this.#audience, machine];
    const publisher = (await machine.connect())!;
    if (audience.forms.includes("event")) await publisher.call(...ENABLE_EVENTS);
    void audience.subscribe(host, (await machine.connect())!);
    const publish = () => audience.publish(host, publisher, 1);
    this.#startClient(machine, MESSAGE_PERIOD_MS, false, () => this.#measure(machine, "a message", publish, false));
  }
  startBulk(machine: Machine, keys: readonly string[]): void {
    const periodMs = 1000 * BULK_VALUE.length / BULK_BYTES_PER_SECOND;
    this.#startClient(
      machine,
      periodMs,
      true,
      (call, turn) => call(["SET", keys[turn % keys.length]!, turn + BULK_VALUE]),
    );
  }
  /** Adds writers at the `replicas` of the shard that has the `keys`. */
  startLoad(load: Exclude<Load, "light">, replicas: readonly Machine[], keys: readonly string[]): void {
    const msPerByte = LOAD_MS_PER_VALUE / LOAD_VALUE.length;
    for (const { process, volume: { store: { redis } } } of this.#world.machines) {
      process!.cpuMsPerByte = load === "saturated-servers" ? msPerByte / 8 : msPerByte;
      if (redis !== undefined) redis.cpuMsPerByte = load === "saturated-servers" ? 2 * msPerByte : msPerByte / 4;
    }
    const periodMs = load === "busy" ? 1000 * LOAD_WRITERS / BUSY_WRITES_PER_SECOND : 0;
    for (const [i, key] of keys.entries()) {
      this.#startClient(replicas[i % replicas.length]!, periodMs, false, (call) => call(["SET", key, LOAD_VALUE]));
    }
  }
  /** Waits for the last replies, and reads each counter at a healthy node of its datacenter. */
  async finish(healthy: readonly Machine[]): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#clients);
    await Promise.all(this.#counters.map(async (counter) => {
      const reader = healthy.find(({ flags }) => flags.datacenter === counter.machine.flags.datacenter)!;
      using client = await reader.connect();
      this.#check(counter, await this.#call(reader, client, ["GET", counter.key], false), 0);
    }));
    await this.#checkMessages(healthy);
  }
  async #checkMessages(healthy: readonly Machine[]): Promise<void> {
    const audience = this.#audience;
    await this.#world.sleep(DELIVERY_MS);
    const served = audience.subscribers.filter(({ name }) => healthy.some(({ host }) => host === name));
    const lost = served.find(({ isConnected }) => !isConnected);
    using reader = await healthy[0]!.connect();
    const problem = await audience.findViolation(reader!) ?? audience.findMissing(served) ??
      (lost && `${lost.name} has disconnected its subscriber`);
    if (problem !== undefined) this.#world.report("messages", problem);
  }

  #startClient(
    machine: Machine,
    periodMs: number,
    isBulk: boolean,
    step: (call: (command: Command) => Promise<Reply | undefined>, turn: number) => Promise<unknown>,
  ): void {
    const world = this.#world;
    let client: Client | undefined;
    const call = async (command: Command) => {
      client ??= await machine.connect();
      const reply = await this.#call(machine, client, command, isBulk);
      if (reply === undefined) client = undefined;
      return reply;
    };
    const run = async () => {
      for (let turn = 0; !this.#isStopping && !machine.process!.isStopped; turn++) {
        await Promise.all([step(call, turn), world.sleep(1 + periodMs * (0.5 + world.random.next()))]);
      }
    };
    this.#clients.push(run());
  }
  #call(machine: Machine, client: Client | undefined, command: Command, isBulk: boolean) {
    return this.#measure(machine, `${command[0]} ${command[1]}`, () => client?.call(...command), isBulk);
  }
  async #measure(machine: Machine, name: string, send: () => Promise<Reply | undefined> | undefined, isBulk: boolean) {
    const world = this.#world;
    const sentAt = world.clock.now();
    const reply = await send();
    const [ms, error] = [world.clock.now() - sentAt, isFailure(reply) ? describeReply(reply) : undefined];
    const request = `${name} at ${machine}`;
    this.samples.push({ host: machine.host, request, isBulk, sentAt, ms, error });
    if (error !== undefined || ms > 150) world.trace(`${request}: ${error ?? "done"} after ${Math.round(ms)} ms`);
    return reply;
  }
  #check(counter: Counter, reply: Reply | undefined, increment: number): void {
    if (isFailure(reply)) return;
    const [value, min, { key, max }] = [Number(reply), counter.min + increment, counter];
    if (!(value >= min && value <= max)) {
      this.#world.report("wrong-count", `${key} is ${value}, expected ${min} to ${max}`);
    }
    counter.min = value;
  }
}
