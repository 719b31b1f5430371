/**
 * What the clients do: commands that applications use, to keys that both datacenters change at the same time, and to
 * some that the documentation allows in one datacenter only. Each datacenter promises what
 * docs/concepts/datacenters.md says. histories.ts has additional keys, which are checked for linearizability.
 *
 *     key            command          clients of                 checked
 *     visits:N       INCR             both datacenters           the sum
 *     tags:N         SADD             both datacenters           all elements
 *     feed:N         RPUSH            both datacenters           all elements, once
 *     events:N       XADD             both datacenters           all messages, once
 *     profile:N      HSET             both, a field for each     the last value of each field
 *     cart:N         HSET, HDEL       both, the same fields      the later write to each field
 *     board:N        ZADD, ZREM       both, the same members     the later write to each member
 *     session:C:N    SET, GET         one client                 the last value, and every value read
 *     tickets:DC     INCR             one datacenter             no number is given twice
 *     jobs:DC        RPUSH, LPOP      one datacenter             no job is lost or given twice
 *
 * With homes, the clients of all datacenters share the last two.
 */
import type { Random } from "../../../core/system/random.ts";
import {
  CounterLedger,
  ElementLedger,
  type Finding,
  Findings,
  type Outcome,
  QueueLedger,
  RegisterLedger,
  TicketLedger,
} from "./ledger.ts";
import { type Reply, textsOf } from "./client.ts";
import { SharedPartsLedger } from "./shared_parts.ts";

export interface Operation {
  readonly command: readonly string[];
  readonly isWrite: boolean;
  /** To be called once. `reply` is undefined unless the outcome is `acknowledged`; `now`: ms since the start. */
  settle(outcome: Outcome, reply: Reply | undefined, now: number): void;
}

/** Chooses the commands of one client. */
export interface Operations {
  next(): Operation;
}

/** A key at the end of the run. */
export interface WrittenKey {
  readonly key: string;
  /** Reads the whole value. */
  readonly command: readonly string[];
  /** Returns what is wrong with the value on one replica. */
  audit(value: Reply): readonly Finding[];
}

/** Keys of a kind that are written at the same time. */
const KEYS = 8;
/** A set, list or stream with this many elements is replaced by a new key, so that values stay small. */
const ELEMENTS_MAX = 300;
const SESSIONS = 4;
/** A key whose parts are shared is replaced after this time, so that later writes don't hide what a fault has done. */
const SHARED_MS = 4000;
const SHARED_PARTS = 16;

type CollectionKind = "tags" | "feed" | "events";
const collections: Readonly<Record<CollectionKind, (key: string, element: string) => readonly string[]>> = {
  tags: (key, element) => ["SADD", key, element],
  feed: (key, element) => ["RPUSH", key, element],
  events: (key, element) => ["XADD", key, "*", "message", element],
};
const readers: Readonly<Record<CollectionKind, (key: string) => readonly string[]>> = {
  tags: (key) => ["SMEMBERS", key],
  feed: (key) => ["LRANGE", key, "0", "-1"],
  events: (key) => ["XRANGE", key, "-", "+"],
};

/** The keys of all clients. */
export class Workload {
  /** The keys in the order of their first use, each with the record of what clients have done with it. */
  readonly #keys = new Map<string, WrittenKey & { readonly ledger: unknown }>();
  /** The key of each kind of collection and slot that is written now. */
  readonly #current = new Map<string, [key: string, ledger: ElementLedger]>();
  #collectionCount = 0;

  /** With `sharesParts`, all clients also write to the same fields and members. */
  constructor(readonly sharesParts = false) {}

  /** A client of a datacenter; `name` is unique, such as `dc1.3`. */
  createClient(datacenter: string, name: string, random: Random): ClientWorkload {
    return new ClientWorkload(this, datacenter, name, random);
  }

