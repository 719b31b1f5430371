/**
 * The oracle for several datacenters. Their clients write to the same few keys while faults come and go. Afterwards,
 * each key must have the right value, and not only the same one everywhere (key.ts).
 */
import { SeededRandom } from "../../../core/system/random.ts";
import { jumpClocks } from "../../support/wrong_clocks.ts";
import type { Key, Report, Requirement } from "./key.ts";
import type { Plan } from "./plan.ts";
import { conditionalFamilyNames, familyNames, MemcachedRegister, OverwrittenKey, RedisRegister } from "./registers.ts";
import { Feed, OrderedItem, OrderedKey, Queue, RateLimiter, Stream } from "./sequences.ts";
import { Datacenters } from "./world.ts";

export interface Violation {
  readonly kind: Requirement;
  readonly text: string;
}

/** A cut of this length is reported to operators, so its end is reported too. */
const NOTICED_MS = 5000;
/** Late effects, such as those of a short TTL, have this long to show. */
const AFTERMATH_MS = 5000;
const WRITES_PER_FAULT = 50;
const LAST_ROUNDS = 5;

/** The size of the writes that push a key's last write out of a small log. */
const FILLER = "x".repeat(400);

/** Conditions that the entries don't always decide, or that depend on the time. `%2` is a second key. */
const UNDECIDED_WRITES = {
  lock: ["SET % # NX PX 150", "SET % # NX PX 900", "SET % # NX", "SET % # XX", "PEXPIRE % 900", "PERSIST %", "DEL %"],
  pair: ["MSETNX % # %2 #", "MSETEX 2 % # %2 # XX", "SET % #", "DEL %", "DEL %2", "RENAMENX % %2", "COPY %2 %"],
  moves: ["SADD % a b", "SADD %2 a", "SMOVE % %2 a", "SMOVE %2 % a", "SMOVE % %2 b", "SREM % a", "SREM %2 a b"],
  mixed: ["SET % # NX", "SET % # XX", "SET % 1", "SET % # IFEQ 1", "INCR %", "APPEND % 1", "HSETNX % f #", "HDEL % f"],
};

function keysOf(world: Datacenters): Key[] {
  const count = world.plan.faults.includes("overflow") ? 24 : 0;
  return [...mergedKeysOf(world), ...Array.from({ length: count }, (_, i) => new OverwrittenKey(`plain${i}`, world))];
}
async function fill(world: Datacenters, datacenter: number): Promise<void> {
  const name = `filler${datacenter}`;
  for (let count = 30; count > 0; count--) {
    if (!world.plan.store.startsWith("memcached")) await world.call(datacenter, ["SET", name, FILLER]);
    else await world.callMemcached(datacenter, `set ${name} 0 0 ${FILLER.length}\r\n${FILLER}`);
  }
}
function mergedKeysOf(world: Datacenters): Key[] {
  const { store } = world.plan;
  if (store.startsWith("memcached")) {
    const items = Array.from({ length: 12 }, (_, i) => new MemcachedRegister(`item${i}`, world, i % 2 === 1));
    return [...items, new OrderedItem("list", world)];
  }
  return [
    ...familyNames.flatMap((family) =>
      [false, true].map((mayEmpty, i) => new RedisRegister(`${family}${i}`, world, family, mayEmpty))
    ),
    ...conditionalFamilyNames.flatMap((family) =>
      [false, true].map((mayEmpty, i) => new RedisRegister(`${family}${i}`, world, family, mayEmpty))
    ),
    ...Object.entries(UNDECIDED_WRITES).map(([name, writes]) => new OrderedKey(name, world, writes)),
    ...[0, 1].map((i) => new Queue(`queue${i}`, world)),
    ...[0, 1].map((i) => new Feed(`feed${i}`, world, i === 1 && store === "file")),
    ...[300, 2500].map((ms) => new RateLimiter(`limiter${ms}`, world, ms)),
    ...[2500, 600_000].map((ms) => new RateLimiter(`reset${ms}`, world, ms, true)),
    new Stream("orders", world, 0),
    // The simulated server runs no scripts, which an entry needs if it arrives after a newer one.
    ...store === "redis" ? [] : [new Stream("events", world)],
  ];
}

async function strike(world: Datacenters, random: SeededRandom): Promise<void> {
  const { faults, datacenters, hasWrongClocks } = world.plan;
  if (hasWrongClocks) await jumpClocks(world.cluster, random);
  const datacenter = random.below(datacenters);
  const fault = [...faults, "heal"][random.below(faults.length + 1)];
  if (fault === "cut") world.isolate(datacenter);
  else if (fault === "overflow" || fault === "spill") {
    world.isolate(random.below(datacenters));
    await world.cluster.clock.run(NOTICED_MS);
    await fill(world, datacenter);
  } else if (fault === "relay") world.cut(datacenter, (datacenter + 1) % datacenters);
  else if (fault === "restart") await world.restart(datacenter);
  else if (fault === "failover") await world.failOver(datacenter);
  else world.heal();
}

