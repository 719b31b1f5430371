/**
 * Publishers and subscribers in several regions, while links lag or are cut and nodes crash. Each message names a key
 * that was written before it, which every subscriber reads at once.
 */
import type { Reply } from "../../../conf/tools/torture/client.ts";
import { MERGED } from "../../../core/contracts/homes.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { type Client, type Command, isFailure } from "../../support/concurrent_client.ts";
import type { Violation } from "../../support/sim_world.ts";
import { call, Regions } from "../homes/regions.ts";
import type { Machine } from "../operator/machine.ts";
import { captureConsole } from "../operator/simulate.ts";

export const invariants = {
  "overtaken": "a subscriber finds the write that a message follows",
  "out-of-order": "a publisher's messages arrive once, and the acknowledged ones in their order",
  "missing": "a connected subscriber gets every acknowledged message",
  "disconnected": "no subscriber is disconnected unless a node has crashed",
} as const;
type Kind = keyof typeof invariants;

const RUN_MS = 5_000;
const DELIVERY_MS = 90_000;
const EVENTS = "__keyspace@0__:";
const PUBLISH = "redis.call('PUBLISH', 'news', ARGV[1])";

/** The steps that write a key and then publish its name. Each is a pipeline, and waits for the one before it. */
const forms = {
  "in turn": (key) => [[["SET", key, "1"]], [["PUBLISH", "news", key]]],
  "a pipeline": (key) => [[["SET", key, "1"], ["PUBLISH", "news", key]]],
  // The first step goes through another node.
  "two nodes": (key) => [[["SET", key, "1"]], [["PUBLISH", "news", key]]],
  "a script": (key) => [[["EVAL", `redis.call('SET', KEYS[1], 1) ${PUBLISH}`, "1", key, key]]],
  "a later script": (key, other) => [[["SET", key, "1"], ["EVAL", PUBLISH, "1", other, key]]],
  "a transaction": (key) => [[["MULTI"], ["SET", key, "1"], ["PUBLISH", "news", key], ["EXEC"]]],
  "a later transaction": (key, other) => [
    [["SET", key, "1"], ["MULTI"], ["INCR", other], ["PUBLISH", "news", key], ["EXEC"]],
  ],
  // With shards, the message is in the entry of only one of the keys.
  "a transaction of two keys": (key) => [
    [["MULTI"], ["SET", `${key}:other`, "1"], ["SET", key, "1"], ["PUBLISH", "news", key], ["EXEC"]],
  ],
  "an event": (key) => [[["APPEND", key, "1"]]],
} satisfies Record<string, (key: string, other: string) => Command[][]>;
type Form = keyof typeof forms;

export interface Plan {
  /** Four nodes or more have several shards. */
  readonly nodes: Readonly<Record<string, number>>;
  /** If false, all keys have a home. */
  readonly merges: boolean;
  readonly faults: readonly ("lag" | "cut" | "crash")[];
}

export function generate(seed: number): Plan {
  const layouts: Plan["nodes"][] = [{ eu: 3, us: 3 }, { eu: 4, us: 1, ap: 1 }, { eu: 1, us: 4 }, {
    eu: 3,
    us: 1,
    ap: 1,
  }];
  const faults = ["lag", "cut", "crash"] as const;
  const merges = new SeededRandom(seed).below(4) > 0;
  return { nodes: layouts[(seed - 1) % layouts.length]!, merges, faults: faults.slice(0, 1 + (seed - 1) % 3) };
}

interface Message {
  readonly form: Form;
  readonly publisher: object;
  /** Undefined if it has no order among the messages of its publisher. */
  readonly number: number | undefined;
  isAcknowledged: boolean;
}

class MessagesWorld extends Regions<Kind> {
  readonly #messages = new Map<string, Message>();
  /** What each connected subscriber has received. */
  readonly #received = new Map<Machine, Set<string>>();
  /** The messages that have arrived after a later one. A request that has failed may still run. */
  readonly #late = new Map<Message, string>();
  readonly #reads: Promise<void>[] = [];
  /** What each link between two regions adds to its delay. */
  readonly #lags = new Map<string, number>();
  #endsAt = Infinity;

