/** The clients of lost_shard.ts. *Bystanders* use only a healthy shard, and are measured. The others may fail. */
import { type Reply, textsOf } from "../../../conf/tools/torture/client.ts";
import { type Client, type Command, describeReply, isFailure } from "../../support/concurrent_client.ts";
import type { Machine } from "../operator/machine.ts";
import type { World } from "../operator/world.ts";

const PERIOD_MS = 400;
const DELIVERY_MS_MAX = 3_000;
const LAST_PAIRS = 4;

const PUBLISH = "redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'news', ARGV[1])";
const LOOP = "for i = 1, 2 do redis.call('INCR', KEYS[1]) end";
const UNDECLARED = "redis.call('INCR', KEYS[1]) redis.call('SET', ARGV[1], 1)";
const SET_BOTH = "redis.call('SET', KEYS[1], ARGV[2]) redis.call('SET', ARGV[1], ARGV[2])";

/** Each call returns another key of one shard. */
export type Keys = () => string;
/** A request or a message. */
export interface Sample {
  readonly name: string;
  readonly sentAt: number;
  readonly ms: number;
  readonly error?: string | undefined;
}
interface Message {
  readonly name: string;
  readonly isMeasured: boolean;
  readonly sentAt: number;
  readonly publisher: Client;
  isAcknowledged: boolean;
}
interface Subscriber {
  readonly machine: Machine;
  /** When each message arrived, by its index. */
  readonly arrivals: Map<number, number>;
  problem?: string;
}
/** Builds a pipeline from a text that no other has. */
type Form = (text: string) => Command[];

export class Clients {
  /** How many keys of each shard they need. */
  static readonly KEY_COUNT = 20;
  readonly requests: Sample[] = [];
  /** Keys of both shards that are only written together. */
  readonly pairs: (readonly [healthy: string, lost: string])[] = [];
  readonly #world: World<string>;
  readonly #machines: readonly Machine[];
  readonly #healthy: Keys;
  readonly #lost: Keys;
  readonly #hasScripts: boolean;
  readonly #messages: Message[] = [];
  readonly #subscribers: Subscriber[] = [];
  /** They have sent nothing yet. */
  readonly #spare: Client[] = [];
  readonly #loops = { steady: new Loops(), contending: new Loops() };

  constructor(world: World<string>, machines: readonly Machine[], healthy: Keys, lost: Keys) {
    this.#world = world;
    this.#machines = machines;
    this.#healthy = healthy;
    this.#lost = lost;
    // The simulated server runs no scripts.
    this.#hasScripts = world.layout.store === "file";
    for (let i = 0; i <= LAST_PAIRS; i++) this.pairs.push([healthy(), lost()]);
  }

