/**
 * Two datacenters of three racks, from configuration files. Three sequences of faults run at the same time:
 *
 *     network   |--- dc1 cut from dc2 ---|      |-- slow --|     |--- dc2 hears nothing from dc1 ---|
 *     dc1          |- rack2 killed -|   |- rack1 frozen -|    |- all racks killed -|
 *     dc2       |- rack3 killed, its data deleted -|     |- rack2 isolated -|
 *
 * Faults of the whole cluster are in the first sequence. With homes, a fourth one moves them between the datacenters.
 */
import { describeNode } from "../../cluster/files.ts";
import { planCluster } from "../../cluster/plan.ts";
import { describeSample } from "../../options/sample.ts";
import { consistency } from "../../options/value_types.ts";
import { nameOf } from "../demo/names.ts";
import { dialectOf } from "./dialect.ts";
import type { Layout, LayoutOptions } from "./layout.ts";
import { planMoves } from "./move_home.ts";
import {
  blackoutCard,
  type Card,
  deckOf,
  linkCards,
  nodeCards,
  planSequence,
  type Racks,
  type Schedule,
  type ScheduleOptions,
  shuffled,
  withSickNodes,
} from "./schedule.ts";

const NAMES = ["dc1", "dc2"];
const RACKS = 3;
/** In each direction. */
const DISTANCE_MS = 30;
const PAUSE_MS = { min: 2_000, max: 5_000 };

/** The same datacenters, whose clients share keys with a home. */
export function staticHomesLayout(options: LayoutOptions): Layout {
  const [layout, homes] = [datacentersLayout(options), dialectOf(options).exactPrefixes];
  return {
    ...layout,
    summary: `${layout.summary} with homes`,
    homes,
    planFaults: (options) => [
      ...layout.planFaults(options),
      ...options.onlySick ? [] : [planMoves(homes, NAMES, options)],
    ],
  };
}

export function datacentersLayout({ level, nodesPerRack }: LayoutOptions): Layout {
  const datacenters = NAMES.map((name) => ({ name, racks: RACKS, nodes: nodesPerRack }));
  const nodes = planCluster({ datacenters });
  const racks = [...Map.groupBy(nodes.keys(), (index) => Math.floor(index / nodesPerRack)).values()];
  const [here, there] = [racks.slice(0, RACKS).flat(), racks.slice(RACKS).flat()];
  return {
    summary: `${nodes.length} nodes in ${datacenters.length} datacenters`,
    nodes: nodes.map((node) => ({ name: nameOf(node, nodes), datacenter: node.datacenter })),
    startOrder: [racks.flat()],
    distances: [{ from: here, to: there, effect: DISTANCE_MS }, { from: there, to: here, effect: DISTANCE_MS }],
    copies: racks.length,
    isStatic: true,
    configure({ index, ports, files }, [first]) {
      const plans = planCluster({
        datacenters,
        settings: [
          { key: "listen", value: `{host}:${first!.ports.clients}` },
          { key: "dyn_listen", value: `{host}:${first!.ports.peers}` },
          { key: "stats_listen", value: `{host}:${first!.ports.stats}` },
          { key: "read_consistency", value: consistency.format(level) },
          { key: "write_consistency", value: consistency.format(level) },
          ...nodesPerRack > 1 ? [{ key: "strict_order", value: "true" }] : [],
        ],
      });
      // A node knows the others by the addresses of its proxies, and recognises them by their racks.
      const known = plans.map((plan, i) =>
        i === index ? plan : { ...plan, peerPort: plan.peerPort + ports.proxyOffset }
      );
      const sample = describeNode(plans[index]!, known, "A node of a torture run.");
      Deno.writeTextFileSync(files.conf, describeSample(sample));
      return ["-c", files.conf, "--data", files.data];
    },
    planFaults: (options) => planFaults(racks, options),
  };
}

function planFaults(racks: Racks, options: ScheduleOptions): Schedule {
  const { random } = options;
  const [first, second] = [racks.slice(0, RACKS), racks.slice(RACKS)];
  const network: readonly Card[] = [
    () => [{ kind: "cut", from: first.flat(), to: second.flat(), isOneWay: false }, 5_000, 12_000],
    ...linkCards(() => [first.flat(), second.flat()], 8_000, random),
    blackoutCard(racks, random),
    () => {
      const [leaving, killed] = shuffled(racks.flat(), random);
      return [{ kind: "ring", nodes: [leaving!, killed!], delayMs: random.below(60) }, 5_000, 5_000];
    },
  ];
  const local = [first, second].map((own) =>
    withSickNodes(own, options, deckOf(nodeCards(own, racks, options), random))
  );
  const draws = options.onlySick ? local : [deckOf(network, random), ...local];
  return draws.map((draw) => planSequence(options, PAUSE_MS, draw));
}
