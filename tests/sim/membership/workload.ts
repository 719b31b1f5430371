/**
 * The clients: one for each node, from the moment when its process is first ready, as behind a load balancer.
 *
 *     keys        requests    what must hold
 *     resting     GET         written before the first step; every read in every datacenter returns that value
 *     absent      GET         only another cluster has them
 *     lists       RPUSH       each acknowledged element is there once, at the end in every datacenter
 *     registers   GET, SET    linearizable; only the clients of one datacenter use each
 */
import { type Reply, textsOf } from "../../../conf/tools/torture/client.ts";
import type { RecordedOperation } from "../../../conf/tools/torture/histories.ts";
import { ElementLedger, type Finding, outcomeOf } from "../../../conf/tools/torture/ledger.ts";
import { findViolation, type Value } from "../../../conf/tools/torture/linearizability.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { type Client, type Command, describeReply, isFailure } from "../../support/concurrent_client.ts";
import type { Machine } from "./machine.ts";
import type { World } from "./world.ts";

export const RESTING_PATTERN = "resting:*";
export const restingKeys = Array.from({ length: 48 }, (_, i) => `resting:${i}`);
const absentKeys = Array.from({ length: 8 }, (_, i) => `absent:${i}`);
const fixedKeys = [...restingKeys, ...absentKeys];
const restingValue = (key: string) => key.padEnd(100, ".");
const FOREIGN_VALUE = "foreign";

/** What this cluster begins with, and what another one has. */
export const ownWrites: readonly Command[] = restingKeys.map((key) => ["SET", key, restingValue(key)]);
export const foreignWrites: readonly Command[] = fixedKeys.map((key) => ["SET", key, FOREIGN_VALUE]);

/** For each datacenter. */
const LISTS = 8;
const REGISTERS = 6;
/** A register is replaced by a new one at these limits, which keep the search for a linearization short. */
const OPERATIONS_MAX = 60;
const UNKNOWN_MAX = 3;
/** Most faults show soon after a step, so clients send more requests then. */
const BUSY_MS = 4_000;
const BUSY_PAUSE_MS_MAX = 100;
const PAUSE_MS_MAX = 1_000;
/** Time after the end of a fault in which requests may still fail. Nodes retry connections every 10 s. */
const RECOVERY_MS = 15_000;
/** Time for a write to reach the other datacenters. */
const REMOTE_LAG_MS_MAX = 30_000;

interface List {
  readonly key: string;
  readonly ledger: ElementLedger;
}
interface Register {
  readonly key: string;
  readonly operations: RecordedOperation[];
}
interface Keys {
  readonly lists: readonly List[];
  /** The last ones are in use. */
  readonly registers: Register[];
}

export class Workload {
  /** Requests that got a reply other than an error. */
  answered = 0;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #datacenters = new Map<string, Keys>();
  /** Datacenters that were lost, and with them the writes that they had not yet sent. */
  readonly #lost = new Set<string>();
  #isPaused = true;
  #busyUntil = 0;
  #inFlight = 0;
  #values = 0;

  constructor(world: World) {
    this.#world = world;
    this.#random = new SeededRandom(world.random.below(2 ** 32));
  }

  addClient(machine: Machine): void {
    this.#world.spawn(this.#runClient(machine));
  }
  resume(): void {
    this.#isPaused = false;
  }
  async pause(): Promise<void> {
    this.#isPaused = true;
    await this.#world.until(() => this.#inFlight === 0, Infinity, 50);
  }
  noteStep(): void {
    this.#busyUntil = this.#world.elapsedMs + BUSY_MS;
  }
  forget(datacenter: string): void {
    this.#lost.add(datacenter);
  }

  async #runClient(machine: Machine): Promise<void> {
    let client: Client | undefined;
    let readyProcess: Machine["process"];
    while (machine.role === "member" || machine.role === "leaving") {
      const isBusy = this.#world.elapsedMs < this.#busyUntil;
      await this.#world.sleep(this.#random.below(isBusy ? BUSY_PAUSE_MS_MAX : PAUSE_MS_MAX));
      if (readyProcess !== machine.process) {
        client?.close();
        client = undefined;
        if (!await machine.isReady()) continue;
        readyProcess = machine.process;
      }
      if (!machine.isServing) continue;
      client ??= await machine.connect();
      if (client === undefined || this.#isPaused) continue;
      const mustSucceed = () => machine.role === "member" && this.#world.calmMs > RECOVERY_MS && machine.isReady();
      const wasCalm = await mustSucceed();
      this.#inFlight++;
      const reply = await this.#request(machine, client);
      this.#inFlight--;
      if (!isFailure(reply)) {
        this.answered++;
        continue;
      }
      if (wasCalm && await mustSucceed()) this.#reportFailure(machine, reply);
      client.close();
      client = undefined;
    }
    client?.close();
  }