  async start(): Promise<void> {
    for (const machine of this.#machines) await this.#subscribe(machine);
    for (let i = 0; i < LAST_PAIRS + 2; i++) this.#spare.push(await this.#connect());
    const [key, other, watched, list] = [this.#healthy(), this.#healthy(), this.#healthy(), this.#healthy()];
    const bystanders: Record<string, Form> = {
      "INCR": () => [["INCR", key]],
      "a read of a key that failing requests name": () => [["GET", this.pairs[0]![0]]],
      "WATCH": (text) => [["WATCH", watched], ["MULTI"], ["SET", watched, text], ["EXEC"]],
      "BLPOP": (text) => [["RPUSH", list, text], ["BLPOP", list, "0"]],
      ...this.#hasScripts && {
        "a script with a loop": () => [["EVAL", LOOP, "1", key]],
        "a script with an undeclared key": () => [["EVAL", UNDECLARED, "1", key, other]],
      },
    };
    for (const [name, form] of Object.entries(bystanders)) {
      await this.#repeat("steady", (client) => this.#measure(name, client, form(`${this.requests.length}`)));
    }
    for (const [keys, isMeasured] of [[this.#healthy, true], [this.#lost, false]] as const) {
      const forms = this.#messageForms(keys());
      await this.#repeat("steady", async (client) => {
        for (const [name, form] of forms) await this.#publish(name, isMeasured, client, form);
      });
    }
  }
  /** Sends requests that the fault can leave undecided, with their keys locked and their messages unsent. */
  sendLastRequests(): void {
    const { steady } = this.#loops;
    for (const [i, [healthy, lost]] of this.pairs.slice(1).entries()) {
      const send = (client: Client) => client.call("MSET", healthy, "last", lost, "last");
      steady.add(this.#world.sleep(i / 2).then(() => send(this.#spare.pop()!)));
    }
    for (const delayMs of [0, 4]) {
      const [name, form] = this.#messageForms(this.#lost()).at(-1)!;
      steady.add(this.#world.sleep(delayMs).then(() => this.#publish(name, false, this.#spare.pop()!, form)));
    }
  }
  /** Starts cross-shard requests that want a bystander's key, or all keys. */
  startContending(): void {
    const [healthy, lost] = this.pairs[0]!;
    const forms: Form[] = [
      (text) => [["MSET", healthy, text, lost, text]],
      (text) => [["MULTI"], ["SET", healthy, text], ["SET", lost, text], ["EXEC"]],
      (text) => [["WATCH", healthy], ["MULTI"], ["SET", lost, text], ["SET", healthy, text], ["EXEC"]],
      (text) => [["MSETNX", healthy, text, lost, text]],
      () => [["MGET", healthy, lost]],
      () => [["DEL", healthy, lost]],
      () => [["BLPOP", healthy, lost, "0.1"]],
      () => [["SELECT", "1"], ["FLUSHDB"]],
    ];
    if (this.#hasScripts) forms.push((text) => [["EVAL", SET_BOTH, "1", healthy, lost, text]]);
    for (const [i, form] of forms.entries()) {
      this.#world.spawn(this.#repeat("contending", (client) => this.#send(client, form(`${i}`))));
    }
  }
  stopContending(): Promise<void> {
    return this.#loops.contending.stop();
  }
  stop(): Promise<void> {
    return this.#loops.steady.stop();
  }

  /** The time until the last subscriber had each message of a bystander. */
  get deliveries(): Sample[] {
    return this.#messages.flatMap(({ name, isMeasured, sentAt }, index) => {
      const lastAt = Math.max(...this.#subscribers.map(({ arrivals }) => arrivals.get(index) ?? Infinity));
      return isMeasured ? [{ name, sentAt, ms: lastAt - sentAt }] : [];
    });
  }
  async findHalfDone(reader: Client): Promise<string | undefined> {
    for (const pair of this.pairs) {
      const [a, b] = (await reader.pipeline(pair.map((key) => ["GET", key]))).map(describeReply);
      if (a !== b) return `${pair.join(" and ")} are ${a} and ${b}`;
    }
  }
  async findGap(): Promise<string | undefined> {
    const findMissing = ({ arrivals }: Subscriber) =>
      this.#messages.find(({ isAcknowledged }, index) => isAcknowledged && !arrivals.has(index));
    await this.#world.until(() => !this.#subscribers.some(findMissing), DELIVERY_MS_MAX);
    for (const subscriber of this.#subscribers) {
      const missing = findMissing(subscriber);
      const problem = subscriber.problem ?? (missing && `lacks ${missing.name}`) ?? this.#findOvertaking(subscriber);
      if (problem !== undefined) return `the subscriber at ${subscriber.machine} ${problem}`;
    }
  }
  #findOvertaking({ arrivals }: Subscriber): string | undefined {
    const last = new Map<Client, number>();
    for (const index of arrivals.keys()) {
      const { publisher, isAcknowledged, name } = this.#messages[index]!;
      if (isAcknowledged && index < (last.get(publisher) ?? 0)) return `got ${name} after a later message`;
      last.set(publisher, Math.max(index, last.get(publisher) ?? 0));
    }
  }

  #messageForms(key: string): [name: string, form: Form][] {
    const forms: Record<string, Form> = {
      "PUBLISH": (text) => [["PUBLISH", "news", text]],
      "a transaction's message": (text) => [["MULTI"], ["INCR", key], ["PUBLISH", "news", text], ["EXEC"]],
      ...this.#hasScripts && { "a script's message": (text) => [["EVAL", PUBLISH, "1", key, text]] },
    };
    return Object.entries(forms);
  }
  async #subscribe(machine: Machine): Promise<void> {
    const client = (await machine.connect())!;
    await client.call("SUBSCRIBE", "news");
    const subscriber: Subscriber = { machine, arrivals: new Map() };
    this.#subscribers.push(subscriber);
    const listen = async () => {
      for (let push; ([push] = await client.receive(1, Infinity)).length > 0;) {
        const index = Number(textsOf(push!)[2]);
        if (subscriber.arrivals.has(index)) subscriber.problem ??= `got ${this.#messages[index]!.name} twice`;
        subscriber.arrivals.set(index, this.#world.clock.now());
      }
      subscriber.problem ??= "was disconnected";
    };
    this.#world.spawn(listen());
  }
  async #publish(name: string, isMeasured: boolean, publisher: Client, form: Form): Promise<void> {
    const message = { name, isMeasured, sentAt: this.#world.clock.now(), publisher, isAcknowledged: false };
    const commands = form(`${this.#messages.push(message) - 1}`);
    const error = await (isMeasured ? this.#measure(name, publisher, commands) : this.#send(publisher, commands));
    message.isAcknowledged = error === undefined;
  }

  async #connect(): Promise<Client> {
    return (await this.#world.pick(this.#machines).connect())!;
  }
  /** Resolves once the client is connected. */
  async #repeat(kind: "steady" | "contending", step: (client: Client) => Promise<unknown>): Promise<void> {
    const [world, loops, client] = [this.#world, this.#loops[kind], await this.#connect()];
    const run = async () => {
      while (!loops.isStopping) {
        await Promise.all([step(client), world.sleep(PERIOD_MS / 2 + world.random.below(PERIOD_MS))]);
      }
    };
    loops.add(run());
  }
  async #measure(name: string, client: Client, commands: readonly Command[]): Promise<string | undefined> {
    const sentAt = this.#world.clock.now();
    const error = await this.#send(client, commands);
    this.requests.push({ name, sentAt, ms: this.#world.clock.now() - sentAt, error });
    return error;
  }
  /** Returns the first error. */
  async #send(client: Client, commands: readonly Command[]): Promise<string | undefined> {
    const replies: (Reply | undefined)[] = await client.pipeline(commands);
    const failures = commands.flatMap((_, i) => [replies[i]].flat()).filter(isFailure);
    if (failures.length === 0) return undefined;
    this.#world.trace(`${commands.map(([name]) => name).join(" ")}: ${describeReply(failures[0])}`);
    return describeReply(failures[0]);
  }
}

class Loops {
  isStopping = false;
  readonly #running: Promise<unknown>[] = [];

  add(loop: Promise<unknown>): void {
    this.#running.push(loop);
  }
  async stop(): Promise<void> {
    this.isStopping = true;
    await Promise.all(this.#running);
  }
}
