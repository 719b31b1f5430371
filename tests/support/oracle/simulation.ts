/** Sessions against whole simulated nodes at `dc_quorum`, under the faults of faulty_run.ts. */
import { assert } from "@std/assert";
import { Consistency } from "../../../core/consistency.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { Faults } from "../cluster_faults.ts";
import { runWithFaults, type Workload } from "../faulty_run.ts";
import { Choose } from "../generators/choose.ts";
import { RespClient } from "../resp_client.ts";
import { racks, SimCluster } from "../sim_cluster.ts";
import { Oracle } from "./oracle.ts";
import type { Mix } from "./requests.ts";
import { outcomeOf, Session } from "./session.ts";

const STEPS = 30;
const NEW_PER_STEP = 5;
const RUNNING_MAX = 20;

/** Throws if a history isn't that of one engine. Returns the number of requests that were answered under faults. */
export async function simulateSessions(seed: number, hasExpiry = false): Promise<number> {
  const random = new SeededRandom(seed * 37 + 11);
  const choose = new Choose(random);
  const datastore = choose.of(["file", "file", "memory", "server"] as const);
  const [perRack, changesRing, isStrict] = [choose.of([1, 2, 2]), choose.onceIn(3), choose.onceIn(4)];
  await using cluster = await SimCluster.start(racks(3, perRack), {
    seed,
    hasDisks: datastore === "file",
    hasRedis: datastore === "server",
    delayMs: 1,
    jitterMs: choose.below(4),
    conf: {
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      hashTag: "{}",
      strictOrder: isStrict,
      ...changesRing && { enableGossip: true, gossipIntervalMs: 500 },
    },
  });
  await cluster.ready();
  const isEmbedded = datastore !== "server";
  const bytesMax = isEmbedded ? 2 ** 21 : 2 ** 18;
  const clients = new Clients(cluster, choose, { hasScripts: isEmbedded, isStrict, bytesMax, hasExpiry });
  const groups = perRack > 1 && choose.onceIn(4) ? ["1", "2", "3", "31"] : [];
  const restartsAll = datastore !== "memory";
  await runWithFaults(cluster, clients, random, {
    rackCount: 3,
    perRack,
    steps: STEPS,
    changesRing,
    restartsAll,
    groups,
  });
  const answered = clients.sessions.flatMap(({ exchanges }) => exchanges).filter((one) => outcomeOf(one) === "done");
  await clients.readKeys();
  using oracle = new Oracle();
  for (const session of clients.sessions) {
    const violation = oracle.findViolation(session);
    assert(violation === undefined, `no engine has this history (${3 * perRack} nodes, ${datastore}):\n${violation}`);
  }
  return answered.length;
}

class Clients implements Workload {
  readonly sessions: Session[] = [];
  #running = 0;

  constructor(readonly cluster: SimCluster, readonly choose: Choose, readonly mix: Mix) {}

  get isAnswered(): boolean {
    return this.#running === 0;
  }

  async send(faults: Faults): Promise<void> {
    const { cluster, choose, mix, sessions } = this;
    for (let i = 0; i < NEW_PER_STEP && this.#running < RUNNING_MAX; i++) {
      const node = choose.below(cluster.nodes.length);
      if (faults.state.has(node)) continue;
      const client = await this.#connect(node);
      const session = new Session(String(sessions.length), choose, mix, cluster.clock);
      sessions.push(session);
      this.#running++;
      void session.run(client).finally(() => {
        client.close();
        this.#running--;
      });
    }
    if (choose.onceIn(3)) {
      const node = choose.below(cluster.nodes.length);
      cluster.clock.after(2 + choose.below(8), () => cluster.resetLinks(node));
    }
  }

  async readKeys(): Promise<void> {
    let isDone = false;
    const reading = Promise.all(this.sessions.map(async (session, i) => {
      using client = await this.#connect(i % this.cluster.nodes.length);
      await session.readKeys(client);
    })).finally(() => isDone = true);
    await Promise.all([reading, this.cluster.clock.until(() => isDone)]);
  }

  async #connect(node: number): Promise<RespClient> {
    return new RespClient(await this.cluster.network.connect(this.cluster.nodes[node]!.conf.listen!, 1000));
  }
}