  #request(machine: Machine, client: Client): Promise<Reply | undefined> {
    const { lists, registers } = this.#keysOf(machine.datacenter);
    const pick = <T>(values: readonly T[]) => values[this.#random.below(values.length)]!;
    const choice = this.#random.below(4);
    if (choice === 0) return this.#readFixed(machine, client, pick(fixedKeys));
    if (choice === 1) return this.#append(machine, client, pick(lists));
    const register = pick(registers.slice(-REGISTERS));
    const { operations } = register;
    if (
      operations.length >= OPERATIONS_MAX || operations.filter(({ endMs }) => endMs === Infinity).length >= UNKNOWN_MAX
    ) {
      registers.unshift(...registers.splice(registers.indexOf(register), 1));
      registers.push({ key: `register:${machine.datacenter}:${registers.length}`, operations: [] });
    }
    return choice === 2 ? this.#read(machine, client, register) : this.#write(machine, client, register);
  }
  #keysOf(datacenter: string): Keys {
    let keys = this.#datacenters.get(datacenter);
    if (keys === undefined) {
      const names = (kind: string, length: number) => Array.from({ length }, (_, i) => `${kind}:${datacenter}:${i}`);
      keys = {
        lists: names("list", LISTS).map((key) => ({ key, ledger: new ElementLedger() })),
        registers: names("register", REGISTERS).map((key) => ({ key, operations: [] })),
      };
      this.#datacenters.set(datacenter, keys);
    }
    return keys;
  }

  async #readFixed(machine: Machine, client: Client, key: string): Promise<Reply | undefined> {
    const reply = await client.call("GET", key);
    if (!isFailure(reply)) this.#checkFixed(machine, key, reply);
    return reply;
  }
  #checkFixed(machine: Machine, key: string, reply: Reply): void {
    if (reply === (absentKeys.includes(key) ? null : restingValue(key))) return;
    const kind = reply === FOREIGN_VALUE ? "foreign-key" : "missing-key";
    this.#world.report(kind, `${machine} answered GET ${key} with ${describeReply(reply)}`);
  }
  async #append(machine: Machine, client: Client, { key, ledger }: List): Promise<Reply | undefined> {
    const element = ledger.send(`node${machine.number}`);
    const reply = await client.call("RPUSH", key, element);
    ledger.settle(element, outcomeOf(reply), this.#world.elapsedMs);
    return reply;
  }
  async #read(machine: Machine, client: Client, { key, operations }: Register): Promise<Reply | undefined> {
    const startMs = this.#world.elapsedMs;
    const reply = await client.call("GET", key);
    if (isFailure(reply)) return reply;
    const step = { reads: { [key]: reply as Value }, writes: {}, text: `GET -> ${describeReply(reply)}` };
    operations.push({ ...step, node: `${machine}`, startMs, endMs: this.#world.elapsedMs });
    return reply;
  }
  async #write(machine: Machine, client: Client, { key, operations }: Register): Promise<Reply | undefined> {
    const [startMs, value] = [this.#world.elapsedMs, `v${++this.#values}`];
    const reply = await client.call("SET", key, value);
    const outcome = outcomeOf(reply);
    if (outcome === "refused") return reply;
    const step = { reads: {}, writes: { [key]: value }, text: `SET ${value} -> ${describeReply(reply)}` };
    const endMs = outcome === "unknown" ? Infinity : this.#world.elapsedMs;
    operations.push({ ...step, node: `${machine}`, startMs, endMs });
    return reply;
  }
  #reportFailure(machine: Machine, reply: Reply | undefined): void {
    this.#world.report("ready-but-failing", `${machine} is ready, no fault is active, and: ${describeReply(reply)}`);
  }

  /** Reads all keys through each member that is ready, and checks the histories. No fault may be active. */
  async audit(): Promise<void> {
    await this.pause();
    await Promise.all(this.#world.members.map((machine) => this.#auditThrough(machine)));
    for (const { key, operations } of [...this.#datacenters.values()].flatMap(({ registers }) => registers)) {
      const proof = findViolation(operations);
      if (proof === undefined) continue;
      const lines = proof.map(({ node, text, startMs }) => `${(startMs / 1000).toFixed(3)} s ${node} ${text}`);
      return this.#world.report("stale-read", `${key}: ${lines.join("; ")}`);
    }
  }
  async #auditThrough(machine: Machine): Promise<void> {
    if (!await machine.isReady()) return;
    using client = await machine.connect();
    if (client === undefined) return this.#reportFailure(machine, undefined);
    const readAll = async (commands: readonly Command[]) => {
      const replies = await client.pipeline(commands);
      const failed = commands.findIndex((_, i) => isFailure(replies[i]));
      if (failed < 0) return replies;
      this.#reportFailure(machine, replies[failed]);
    };
    const values = await readAll(fixedKeys.map((key) => ["GET", key]));
    if (values === undefined) return;
    for (const [i, key] of fixedKeys.entries()) this.#checkFixed(machine, key, values[i]!);
    for (const register of this.#keysOf(machine.datacenter).registers) {
      const reply = await this.#read(machine, client, register);
      if (isFailure(reply)) return this.#reportFailure(machine, reply);
    }
    for (const [datacenter, { lists }] of this.#datacenters) {
      let findings: Finding[] = [];
      const isComplete = async () => {
        const replies = await readAll(lists.map(({ key }) => ["LRANGE", key, "0", "-1"]));
        findings = replies?.flatMap((reply, i) => lists[i]!.ledger.audit(lists[i]!.key, textsOf(reply))) ?? [];
        if (this.#lost.has(datacenter)) findings = findings.filter(({ kind }) => kind !== "lost");
        return !findings.some(({ kind }) => kind === "lost");
      };
      await this.#world.until(isComplete, datacenter === machine.datacenter ? 0 : REMOTE_LAG_MS_MAX, 1000);
      for (const { kind, key, text } of findings) {
        this.#world.report(kind === "lost" ? "lost-write" : "repeated-write", `${key} at ${machine} ${text}`);
      }
    }
  }
}
