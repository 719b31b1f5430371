/**
 * Any nodes in front of Redis servers are killed under load, and restart in any order. The servers keep their data, so
 * no acknowledged write is lost, and none is done twice. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds.
 */
import { assertEquals, assertGreater } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Args } from "../support/resp_client.ts";
import { racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { simSeeds } from "../support/sim_seeds.ts";

const ROUNDS = 3;
const NODES = [0, 1, 2];
/** After these, a journal can't name the changed keys: that of the primary, and those of all replicas. */
const UNNAMED = { move: ["MOVE", "missing", 1], swap: ["SWAPDB", 1, 2] } satisfies Record<string, Args>;
type Unnamed = keyof typeof UNNAMED;

/** A new client of the node increments a key of its own, and `ms` pass. */
type Write = readonly [node: number, ms: number, then?: Unnamed];

interface Round {
  readonly before: readonly Write[];
  /** This node is then cut off, `cutMs` before the writes that it misses. */
  readonly behind: number;
  readonly cutMs: number;
  readonly missed: readonly Write[];
  readonly killed: readonly number[];
  /** The pause after each restart. Without it, the nodes restart together. */
  readonly gapsMs?: readonly number[];
}

interface Plan {
  /** It decides the delays of the network and the timers. */
  readonly seed: number;
  /** A second datacenter has one more node. */
  readonly hasRemote: boolean;
  readonly rounds: readonly Round[];
}

const formerFailures: Readonly<Record<string, Plan>> = {
  "another datacenter doesn't repeat a write whose entry killed nodes have lost": {
    seed: 28,
    hasRemote: true,
    rounds: [{
      before: [[3, 0], [2, 7.23], [0, 0], [3, 8.71]],
      behind: 1,
      cutMs: 0,
      missed: [[2, 3.77, "move"], [0, 8.74, "swap"], [2, 2.96, "swap"]],
      killed: [2, 1, 0],
      gapsMs: [2435, 1057, 984],
    }, {
      before: [[2, 5.73], [1, 0], [0, 0.27], [3, 11.27]],
      behind: 0,
      cutMs: 0,
      missed: [[2, 12.12, "move"], [1, 10.08], [1, 6.98, "move"]],
      killed: [1, 2, 0],
    }, {
      before: [[3, 8.98], [2, 0], [0, 2.96], [0, 0]],
      behind: 1,
      cutMs: 3000,
      missed: [[2, 8.76, "move"], [2, 0, "swap"], [0, 1.77]],
      killed: [2],
      gapsMs: [2043],
    }],
  },
  "a later primary doesn't repeat a write whose entry killed nodes have lost": {
    seed: 154,
    hasRemote: false,
    rounds: [{
      before: [[0, 8.97], [2, 12], [1, 0.22], [1, 5.41]],
      behind: 1,
      cutMs: 0,
      missed: [[2, 0]],
      killed: [0, 2],
      gapsMs: [1300, 2057],
    }, {
      before: [[1, 12.47], [2, 9.15], [2, 7.4], [0, 9.42]],
      behind: 1,
      cutMs: 0,
      missed: [[0, 13, "swap"], [2, 8.19], [0, 0]],
      killed: [2],
      gapsMs: [610],
    }, {
      before: [[1, 0], [0, 0], [1, 13.17], [2, 0.78]],
      behind: 2,
      cutMs: 0,
      missed: [[0, 0.68], [1, 0, "swap"]],
      killed: [2],
      gapsMs: [2108],
    }],
  },
};

for (const [name, plan] of Object.entries(formerFailures)) Deno.test(name, () => run(plan));

for (const seed of simSeeds(5)) {
  Deno.test(`servers keep each acknowledged write of killed nodes once: seed ${seed}`, () => run(generate(seed)));
}

function generate(seed: number): Plan {
  const random = new SeededRandom(seed * 17 + 3);
  const hasRemote = seed % 4 === 0;
  const write = (nodes: readonly number[], unnamed?: Unnamed): Write => {
    const [node, ms] = [nodes[random.below(nodes.length)]!, random.below(3) === 0 ? 0 : random.next() * 15];
    return [node, ms, unnamed];
  };
  const shuffled = () => NODES.map((node) => [random.next(), node] as const).sort().map(([, node]) => node);
  const round = (): Round => {
    const before = Array.from({ length: 4 }, () => write(hasRemote ? [...NODES, NODES.length] : NODES));
    const [behind, ...others] = shuffled() as [number, number, number];
    const cutMs = random.below(3) === 0 ? 3_000 : 0;
    const pickUnnamed = () => ([undefined, "move", "swap"] as const)[random.below(3)];
    const missed = Array.from({ length: 1 + random.below(3) }, () => write(others, pickUnnamed()));
    const killed = shuffled().slice(random.below(3));
    const gapsMs = random.below(2) === 0 ? undefined : killed.map(() => random.below(2_500));
    return { before, behind, cutMs, missed, killed, gapsMs };
  };
  return { seed, hasRemote, rounds: Array.from({ length: ROUNDS }, round) };
}

async function run({ seed, hasRemote, rounds }: Plan): Promise<void> {
  const conf = { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum };
  const locations = [...racks(3), ...hasRemote ? racks(1, 1, "dc2") : []];
  await using cluster = await SimCluster.start(locations, { seed, hasRedis: true, delayMs: 1, jitterMs: 1, conf });
  const clients: SimClient[] = [];
  const send = async ([node, ms, then]: Write) => {
    const client = await cluster.connect(node);
    client.send([["INCR", `key${clients.length}`], ...then === undefined ? [] : [UNNAMED[then]]]);
    clients.push(client);
    await cluster.clock.run(ms);
  };

  for (const { before, behind, cutMs, missed, killed, gapsMs } of rounds) {
    await cluster.ready();
    for (const write of before) await send(write);
    const others = NODES.filter((node) => node !== behind);
    for (const node of others) cluster.cut(node, behind);
    if (cutMs > 0) await cluster.clock.run(cutMs);
    for (const write of missed) await send(write);
    await Promise.all(killed.map((node) => cluster.crash(node)));
    for (const node of others) cluster.heal(node, behind);
    if (gapsMs === undefined) await Promise.all(killed.map((node) => cluster.restart(node)));
    else {
      for (const [i, node] of killed.entries()) {
        await cluster.restart(node);
        await cluster.clock.run(gapsMs[i]!);
      }
    }
  }
  await cluster.ready();
  await cluster.clock.run(8_000);

  const isAcknowledged = clients.map(({ arrived }) => arrived[0]?.type === ":");
  const copies = await cluster.engines("MGET", ...clients.map((_, i) => `key${i}`));
  const values = copies[0]!.slice(1, -1).split(" ");
  assertEquals(values, values.map((value, i) => value === "nil" && !isAcknowledged[i] ? "nil" : "1"));
  assertEquals(copies, copies.map(() => copies[0]));
  assertGreater(isAcknowledged.filter(Boolean).length, rounds.length);
}