  counter(key: string): CounterLedger {
    const audit = (ledger: CounterLedger, value: Reply) => ledger.audit(key, Number(value ?? 0));
    return this.#ledgerOf(["GET", key], () => new CounterLedger(), audit);
  }
  tickets(key: string): TicketLedger {
    const audit = (ledger: TicketLedger, value: Reply) => ledger.audit(Number(value ?? 0));
    return this.#ledgerOf(["GET", key], () => new TicketLedger(key), audit);
  }
  queue(key: string): QueueLedger {
    const audit = (ledger: QueueLedger, value: Reply) => ledger.audit(textsOf(value));
    return this.#ledgerOf(["LRANGE", key, "0", "-1"], () => new QueueLedger(key), audit);
  }
  field(key: string, field: string): RegisterLedger {
    const audit = (fields: Map<string, RegisterLedger>, value: Reply) => auditHash(key, fields, textsOf(value));
    const fields = this.#ledgerOf(["HGETALL", key], () => new Map(), audit);
    if (!fields.has(field)) fields.set(field, new RegisterLedger());
    return fields.get(field)!;
  }
  shared(command: readonly string[]): SharedPartsLedger {
    const audit = (ledger: SharedPartsLedger, value: Reply) => ledger.audit(command[1]!, textsOf(value));
    return this.#ledgerOf(command, () => new SharedPartsLedger(), audit);
  }
  session(key: string): { readonly ledger: RegisterLedger; readonly findings: Findings } {
    return this.#ledgerOf(
      ["GET", key],
      () => ({ ledger: new RegisterLedger(), findings: new Findings(key) }),
      ({ ledger, findings }, value) => [...findings.list, ...ledger.audit(key, value?.toString())],
    );
  }
  /** The collection to write to; a new one if the last one is full. */
  collection(kind: CollectionKind, slot: number): [key: string, ledger: ElementLedger] {
    const current = this.#current.get(`${kind}:${slot}`);
    if (current !== undefined && current[1].size < ELEMENTS_MAX) return current;
    const key = `${kind}:${++this.#collectionCount}`;
    const elementsOf = kind === "events" ? messagesOf : textsOf;
    const audit = (ledger: ElementLedger, value: Reply) => ledger.audit(key, elementsOf(value));
    const ledger = this.#ledgerOf(readers[kind](key), () => new ElementLedger(), audit);
    this.#current.set(`${kind}:${slot}`, [key, ledger]);
    return [key, ledger];
  }
  /** Returns the ledger of the key that `command` reads, and creates it at the key's first use. */
  #ledgerOf<T>(command: readonly string[], create: () => T, audit: (ledger: T, value: Reply) => readonly Finding[]): T {
    const key = command[1]!;
    if (!this.#keys.has(key)) {
      const ledger = create();
      this.#keys.set(key, { key, command, ledger, audit: (value) => audit(ledger, value) });
    }
    return this.#keys.get(key)!.ledger as T;
  }

  /** Jobs that were taken from queues. */
  get jobsTaken(): number {
    return this.#keys.values().reduce((sum, { ledger }) => sum + (ledger instanceof QueueLedger ? ledger.taken : 0), 0);
  }
  get keys(): readonly WrittenKey[] {
    return [...this.#keys.values()];
  }
}

/** The elements of `XRANGE` with messages of one field. */
function messagesOf(value: Reply): readonly string[] {
  return Array.isArray(value) ? value.map((message) => textsOf((message as Reply[])[1]!)[1]!) : [];
}

function auditHash(
  key: string,
  fields: ReadonlyMap<string, RegisterLedger>,
  pairs: readonly string[],
): readonly Finding[] {
  const values = new Map<string, string>();
  for (let i = 0; i < pairs.length; i += 2) values.set(pairs[i]!, pairs[i + 1]!);
  const all = new Findings(key);
  for (const [field, ledger] of fields) {
    for (const { kind, text } of ledger.audit(key, values.get(field), `field ${field} `)) all.add(kind, text);
  }
  for (const field of values.keys()) if (!fields.has(field)) all.add("unexpected", `has the unknown field ${field}`);
  return all.list;
}

type Action = (client: ClientWorkload) => Operation;

/** Chosen with equal probability. */
const actions: readonly Action[] = [
  (client) => client.visit(),
  (client) => client.insert("tags"),
  (client) => client.insert("feed"),
  (client) => client.insert("events"),
  (client) => client.changeProfile(),
  (client) => client.useSession(),
  (client) => client.drawTicket(),
  (client) => client.useQueue(),
];

/** Chooses the commands of one client. It has at most one operation in flight. */
export class ClientWorkload {
  readonly #workload: Workload;
  readonly #datacenter: string;
  readonly #name: string;
  readonly #random: Random;
  /** Counts the values that it has written. */
  #version = 0;
  /** Incremented after an unknown outcome, so that later writes go to fresh fields and keys. */
  #fieldNumber = 1;
  readonly #sessionNumbers = Array.from({ length: SESSIONS }, () => 1);
  #takesJob = false;
  /** When its last operation ended. */
  #idleSince = 0;