  constructor(readonly plan: Plan, seed: number, print?: (line: string) => void) {
    super({}, seed, print);
    this.network.packets.rules.push(({ from, to }) => this.#lags.get(`${from} ${to}`) ?? 0);
  }

  get #regions(): string[] {
    return Object.keys(this.plan.nodes);
  }
  get #isOver(): boolean {
    return this.clock.now() > this.#endsAt;
  }
  async main(): Promise<void> {
    for (const [region, count] of Object.entries(this.plan.nodes)) {
      for (let i = 0; i < count; i++) await this.add(region);
    }
    await this.settle();
    const first = this.machines[0]!;
    await this.mustHome(first, "all", this.plan.merges ? MERGED : "eu");
    for (const region of this.#regions) await this.mustHome(first, `prefix ${region}:`, region);
    await call(first, "CONFIG SET notify-keyspace-events K$");
    await Promise.all(this.machines.map((machine) => this.#subscribe(machine)));
    await this.sleep(1000);
    this.#endsAt = this.clock.now() + RUN_MS;
    await Promise.all([this.#injectFaults(), ...this.machines.map((machine) => this.#publish(machine))]);
    if (!await this.until(() => this.#findMissing() === undefined, DELIVERY_MS)) {
      this.report("missing", this.#findMissing()!);
    }
    await Promise.all(this.#reads);
    for (const [{ isAcknowledged }, text] of this.#late) if (isAcknowledged) this.report("out-of-order", text);
    if (this.#reads.length < 100) throw new Error(`only ${this.#reads.length} messages have arrived`);
  }

  async #injectFaults(): Promise<void> {
    while (!this.#isOver) {
      const [fault, target] = [this.pick(this.plan.faults), this.pick(this.machines)];
      const region = target.flags.datacenter!;
      this.trace(`FAULT ${fault} of ${target} in ${region}`);
      for (const from of this.machines) {
        for (const to of this.machines.filter(({ flags }) => flags.datacenter !== from.flags.datacenter)) {
          this.#lags.set(`${from.host} ${to.host}`, this.chance(0.3) ? this.random.below(150) : 0);
        }
      }
      const crashes = fault === "crash" && this.in(region).length >= 3;
      if (fault === "cut") this.cut(region);
      else if (crashes) target.kill();
      await this.sleep(200 + this.random.below(this.chance(0.2) ? 4000 : 800));
      this.cut();
      if (crashes) await this.start(target);
      await this.sleep(this.random.below(1000));
    }
    this.#lags.clear();
  }

  async #publish(machine: Machine): Promise<void> {
    const region = machine.flags.datacenter!;
    while (!this.#isOver) {
      await this.sleep(100);
      using client = await machine.connect();
      using neighbor = await this.pick(this.in(region)).connect();
      for (let isFailed = client === undefined || neighbor === undefined; !isFailed && !this.#isOver;) {
        const first = this.pick(Object.keys(forms) as Form[]);
        // Forms of one step can share a pipeline.
        const others = forms[first]("", "").length > 1 ? [] : Array.from(
          { length: this.random.below(3) },
          () =>
            this.pick(["a pipeline", "a script", "a later script", "a transaction", "a later transaction"] as const),
        );
        const sent = [first, ...others].map((form) => this.#begin(form, client!, region));
        const steps = sent.length > 1 ? [sent.flatMap(({ steps }) => steps[0]!)] : sent[0]!.steps;
        for (const [i, step] of steps.entries()) {
          const replies = await (first === "two nodes" && i === 0 ? neighbor : client)!.pipeline(step);
          isFailed = replies.length < step.length || replies.flat().some(isFailure);
          if (isFailed) break;
        }
        for (const { message } of sent) message.isAcknowledged = !isFailed;
        if (this.chance(0.5)) await this.sleep(this.random.below(40));
      }
    }
  }
  #begin(form: Form, publisher: Client, region: string): { message: Message; steps: Command[][] } {
    const prefixOf = () => this.pick(["any", "any", ...this.#regions]);
    const [prefix, { size }] = [prefixOf(), this.#messages];
    const key = `${prefix}:${form === "an event" ? "event" : "key"}${size}`;
    const isLocal = prefix === region || (prefix === "any" && (this.plan.merges || region === "eu"));
    const message = {
      form,
      publisher,
      number: form !== "an event" || isLocal ? size : undefined,
      isAcknowledged: false,
    };
    this.#messages.set(key, message);
    return { message, steps: forms[form](key, `${prefixOf()}:other${this.random.below(8)}`) };
  }

  async #subscribe(machine: Machine): Promise<void> {
    const client = (await machine.connect())!;
    await client.pipeline([["PSUBSCRIBE", "news"], ["PSUBSCRIBE", `${EVENTS}*:event*`]]);
    this.#received.set(machine, new Set());
    this.spawn(this.#listen(machine, client));
  }
  async #listen(machine: Machine, client: Client): Promise<void> {
    const received = this.#received.get(machine)!;
    const last = new Map<object, string>();
    for (let push; ([push] = await client.receive(1, Infinity)).length > 0;) {
      const [, , channel, text] = push as string[];
      const key = channel === "news" ? text! : channel!.slice(EVENTS.length);
      const message = this.#messages.get(key)!;
      const describe = (key: string) => `${key} (${this.#messages.get(key)!.form})`;
      if (received.has(key)) this.report("out-of-order", `${machine} got ${describe(key)} twice`);
      received.add(key);
      this.#reads.push(this.#read(machine, key, message));
      if (message.number === undefined) continue;
      const before = last.get(message.publisher);
      last.set(message.publisher, key);
      if (before !== undefined && this.#messages.get(before)!.number! > message.number) {
        this.#late.set(message, `${machine} got ${describe(before)} before ${describe(key)}`);
      }
    }
    this.#received.delete(machine);
    if (!this.plan.faults.includes("crash") && this.#endsAt < Infinity) this.report("disconnected", `at ${machine}`);
  }
  /** A quorum read goes through any node of the region. One at `dc_one` needs the subscriber's, and no failure. */
  async #read(machine: Machine, key: string, message: Message): Promise<void> {
    const needsQuorum = message.form === "two nodes" || message.form === "a transaction of two keys";
    const isLocal = this.plan.faults.length === 1 && !needsQuorum && this.chance(0.5);
    using client = await (isLocal ? machine : this.pick(this.in(machine.flags.datacenter!))).connect();
    const level: Command[] = isLocal ? [["DYNO_CONFIG:CONN_CONSISTENCY", "dc_one"]] : [];
    const reply: Reply | undefined = (await client?.pipeline([...level, ["GET", key]]))?.[level.length];
    if (reply !== null) return;
    if (await this.until(() => message.isAcknowledged, 10_000)) {
      const where = `${machine} in ${machine.flags.datacenter}`;
      this.report("overtaken", `${where} lacks ${key} (${message.form}) at ${isLocal ? "dc_one" : "dc_quorum"}`);
    }
  }
  /** A crash can lose the plain messages that are on their way to a region that is cut off. */
  #findMissing(): string | undefined {
    const mayBeLost = (form: Form) => this.plan.faults.includes("crash") && !/script|transaction|event/.test(form);
    for (const [machine, received] of this.#received) {
      for (const [key, { form, isAcknowledged }] of this.#messages) {
        if (isAcknowledged && !received.has(key) && !mayBeLost(form)) return `${machine} lacks ${key} (${form})`;
      }
    }
  }
}

export async function simulate(plan: Plan, seed: number, print?: (line: string) => void): Promise<Violation<Kind>[]> {
  const world = new MessagesWorld(plan, seed, print);
  using _output = captureConsole(print ?? (() => {}));
  let violations: Violation<Kind>[] = [];
  // The end of the run closes all connections.
  await world.run(world.main().then(() => violations = [...world.violations]), 3_600_000, () => world.has("crash"));
  return world.has("crash") ? world.violations : violations;
}
