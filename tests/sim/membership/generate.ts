/**
 * Random plans. A plan is a few episodes, each of which begins and ends with a settled cluster.
 *
 * No episode may lose data legitimately: a disk is emptied, and a dead node given up, only if other racks of its
 * datacenter have its keys, and data in memory always has three racks, of which one restarts at a time.
 */
import { SeededRandom } from "../../../core/system/random.ts";
import { hasGossip, type Layout, type Place, placesOf, type Plan, type Step } from "./plan.ts";

const EPISODES_MAX = 4;
const NODES_MAX = 8;

/** The members as the operator wants them after the steps so far, and the random choices of one episode. */
class Draft {
  members: ReadonlyMap<number, Place>;
  random = new SeededRandom(0);
  #lastNode: number;
  #lastDatacenter: number;

  constructor(readonly layout: Layout) {
    this.members = new Map(placesOf(layout).map((place, i) => [i + 1, place]));
    this.#lastNode = this.members.size;
    this.#lastDatacenter = layout.datacenters.length;
  }

  get nodes(): number[] {
    return [...this.members.keys()];
  }
  get datacenters(): string[] {
    return [...new Set(this.members.values().map(([datacenter]) => datacenter))];
  }
  get isDurable(): boolean {
    return this.layout.store !== "memory";
  }
  nodesOf(datacenter: string, rack?: string): number[] {
    return [...this.members].filter(([, at]) => at[0] === datacenter && at[1] === (rack ?? at[1])).map(([n]) => n);
  }
  racksOf(datacenter: string): string[] {
    return [...new Set(this.nodesOf(datacenter).map((node) => this.members.get(node)![1]))];
  }
  /** The nodes in the rack of this one. */
  rackOf(node: number): number[] {
    const [datacenter, rack] = this.members.get(node)!;
    return this.nodesOf(datacenter, rack);
  }
  rackCountAt(node: number): number {
    return this.racksOf(this.members.get(node)![0]).length;
  }
  /** A node that can be taken out without leaving too few racks. */
  pickRemovable(racksMin = 1): number | undefined {
    return this.pick(this.nodes.filter((node) => {
      const racks = this.rackCountAt(node);
      return racks >= racksMin && (this.rackOf(node).length > 1 || racks > (this.isDurable ? 1 : 3));
    }));
  }

  pick<const T>(values: readonly [T, ...T[]]): T;
  pick<T>(values: readonly T[]): T | undefined;
  pick<T>(values: readonly T[]): T | undefined {
    return values.length === 0 ? undefined : values[this.random.below(values.length)];
  }
  shuffled(nodes: readonly number[]): number[] {
    return nodes.map((node) => [this.random.next(), node] as const).sort(([a], [b]) => a - b).map(([, node]) => node);
  }
  wait(...maxima: [number, ...number[]]): Step {
    return { do: "wait", ms: this.random.below(this.pick(maxima) + 1) };
  }
  end(nodes: readonly number[]): Step {
    return { do: this.pick(["stop", "kill"]), nodes };
  }