  constructor(workload: Workload, datacenter: string, name: string, random: Random) {
    this.#workload = workload;
    this.#datacenter = datacenter;
    this.#name = name;
    this.#random = random;
  }

  next(): Operation {
    const action = actions[this.#random.below(actions.length + (this.#workload.sharesParts ? 2 : 0))];
    const operation = action?.(this) ?? this.changeSharedPart();
    return {
      ...operation,
      settle: (outcome, reply, now) => {
        operation.settle(outcome, reply, now);
        this.#idleSince = now;
      },
    };
  }

  changeSharedPart(): Operation {
    const [random, sentAt] = [this.#random, this.#idleSince];
    const isHash = random.below(2) === 0;
    const key = `${isHash ? "cart" : "board"}:${Math.floor(sentAt / SHARED_MS) + 1}`;
    const ledger = this.#workload.shared(isHash ? ["HGETALL", key] : ["ZRANGE", key, "0", "-1", "WITHSCORES"]);
    const part = `item${random.below(SHARED_PARTS) + 1}`;
    const value = random.below(4) === 0 ? undefined : String(random.below(2 ** 30));
    const assignment = isHash ? ["HSET", key, part, value!] : ["ZADD", key, value!, part];
    return {
      command: value === undefined ? [isHash ? "HDEL" : "ZREM", key, part] : assignment,
      isWrite: true,
      settle: (outcome, _, now) => ledger.settle(part, value, outcome, sentAt, now),
    };
  }

  visit(): Operation {
    const key = `visits:${this.#random.below(KEYS) + 1}`;
    const ledger = this.#workload.counter(key);
    return { command: ["INCR", key], isWrite: true, settle: (outcome) => ledger.add(outcome) };
  }

  insert(kind: CollectionKind): Operation {
    const [key, ledger] = this.#workload.collection(kind, this.#random.below(KEYS));
    const element = ledger.send(this.#name);
    return {
      command: collections[kind](key, element),
      isWrite: true,
      settle: (outcome, _, now) => ledger.settle(element, outcome, now),
    };
  }

  changeProfile(): Operation {
    const key = `profile:${this.#random.below(KEYS) + 1}`;
    const field = `${this.#name}:${this.#fieldNumber}`;
    const ledger = this.#workload.field(key, field);
    const value = String(++this.#version);
    return {
      command: ["HSET", key, field, value],
      isWrite: true,
      settle: (outcome, _, now) => {
        ledger.settle(value, outcome, now);
        if (outcome === "unknown") this.#fieldNumber++;
      },
    };
  }

  /** Every second use of a session reads what this client has written before, perhaps through another node. */
  useSession(): Operation {
    const index = this.#random.below(SESSIONS);
    const key = `session:${this.#name}:${index + 1}.${this.#sessionNumbers[index]}`;
    const { ledger, findings } = this.#workload.session(key);
    if (ledger.value !== undefined && this.#random.below(2) === 0) {
      const expected = ledger.value;
      return {
        command: ["GET", key],
        isWrite: false,
        settle: (outcome, reply) => {
          if (outcome !== "acknowledged" || reply === expected) return;
          findings.add("stale", `was read as ${reply ?? "missing"}; expected ${expected}`);
        },
      };
    }
    const value = String(++this.#version);
    return {
      command: ["SET", key, value],
      isWrite: true,
      settle: (outcome, _, now) => {
        ledger.settle(value, outcome, now);
        if (!ledger.isCertain) this.#sessionNumbers[index]!++;
      },
    };
  }

  drawTicket(): Operation {
    const key = `tickets:${this.#datacenter}`;
    const ledger = this.#workload.tickets(key);
    return {
      command: ["INCR", key],
      isWrite: true,
      settle: (outcome, reply, now) => ledger.add(typeof reply === "number" ? reply : undefined, outcome, now),
    };
  }

  /** Puts a job into the queue, and next time takes one. */
  useQueue(): Operation {
    const key = `jobs:${this.#datacenter}`;
    const ledger = this.#workload.queue(key);
    this.#takesJob = !this.#takesJob;
    if (this.#takesJob) {
      const job = ledger.send(this.#name);
      return { command: ["RPUSH", key, job], isWrite: true, settle: (outcome) => ledger.settle(job, outcome) };
    }
    return {
      command: ["LPOP", key],
      isWrite: true,
      settle: (outcome, reply, now) => ledger.take(typeof reply === "string" ? reply : undefined, outcome, now),
    };
  }
}
