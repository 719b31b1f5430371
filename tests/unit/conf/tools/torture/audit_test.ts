import { assertEquals } from "@std/assert";
import { auditKey, isAllowed } from "../../../../../conf/tools/torture/audit.ts";
import type { Reply } from "../../../../../conf/tools/torture/client.ts";
import { Workload } from "../../../../../conf/tools/torture/workload.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { ErrorReply } from "../../../../../protocols/redis/wire/client/resp.ts";

/** A workload with one key: a list with the elements dc1.1-1 and dc1.1-2. */
function listWithTwoElements() {
  const workload = new Workload();
  const client = workload.createClient("dc1", "dc1.1", { next: () => 0, below: () => 0 });
  for (let i = 0; i < 2; i++) client.insert("feed").settle("acknowledged", i + 1, 1_000);
  return workload.keys[0]!;
}

function audit(...values: Reply[]) {
  const copies = new Map(values.map((value, i) => [`rack${i + 1}`, value]));
  return auditKey(listWithTwoElements(), copies).map(({ kind, text, nodes }) => `${kind} on ${nodes}: ${text}`);
}

Deno.test("auditKey() accepts equal copies with every acknowledged write", () => {
  const value = ["dc1.1-1", "dc1.1-2"];
  assertEquals(audit(value, value, value), []);
});

Deno.test("auditKey() names the nodes whose copy lacks a write", () => {
  const value = ["dc1.1-1", "dc1.1-2"];
  assertEquals(audit(value, ["dc1.1-1"], value), [
    "lost on rack2: lacks dc1.1-2, acknowledged at 0:01",
    "different on rack1,rack2,rack3: differs from element 2 of 2 and 1: dc1.1-2 on rack1, rack3; nothing on rack2",
  ]);
});

Deno.test("auditKey() compares the order of lists, and reports errors", () => {
  assertEquals(audit(["dc1.1-1", "dc1.1-2"], ["dc1.1-2", "dc1.1-1"]), [
    "different on rack1,rack2: differs from element 1 of 2: dc1.1-1 on rack1; dc1.1-2 on rack2",
  ]);
  assertEquals(
    audit(["dc1.1-1", "dc1.1-2"], new ErrorReply("LOADING"))[0],
    "unreadable on rack2: can't be read: LOADING",
  );
});

Deno.test("auditKey() ignores the order of sets and hashes", () => {
  const workload = new Workload();
  const client = workload.createClient("dc1", "dc1.1", { next: () => 0, below: () => 0 });
  for (let i = 0; i < 2; i++) client.insert("tags").settle("acknowledged", 1, 1_000);
  client.changeProfile().settle("unknown", undefined, 1_000);
  client.changeProfile().settle("acknowledged", 1, 1_000);
  const copies: Readonly<Record<string, readonly Reply[]>> = {
    "tags:1": [["dc1.1-1", "dc1.1-2"], ["dc1.1-2", "dc1.1-1"]],
    "profile:1": [["dc1.1:1", "1", "dc1.1:2", "2"], ["dc1.1:2", "2", "dc1.1:1", "1"]],
  };
  for (const key of workload.keys) {
    assertEquals(auditKey(key, new Map(copies[key.key]!.map((value, i) => [`rack${i}`, value]))), []);
  }
});

Deno.test("isAllowed() requires equal copies at every level, and everything else at a quorum", () => {
  const kinds = ["lost", "repeated", "stale", "unexpected", "different", "unreadable"] as const;
  assertEquals(kinds.filter((kind) => isAllowed({ kind }, Consistency.One)), ["lost", "repeated", "stale"]);
  assertEquals(kinds.filter((kind) => isAllowed({ kind }, Consistency.Quorum)), []);
});

/** Runs the commands of the workload on one store, as a correct cluster does. */
class Store {
  readonly #lists = new Map<string, string[]>();
  readonly #values = new Map<string, string>();
  readonly #hashes = new Map<string, Map<string, string>>();

  run([name, key, ...args]: readonly string[]): Reply {
    const list = () => this.#lists.get(key!) ?? this.#lists.set(key!, []).get(key!)!;
    const hash = () => this.#hashes.get(key!) ?? this.#hashes.set(key!, new Map()).get(key!)!;
    switch (name) {
      case "INCR": {
        const value = Number(this.#values.get(key!) ?? 0) + 1;
        this.#values.set(key!, String(value));
        return value;
      }
      case "SET":
        this.#values.set(key!, args[0]!);
        return "OK";
      case "GET":
        return this.#values.get(key!) ?? null;
      case "SADD":
      case "RPUSH":
      case "XADD":
        return list().push(args.at(-1)!);
      case "LPOP":
        return list().shift() ?? null;
      case "HSET":
        hash().set(args[0]!, args[1]!);
        return 1;
      case "HGETALL":
        return [...hash()].flat();
      case "XRANGE":
        return list().map((message, i) => [`${i}-0`, ["message", message]]);
      case "SMEMBERS":
      case "LRANGE":
        return [...list()];
    }
    throw new Error(`unknown command ${name}`);
  }
}

function auditStore(workload: Workload, store: Store) {
  return workload.keys.flatMap((key) => auditKey(key, new Map([["rack1", store.run(key.command)]])));
}

Deno.test("Workload accepts a correct store, whatever the clients know about their writes", () => {
  for (let seed = 0; seed < 20; seed++) {
    const random = new SeededRandom(seed);
    const workload = new Workload();
    const store = new Store();
    const clients = ["dc1", "dc2"].map((name) => workload.createClient(name, `${name}.1`, random));
    for (let i = 0; i < 5_000; i++) {
      const { command, settle } = clients[i % 2]!.next();
      const fate = random.below(20);
      if (fate === 0) settle("refused", undefined, i);
      else if (fate === 1) settle("unknown", undefined, i);
      else {
        const reply = store.run(command);
        if (fate === 2) settle("unknown", undefined, i);
        else settle("acknowledged", reply, i);
      }
    }
    assertEquals(auditStore(workload, store), [], `seed ${seed}`);
  }
});

Deno.test("Workload finds each kind of acknowledged write that a store has dropped", () => {
  const workload = new Workload();
  const store = new Store();
  const client = workload.createClient("dc1", "dc1.1", new SeededRandom(1));
  const dropped = new Map<string, string>();
  for (let i = 0; i < 2_000; i++) {
    const { command: [name, key], command, isWrite, settle } = client.next();
    const isDropped = i > 1_000 && isWrite && name !== "LPOP" && !dropped.has(name!);
    if (isDropped) dropped.set(name!, key!);
    settle("acknowledged", isDropped ? "OK" : store.run(command), i);
    // The next value would replace the one that was dropped.
    if (dropped.size === 6) break;
  }
  const findings = auditStore(workload, store);
  assertEquals([...dropped.keys()].sort(), ["HSET", "INCR", "RPUSH", "SADD", "SET", "XADD"]);
  assertEquals(
    findings.map(({ key, kind }) => `${kind} ${key}`).sort(),
    [...dropped.values()].map((key) => `lost ${key}`).sort(),
  );
});
