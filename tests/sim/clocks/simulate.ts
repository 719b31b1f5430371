/**
 * Clients keep sessions and take locks, while the clocks of up to half of the nodes or datacenters jump, and nodes
 * restart, freeze or lose their links. The simulator's own clock is the judge.
 */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { racks, show, SimCluster } from "../../support/sim_cluster.ts";
import { jumpClocks } from "../../support/wrong_clocks.ts";

export const requirements = {
  "wrong-time": "a node's time is right, unless the node knows that it is unconfirmed",
  "lost-key": "no key is gone before its expiry time",
  "lock": "a lock is held for its time, and no longer",
  "older-wins": "of two writes in different datacenters, the later one wins",
  "unavailable": "requests succeed while the only fault is a wrong clock",
} as const;
export interface Violation {
  readonly kind: keyof typeof requirements;
  readonly text: string;
}

export const layouts = {
  "two-racks": racks(2),
  "three-racks": racks(3),
  "five-racks": racks(5),
  "shards": racks(3, 2),
  "one-rack": racks(1, 3),
  "two-regions": [...racks(3, 1, "eu"), ...racks(3, 1, "us")],
  "three-regions": [...racks(1, 1, "asia"), ...racks(3, 1, "eu"), ...racks(1, 1, "us")],
};
export type Layout = keyof typeof layouts;

const ROUNDS = 4;
const SESSIONS_PER_ROUND = 8;
const LOCK_MS = 12_000;
/** Half of the longest round trip, which is how exactly a node can read another's clock. */
const ERROR_MS = 50;
/** After a fault, the nodes have this long to elect primaries and to catch up. */
const RECOVERY_MS = 3_000;

class Run {
  readonly violations: Violation[] = [];
  readonly #sessions: string[] = [];

  constructor(readonly cluster: SimCluster, readonly random: SeededRandom) {}