  newDatacenter(): string {
    return `dc${++this.#lastDatacenter}`;
  }
  add(place: Place): number {
    this.members = new Map(this.members).set(++this.#lastNode, place);
    return this.#lastNode;
  }
  join(datacenter: string, rack: string): Step {
    const at = [datacenter, rack, this.random.below(2 ** 32)] as const;
    return { do: "join", node: this.add(at), at };
  }
  drop(...nodes: number[]): void {
    this.members = new Map([...this.members].filter(([node]) => !nodes.includes(node)));
  }
}

/** Returns undefined, and leaves the members as they are, if it isn't possible in this cluster. */
type Episode = (draft: Draft) => Step[] | undefined;

const settle: Step = { do: "settle" };

const joinNode: Episode = (draft) => {
  const node = draft.pick(draft.nodes.filter((node) => draft.rackOf(node).length < 3));
  if (node === undefined || draft.nodes.length >= NODES_MAX) return undefined;
  const [datacenter, rack] = draft.members.get(node)!;
  return [draft.join(datacenter, rack)];
};
const joinRack: Episode = (draft) => {
  const datacenter = draft.pick(draft.datacenters)!;
  const rack = ["rack1", "rack2", "rack3", "rack4"].find((name) => !draft.racksOf(datacenter).includes(name));
  return rack === undefined || draft.nodes.length >= NODES_MAX ? undefined : [draft.join(datacenter, rack)];
};
const removeNode: Episode = (draft) => {
  const node = draft.pickRemovable();
  if (node === undefined) return undefined;
  draft.drop(node);
  return [{ do: "remove", node }];
};
const change: Episode = (draft) => draft.pick([joinNode, joinNode, joinRack, removeNode, removeNode])(draft);

const removeDatacenter = (isLost: boolean): Episode => (draft) => {
  if (draft.datacenters.length < 2) return undefined;
  const datacenter = draft.pick(draft.datacenters)!;
  const nodes = draft.nodesOf(datacenter);
  draft.drop(...nodes);
  return [...isLost ? [draft.end(nodes), draft.wait(5000)] : [], { do: "removeDatacenter", datacenter }];
};

/** Cuts off a node, a rack or a datacenter, or cuts a single link. */
function cut(draft: Draft, nodes: readonly number[]): Step {
  const [node, other] = draft.shuffled(nodes) as [number, ...number[]];
  const place = draft.members.get(node);
  const how = place === undefined ? "node" : draft.pick(["node", "link", "rack", "rack", "datacenter"]);
  if (how === "link" && other !== undefined) return { do: "cut", nodes: [node], from: [other] };
  if (how === "datacenter" && draft.datacenters.length > 1) return { do: "cut", nodes: draft.nodesOf(place![0]) };
  return { do: "cut", nodes: how === "rack" ? draft.rackOf(node) : [node] };
}
const shortWait = (draft: Draft) => draft.wait(2000, 8000, 30_000);
/** Longer than any timeout of a node. */
const longWait = (draft: Draft): Step => ({ do: "wait", ms: 61_000 + draft.random.below(15_000) });

const cutAtRest = (wait: (draft: Draft) => Step): Episode => (draft) =>
  draft.nodes.length < 2 ? undefined : [cut(draft, draft.nodes), wait(draft)];

const cutDuringChange = (wait: (draft: Draft) => Step): Episode => (draft) => {
  const before = draft.nodes;
  const steps = change(draft);
  if (steps === undefined) return undefined;
  return draft.pick([true, false])
    ? [cut(draft, before), draft.wait(3000), ...steps, wait(draft)]
    : [...steps, draft.wait(100, 1000, 4000), cut(draft, [...new Set([...before, ...draft.nodes])]), wait(draft)];
};

/** `fault` gets the nodes from before and after the change. */
const atDecision = (fault: (draft: Draft, nodes: readonly number[]) => Step[]): Episode => (draft) => {
  const before = draft.nodes;
  const steps = change(draft);
  const moment = { do: "awaitFrozen", count: draft.pick([1, 2, 2]), messages: draft.random.below(5) } as const;
  return steps && [...steps, moment, ...fault(draft, [...new Set([...before, ...draft.nodes])])];
};

function startAll(draft: Draft, nodes: readonly number[]): Step {
  return { do: "start", nodes: draft.shuffled(nodes), gapMs: draft.pick([0, 300, 2000, 6000]) };
}

const episodes = {
  "join-node": joinNode,
  "join-rack": joinRack,
  "remove-node": removeNode,
  "remove-dead-node": (draft) => {
    const node = draft.pickRemovable(draft.isDurable ? 2 : 3);
    if (node === undefined) return undefined;
    draft.drop(node);
    return [draft.end([node]), draft.wait(5000), { do: "remove", node }];
  },
  "replace-node": (draft) => {
    const node = draft.pick(draft.nodes.filter((node) => draft.rackCountAt(node) >= 3));
    if (node === undefined) return undefined;
    const by = draft.add(draft.members.get(node)!);
    draft.drop(node);
    return [...draft.pick([true, false]) ? [draft.end([node]), draft.wait(5000)] : [], { do: "replace", node, by }];
  },
  "join-datacenter": (draft) => {
    const racks = draft.isDurable ? draft.pick([1, 2, 3]) : 3;
    if (draft.datacenters.length > 1 || draft.nodes.length + racks > NODES_MAX) return undefined;
    const datacenter = draft.newDatacenter();
    return Array.from({ length: racks }, (_, i) => draft.join(datacenter, `rack${i + 1}`));
  },
  "remove-datacenter": removeDatacenter(false),
  "remove-lost-datacenter": removeDatacenter(true),
  "overlapping-changes": (draft) => {
    const first = change(draft);
    return first && [...first, draft.wait(0, 1000, 5000), ...change(draft) ?? []];
  },
  "removed-node-starts": (draft) => {
    const node = draft.pickRemovable();
    return node === undefined ? undefined : [{ do: "remove", node }, settle, { do: "rejoin", node }];
  },

  "restart-node": (draft) => [draft.end([draft.pick(draft.nodes)!]), draft.wait(0, 3000, 20_000)],
  "restart-all": (draft) => {
    if (!draft.isDurable) return undefined;
    const { nodes } = draft;
    const ends = draft.pick([true, false])
      ? [draft.end(nodes)]
      : draft.shuffled(nodes).flatMap((node) => [draft.end([node]), draft.wait(1500)]);
    return [...ends, startAll(draft, nodes)];
  },
  "restart-during-change": (draft) => {
    const before = draft.nodes;
    const steps = change(draft);
    if (steps === undefined) return undefined;
    const all = [...new Set([...before, ...draft.nodes])];
    const nodes = draft.isDurable && draft.pick([true, false, false]) ? all : [draft.pick(all)!];
    return [...steps, draft.wait(100, 1000, 4000), draft.end(nodes), draft.wait(0, 5000), startAll(draft, nodes)];
  },
  "kill-at-decision": atDecision((draft, all) => {
    const nodes = draft.shuffled(all).slice(0, draft.isDurable ? 1 + draft.random.below(all.length) : 1);
    return [{ do: "kill", nodes }, draft.wait(0, 8000), startAll(draft, nodes)];
  }),
  "cut-at-decision": atDecision((draft, all) => [cut(draft, all), shortWait(draft)]),
  "cut-and-kill-at-decision": atDecision((draft, all) => {
    const nodes = draft.shuffled(all).slice(0, draft.isDurable ? 1 + draft.random.below(all.length) : 1);
    return [cut(draft, all), { do: "kill", nodes }, startAll(draft, nodes), shortWait(draft)];
  }),
  "newer-seeds": (draft) => {
    const node = draft.pick(draft.nodes)!;
    const steps = joinNode(draft);
    return steps && [draft.end([node]), ...steps, draft.wait(5000, 15_000), { do: "updateFiles" }];
  },
  "partial-seeds": (draft) => {
    const [node, ...others] = draft.shuffled(draft.nodes) as [number, ...number[]];
    if (others.length === 0) return undefined;
    const seeds = others.slice(0, draft.random.below(others.length));
    const started = [{ do: "setSeeds", node, seeds }, { do: "start", nodes: [node] }] as const;
    return [draft.end([node]), ...started, draft.wait(5000, 20_000)];
  },
  "stale-seeds": (draft) => {
    const seeds = draft.nodes;
    const steps = change(draft);
    if (steps === undefined) return undefined;
    const node = draft.pick(seeds.filter((node) => draft.members.has(node)))!;
    const started = [{ do: "setSeeds", node, seeds }, { do: "start", nodes: [node] }] as const;
    return [...steps, settle, draft.end([node]), ...started, draft.wait(5000, 20_000)];
  },

  "empty-disk": (draft) => {
    const node = draft.pick(draft.nodes.filter((node) => draft.rackCountAt(node) >= 2));
    return node === undefined ? undefined : [draft.end([node]), { do: "wipe", nodes: [node] }, draft.wait(3000)];
  },
  "empty-majority": (draft) => {
    const survivor = draft.pick(draft.nodes.filter((node) => draft.rackCountAt(node) >= 3));
    if (survivor === undefined || !draft.isDurable) return undefined;
    const nodes = draft.nodesOf(draft.members.get(survivor)![0]);
    const emptied = nodes.filter((node) => !draft.rackOf(survivor).includes(node));
    return [
      { do: "pauseClients" },
      draft.end(nodes),
      { do: "wipe", nodes: emptied },
      // Empty nodes that list only each other are a new cluster.
      { do: "setSeeds", node: emptied[0]!, seeds: draft.nodes },
      { do: "resumeClients" },
      startAll(draft, emptied),
      draft.wait(15_000),
    ];
  },
  "wrong-data": (draft) => {
    if (!draft.isDurable) return undefined;
    const all = draft.shuffled(draft.nodes);
    const data = draft.pick(["other-cluster", "swapped", "other-hash", "other-hash-tag"]);
    // A node that is alone with the data of another cluster is that cluster, at a new address.
    // Of two nodes, neither can tell which one has the wrong data.
    if (all.length < (data === "other-cluster" ? 3 : data === "swapped" ? 2 : 1)) return undefined;
    const nodes = all.slice(0, data === "other-cluster" ? 1 : data === "swapped" ? 2 : draft.pick([1, all.length]));
    // With one node per rack, the hash places no keys.
    const isSharded = all.some((node) => draft.rackOf(node).length > 1);
    if (data.startsWith("other-hash") && !isSharded) return undefined;
    return [draft.end(draft.pick([all, nodes])), { do: "startWith", nodes, data }];
  },

  "cut": cutAtRest(shortWait),
  "long-cut": cutAtRest(longWait),
  "cut-during-change": cutDuringChange(shortWait),
  "long-cut-during-change": cutDuringChange(longWait),

  "password": () => [{ do: "rotatePassword" }],
  // A node that was never in a cluster stores no settings, like Redis.
  "keyspace-events": ({ layout, nodes }) =>
    layout.store === "redis" || nodes.length < 2 ? undefined : [{ do: "enableEvents" }],
} satisfies Readonly<Record<string, Episode>>;

/** `stale-files`: with gossip, the operator never updates `dyn_seeds`, and may list only one seed. */
export type Feature = keyof typeof episodes | "stale-files";
export const features = [...Object.keys(episodes), "stale-files"] as readonly Feature[];

export interface RandomPlan extends Plan {
  /** The names of its episodes, by their numbers. */
  readonly episodes: ReadonlyMap<number, Feature>;
}

/** `skipped`: the numbers of episodes to leave out. The others stay the same as far as the members allow. */
export function generate(seed: number, allowed = features, skipped: readonly number[] = []): RandomPlan {
  const random = new SeededRandom(seed);
  const hasStaleFiles = random.below(2) === 0 && allowed.includes("stale-files");
  const draft = new Draft(randomLayout(random, hasStaleFiles));
  const names = allowed.filter((name) => name !== "stale-files");
  const [steps, chosen] = [[] as Step[], new Map<number, Feature>()];
  for (let number = 1, count = 1 + random.below(EPISODES_MAX); number <= count; number++) {
    draft.random = new SeededRandom(random.below(2 ** 32));
    if (skipped.includes(number)) continue;
    const before = draft.members;
    for (const index of draft.shuffled([...names.keys()])) {
      const episode = (episodes[names[index]!] as Episode)(draft);
      if (episode === undefined) continue;
      chosen.set(number, names[index]!);
      steps.push(...episode, settle);
      break;
    }
    if (hasGossip(draft.layout) && !hasStaleFiles && draft.members !== before) steps.push({ do: "updateFiles" });
  }
  return { layout: draft.layout, steps: steps.slice(0, steps.lastIndexOf(settle) + 1), episodes: chosen };
}

function randomLayout(random: SeededRandom, hasStaleFiles: boolean): Layout {
  const pick = <const T>(...values: readonly T[]) => values[random.below(values.length)]!;
  const store = pick("file", "file", "file", "redis", "redis", "memory");
  const racks = () => store === "memory" ? 3 : pick(1, 2, 3, 3);
  return {
    datacenters: pick(1, 1, 1, 2) === 1 ? [[racks(), pick(1, 1, 2)]] : [[racks(), 1], [racks(), 1]],
    store,
    discovery: pick("reload", "provider", "gossip", hasStaleFiles ? "gossip-one-seed" : "gossip"),
    delayMs: pick(1, 1, 5, 20),
    ...pick(true, false) ? { copyRate: 2048 } : {},
  };
}
