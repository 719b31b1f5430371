/**
 * What Memcached clients do besides their histories. All clients share the keys that `add` creates.
 *
 *     key            commands          checked
 *     visits:N       add, incr         the sum
 *     tickets:DC     add, incr         no number is given twice
 *     feed:N         add, append       all elements, once
 *     session:C:N    set, get          the last value and its flags, and every value read
 */
import type { Random } from "../../../../core/system/random.ts";
import type { Reply } from "../client.ts";
import { CounterLedger, ElementLedger, Findings, RegisterLedger, TicketLedger } from "../ledger.ts";
import type { Operation, Operations, WrittenKey } from "../workload.ts";
import { EXPIRY, itemOf } from "./history_requests.ts";

const KEYS = 8;
/** A feed with this many elements is replaced by a new key, so that values stay small. */
const ELEMENTS_MAX = 300;

/** A key that takes the writes of a datacenter once an `add` has been answered there. */
interface Shared<Ledger> {
  readonly key: string;
  readonly ledger: Ledger;
  readonly existsIn: Set<string>;
}
interface Session {
  readonly key: string;
  readonly ledger: RegisterLedger;
  readonly findings: Findings;
}

export class MemcachedWorkload {
  readonly keys: WrittenKey[] = [];
  readonly jobsTaken = undefined;
  readonly #visits: Shared<CounterLedger>[] = [];
  readonly #feeds: Shared<ElementLedger>[] = [];
  readonly #tickets = new Map<string, Shared<TicketLedger>>();

  /** A client of a datacenter; `name` is unique, such as `dc1.3`. It has at most one operation in flight. */
  createClient(datacenter: string, name: string, random: Random): Operations {
    const sessions: Session[] = [];
    let version = 0;
    const actions = [
      () => this.#visit(random.below(KEYS), datacenter),
      () => this.#drawTicket(datacenter),
      () => this.#post(random.below(KEYS), datacenter, name),
      () => {
        const slot = random.below(KEYS);
        if (!sessions[slot]?.ledger.isCertain) sessions[slot] = this.#beginSession(name);
        const session = sessions[slot]!;
        const reads = session.ledger.value !== undefined && random.below(2) === 0;
        return reads ? readSession(session) : writeSession(session, `${++version}`);
      },
    ];
    return { next: () => actions[random.below(actions.length)]!() };
  }

  #add(key: string, audit: WrittenKey["audit"]): void {
    this.keys.push({ key, command: ["get", key], audit });
  }
  #share<Ledger>(
    key: string,
    ledger: Ledger,
    audit: (ledger: Ledger, value: string) => ReturnType<WrittenKey["audit"]>,
  ) {
    this.#add(key, (reply) => audit(ledger, itemOf(reply).value ?? ""));
    return { key, ledger, existsIn: new Set<string>() };
  }
  #visit(slot: number, datacenter: string): Operation {
    const key = `visits:${slot + 1}`;
    const visits = this.#visits[slot] ??= this.#share(key, new CounterLedger(), (it, value) => it.audit(key, +value));
    if (!visits.existsIn.has(datacenter)) return create(visits, datacenter, "0");
    return { command: ["incr", key, "1"], isWrite: true, settle: (outcome) => visits.ledger.add(outcome) };
  }
  #drawTicket(datacenter: string): Operation {
    const key = `tickets:${datacenter}`;
    const tickets = this.#tickets.get(key) ?? this.#share(key, new TicketLedger(key), (it, value) => it.audit(+value));
    this.#tickets.set(key, tickets);
    if (!tickets.existsIn.has(datacenter)) return create(tickets, datacenter, "0");
    return {
      command: ["incr", key, "1"],
      isWrite: true,
      settle: (outcome, reply, now) => tickets.ledger.add(Number(reply) || undefined, outcome, now),
    };
  }
  #post(slot: number, datacenter: string, writer: string): Operation {
    if ((this.#feeds[slot]?.ledger.size ?? Infinity) >= ELEMENTS_MAX) {
      const key = `feed:${this.keys.length + 1}`;
      this.#feeds[slot] = this.#share(
        key,
        new ElementLedger(),
        (it, value) => it.audit(key, value.split(",").slice(1)),
      );
    }
    const feed = this.#feeds[slot]!;
    if (!feed.existsIn.has(datacenter)) return create(feed, datacenter, "");
    const element = feed.ledger.send(writer);
    return {
      command: ["append", feed.key, "0", "0", `,${element}`],
      isWrite: true,
      settle: (outcome, _, now) => feed.ledger.settle(element, outcome, now),
    };
  }
  #beginSession(client: string): Session {
    const key = `session:${client}:${this.keys.length + 1}`;
    const [ledger, findings] = [new RegisterLedger(), new Findings(key)];
    this.#add(key, (reply) => [...findings.list, ...ledger.audit(key, versionOf(reply))]);
    return { key, ledger, findings };
  }
}

/** A write that misses the key afterwards still counts as acknowledged, so the audit reports it as lost. */
function create(shared: Shared<unknown>, datacenter: string, value: string): Operation {
  return {
    command: ["add", shared.key, "0", "0", value],
    isWrite: true,
    settle: (outcome) => void (outcome === "acknowledged" && shared.existsIn.add(datacenter)),
  };
}

/** A session has its version as both its value and its flags. */
function versionOf(reply: Reply): string | undefined {
  const { value, flags } = itemOf(reply);
  return value === null ? undefined : value === flags ? value : `${value} with the flags ${flags}`;
}
function writeSession({ key, ledger }: Session, version: string): Operation {
  return {
    command: ["set", key, version, EXPIRY, version],
    isWrite: true,
    settle: (outcome, _, now) => ledger.settle(version, outcome, now),
  };
}
function readSession({ key, ledger: { value: expected }, findings }: Session): Operation {
  return {
    command: ["get", key],
    isWrite: false,
    settle(outcome, reply) {
      if (outcome !== "acknowledged" || versionOf(reply!) === expected) return;
      findings.add("stale", `was read as ${versionOf(reply!) ?? "missing"}; expected ${expected}`);
    },
  };
}