  #report(kind: Violation["kind"], text: string): void {
    this.violations.push({ kind, text: `${text}, with the clocks off by [${this.cluster.clockOffsets}] ms` });
  }
  #anyNode(datacenter?: string): number {
    const { nodes } = this.cluster;
    const some = [...nodes.keys()].filter((node) => !datacenter || nodes[node]!.conf.datacenter === datacenter);
    return some[this.random.below(some.length)]!;
  }
  async #write(node: number, ...words: (string | number)[]): Promise<void> {
    const reply = await this.cluster.call(node, "SET", ...words);
    if (reply !== "OK") this.#report("unavailable", `SET ${words[0]} at node ${node} got ${reply}`);
  }

  checkTimes(): void {
    for (const [node, { host, running: { node: { clock } } }] of this.cluster.nodes.entries()) {
      const ms = clock.wall() - this.cluster.clock.wall();
      if (host.process.hasEnded || clock.isUnconfirmed || Math.abs(ms) <= ERROR_MS) continue;
      this.#report("wrong-time", `node ${node} is off by ${ms} ms`);
    }
  }
  async addSessions(): Promise<void> {
    for (let count = SESSIONS_PER_ROUND; count > 0; count--) {
      const key = `session${this.#sessions.length}`;
      await this.#write(this.#anyNode(), key, "1", "EX", 3600);
      this.#sessions.push(key);
    }
  }
  async checkSessions(): Promise<void> {
    for (const node of this.cluster.nodes.keys()) {
      const client = await this.cluster.connect(node);
      const replies = (await client.pipeline(this.#sessions.map((key) => ["TTL", key]))).map(show);
      client.close();
      const wrong = replies.findIndex((seconds) => !(Number(seconds) > 3000 && Number(seconds) <= 3600));
      if (wrong >= 0) this.#report("lost-key", `TTL ${this.#sessions[wrong]} at node ${node} got ${replies[wrong]}`);
    }
  }
  /** Takes a lock, and asks for it again just before and just after its end. */
  async holdLock(key: string, meanwhile: () => Promise<unknown>): Promise<void> {
    const { cluster, cluster: { clock } } = this;
    const holder = this.#anyNode();
    const sentAt = clock.now();
    await this.#write(holder, key, "first", "NX", "PX", LOCK_MS);
    const endsBy = clock.now() + LOCK_MS + 2 * ERROR_MS;
    const heldUntil = sentAt + LOCK_MS - 2 * ERROR_MS;
    await meanwhile();
    const take = () => cluster.call(this.#anyNode(cluster.nodes[holder]!.conf.datacenter), "SET", key, "second", "NX");
    await clock.run(Math.max(0, heldUntil - 100 - clock.now()));
    if (await take() === "OK") {
      if (clock.now() < heldUntil) this.#report("lock", `${key} was free ${heldUntil - clock.now()} ms early`);
      return;
    }
    await clock.run(Math.max(0, endsBy - clock.now()));
    const reply = await take();
    if (reply !== "OK") this.#report("lock", `after the end of ${key}, SET NX got ${reply}`);
  }
  /** Each datacenter writes a key without having seen the others' writes. */
  async writeDuringCut(key: string): Promise<void> {
    const { cluster, cluster: { clock, nodes } } = this;
    const names = [...new Set(nodes.map(({ conf }) => conf.datacenter))];
    if (names.length === 1) return;
    const links = [...nodes.keys()].flatMap((a) =>
      [...nodes.keys()].filter((b) => nodes[a]!.conf.datacenter < nodes[b]!.conf.datacenter).map((b) => [a, b] as const)
    );
    for (const link of links) cluster.cut(...link);
    if (this.random.below(2) === 0) names.reverse();
    for (const name of names) {
      await this.#write(this.#anyNode(name), key, name);
      await clock.run(2 * ERROR_MS);
    }
    for (const link of links) cluster.heal(...link);
    await clock.run(RECOVERY_MS);
    for (const name of names) {
      const value = await cluster.call(this.#anyNode(name), "GET", key);
      if (value !== names.at(-1)) this.#report("older-wins", `${key} is ${value} in ${name}`);
    }
  }

  /** Half of the faults hit a node whose clock is wrong. */
  async strike(wrong: readonly number[]): Promise<void> {
    const { cluster, random } = this;
    const node = random.below(2) === 0 ? wrong[random.below(wrong.length)]! : this.#anyNode();
    const fault = random.below(4);
    if (fault === 0) return cluster.resetLinks(node);
    if (fault === 1) cluster.nodes[node]!.host.freeze();
    else await (fault === 2 ? cluster.crash(node) : cluster.stop(node));
    await cluster.clock.run(random.below(2_000));
    if (fault === 1) cluster.nodes[node]!.host.thaw();
    else await cluster.restart(node);
    this.checkTimes();
    await cluster.ready();
  }
  /** Stops all nodes. The first to start again is one whose clock is far ahead. */
  async restartAll(): Promise<void> {
    const { cluster, random } = this;
    for (const node of cluster.nodes.keys()) await cluster.stop(node);
    const first = this.#anyNode();
    cluster.clockOffsets.fill(0);
    cluster.clockOffsets[first] = 3_600_000 * 2 ** random.below(21);
    await cluster.restart(first);
    await cluster.clock.run(RECOVERY_MS);
    for (const node of cluster.nodes.keys()) if (node !== first) await cluster.restart(node);
    await cluster.ready();
  }
}

export async function simulate(seed: number, layout?: Layout): Promise<Violation[]> {
  const random = new SeededRandom(seed);
  const all = Object.values(layouts);
  await using cluster = await SimCluster.start(layout ? layouts[layout] : all[seed % all.length]!, {
    seed,
    delayMs: 1,
    remoteDelayMs: 30,
    splitsOnceIn: 0,
    hasDisks: true,
    hasBacklogFiles: true,
    conf: { replication: "ordered", readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum },
  });
  await cluster.ready();
  await cluster.clock.run(RECOVERY_MS);
  const run = new Run(cluster, random);
  for (let round = 0; round < ROUNDS && run.violations.length === 0; round++) {
    await run.addSessions();
    await run.holdLock(`lock${round}`, async () => {
      const wrong = await jumpClocks(cluster, random);
      await run.addSessions();
      await run.strike(wrong);
      await cluster.clock.run(RECOVERY_MS);
    });
    await run.writeDuringCut(`merged${round}`);
    await run.checkSessions();
    run.checkTimes();
  }
  await run.restartAll();
  await cluster.clock.run(RECOVERY_MS);
  await run.checkSessions();
  run.checkTimes();
  return run.violations;
}