/** Returns the value of each key, or undefined if they differ. */
async function readAll(world: Datacenters, keys: readonly Key[], onDifference: (text: string) => void) {
  const values = new Map<Key, string>();
  for (const key of keys) {
    const found = await Array.fromAsync(world.numbers, (datacenter) => key.read(datacenter));
    if (new Set(found).size === 1) values.set(key, found[0]!);
    else onDifference(`${key.name} is ${found.map((value) => `"${value}"`).join(" and ")}`);
  }
  return values;
}

/** Ends a cut that operators have been told of, and checks what they are told next. */
async function recover(world: Datacenters, keys: readonly Key[], report: Report): Promise<Map<Key, string>> {
  const { clock } = world.cluster;
  await clock.run(NOTICED_MS);
  world.heal();
  await clock.until(() => world.claimsToBeInSync, 120_000);
  await readAll(world, keys, (text) => report("false-sync", text));
  await clock.run(AFTERMATH_MS);
  return await readAll(world, keys, (text) => report("differ", text));
}

/** With `showsHistory`, the text of a violation has the key's commands. */
export async function simulate(plan: Plan, seed: number, showsHistory = false): Promise<Violation[]> {
  const violations: Violation[] = [];
  const report: Report = (kind, text) => void violations.push({ kind, text });
  const random = new SeededRandom(seed);
  await using world = await Datacenters.start(plan, seed, random);
  const { clock } = world.cluster;
  const keys = keysOf(world);
  for (const key of keys) await key.begin?.(random);
  await clock.run(500);
  let key = keys[0]!;
  for (let count = plan.writes; count > 0; count--) {
    if (count === WRITES_PER_FAULT) world.isolate(random.below(plan.datacenters));
    else if (count % WRITES_PER_FAULT === 0) await strike(world, random);
    // Writes to the same key often follow each other within the delay between the datacenters.
    if (random.below(2) === 0) key = keys[random.below(keys.length)]!;
    await key.write(random.below(plan.datacenters), random);
    await clock.run(random.below(8) === 0 ? random.below(200) : 1 + random.below(10));
  }
  // Only the last writes to a key show in its value, so each ends with a race.
  for (let round = 0; round < LAST_ROUNDS; round++) {
    for (const key of keys) await key.write(random.below(plan.datacenters), random);
  }
  const overflows = plan.faults.includes("overflow");
  if (overflows || plan.faults.includes("spill")) {
    await clock.run(NOTICED_MS);
    for (const datacenter of world.numbers) if (random.below(3) > 0) await fill(world, datacenter);
    if (plan.faults.includes("restart")) await world.restart(random.below(plan.datacenters));
  }
  for (const key of (await recover(world, keys, report)).keys()) {
    if (!overflows || key.isOnlyOverwritten) {
      const history = showsHistory ? key.history ?? [] : [];
      await key.check?.((kind, text) => report(kind, [text, ...history].join("\n        ")));
    }
  }
  return violations;
}

const ORDERED_WRITES = [
  ["RPUSH % #", "LPUSH % #", "LPOP %"],
  ["APPEND % #", "SETRANGE % 1 #"],
  ["INCRBYFLOAT % 0.#", "INCRBYFLOAT % 1e#"],
  ["INCR %", "RPUSH % #", "HSET % f #"],
];

/** Runs the same writes during a cut twice, with the names of the datacenters in opposite orders. */
export async function compareNames(plan: Plan, seed: number): Promise<Violation[]> {
  const violations: Violation[] = [];
  const report: Report = (kind, text) => void violations.push({ kind, text });
  const results = await Array.fromAsync([false, true], async (isMirrored) => {
    const random = new SeededRandom(seed);
    await using world = await Datacenters.start({ ...plan, faults: [], isMirrored }, seed, random);
    const keys = [...ORDERED_WRITES, ...ORDERED_WRITES].map((writes, i) => new OrderedKey(`key${i}`, world, writes));
    for (const datacenter of world.numbers) world.isolate(datacenter);
    for (let count = 4 * keys.length; count > 0; count--) {
      await keys[random.below(keys.length)]!.write(random.below(plan.datacenters), random);
      await world.cluster.clock.run(10);
    }
    const values = await recover(world, keys, report);
    return keys.map((key) => values.get(key));
  });
  for (const [i, value] of results[0]!.entries()) {
    if (value !== results[1]![i]) report("depends-on-names", `key${i} is "${value}" or "${results[1]![i]}"`);
  }
  return violations;
}
