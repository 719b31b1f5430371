/**
 * The cluster of the README: nodes with `--host`, `--data`, `--join` and `--secret`, and the defaults that these imply.
 * It has one sequence of faults, in which the members change at regular intervals:
 *
 *     |- node2 frozen -| |- node4 joins -| |- node1 cut off -| |- power -| |- node5 replaces node3 -| ...
 */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { DenoTransport } from "../../../core/net/deno_transport.ts";
import { UnsupportedRuntime } from "../../../core/net/tls.ts";
import { nodeFileOf, readNodeFile } from "../../options/node_file.ts";
import { tlsOfSecrets } from "../../setup/secret_network.ts";
import { consistency } from "../../options/value_types.ts";
import type { Layout, LayoutOptions, Machine } from "./layout.ts";
import { NODES_MAX, peerAddressOf } from "./ports.ts";
import {
  blackoutCard,
  type Card,
  deckOf,
  isolate,
  linkCards,
  nodeCards,
  pick,
  planSequence,
  type Schedule,
  type ScheduleOptions,
  withSickNodes,
} from "./schedule.ts";

const RACKS = 3;
const PAUSE_MS = { min: 500, max: 1_500 };
/** When the members change. All four kinds of change fit in the first minute. */
const CHANGE_MS = { first: 4_000, interval: 13_000 };

/** False if the runtime is too old for `--host`. */
export async function canJoin(): Promise<boolean> {
  try {
    await tlsOfSecrets([crypto.randomUUID()], new DenoTransport());
    return true;
  } catch (error) {
    if (error instanceof UnsupportedRuntime) return false;
    throw error;
  }
}

/** The flags of a node with `--host`, except those for clients and for joining. */
export function commonFlags(node: Machine, { redisServer, memcached, workers = 1 }: LayoutOptions): string[] {
  const { ports, files } = node;
  return [
    ["--host", peerAddressOf(node), "--data", files.data],
    ["--stats-port", ports.stats, "--proxy-offset", ports.proxyOffset],
    (redisServer ?? memcached?.server) === undefined ? [] : ["--servers", `127.0.0.1:${ports.server}`],
    memcached === undefined ? [] : ["--set", "data_store=memcached"],
    workers === 1 ? [] : ["--workers", workers],
  ].flat().map(String);
}
export function levelFlags({ level }: LayoutOptions): string[] {
  if (level === Consistency.Quorum) return [];
  return ["read", "write"].flatMap((kind) => ["--set", `${kind}_consistency=${consistency.format(level)}`]);
}

export function joinLayout(options: LayoutOptions): Layout {
  const { nodesPerRack, redisServer, memcached, workers = 1 } = options;
  const server = redisServer ?? memcached?.server;
  const indexes = Array.from({ length: NODES_MAX }, (_, index) => index);
  const count = RACKS * nodesPerRack;
  let secret: string | undefined;
  return {
    summary:
      `${count} ${memcached ? "Memcached " : ""}nodes${
        workers === 1 ? "" : ` of ${workers} workers`
      } with --host and --join` +
      (server === undefined ? "" : ` in front of ${server}`),
    redisServer,
    memcached,
    workers,
    nodes: indexes.map((index) => ({ name: `node${index + 1}`, datacenter: "dc1" })),
    startOrder: indexes.slice(0, count).map((index) => [index]),
    copies: RACKS,
    configure(node, members) {
      const flags = [...commonFlags(node, options), "--port", String(node.ports.clients)];
      const contact = members.find(({ index }) => index !== node.index);
      // The first node generates the secret, and the others inherit its consistency levels.
      if (contact === undefined) return [...flags, ...levelFlags(options)];
      secret ??= readNodeFile(nodeFileOf(contact.files.data))!.inherited.secret!;
      // The founder has no --join: after losing its disk, it waits for the members to contact it.
      if (node.index === 0 && members.includes(node)) return [...flags, "--secret", secret];
      return [...flags, "--join", peerAddressOf(contact), "--secret", secret];
    },
    planFaults: (options) => planFaults(indexes.slice(0, count), indexes.slice(count), options),
  };
}

function planFaults(members: readonly number[], unused: number[], options: ScheduleOptions): Schedule {
  const { random } = options;
  // A new node joins the first of the racks with the fewest nodes.
  const racks = [...Map.groupBy(members, (index) => index % RACKS).values()];
  const drawFault = deckOf([
    ...nodeCards(racks, racks, options),
    ...linkCards(() => isolate(pick(racks.flat(), random), racks), 4_000, random),
    blackoutCard(racks, random),
  ], random);
  const drawChange = deckOf(changeCards(racks, unused, options), random);
  let changeAt = CHANGE_MS.first;
  const draw = withSickNodes(racks, options, (startMs) => {
    if (startMs < changeAt) return drawFault();
    changeAt += CHANGE_MS.interval;
    return drawChange();
  });
  return [planSequence(options, PAUSE_MS, draw)];
}

/** Each card updates `racks` and `unused`. The address of a node that has left is used again as late as possible. */
function changeCards(
  racks: readonly number[][],
  unused: number[],
  { random, canFreeze }: ScheduleOptions,
): readonly Card[] {
  const leave = (rack: number[], ...successor: number[]) => {
    const [leaving] = rack.splice(random.below(rack.length), 1, ...successor);
    unused.push(leaving!);
    return leaving!;
  };
  const swap = () => {
    const joining = unused.shift()!;
    return [leave(pick(racks, random), joining), joining] as const;
  };
  // Joins and removals alternate, so that the replication factor stays 3.
  const resize: Card = () => {
    const [first, second] = racks as [number[], number[]];
    if (first.length > second.length) {
      return [{ kind: "remove", nodes: [leave(first)], isDown: random.below(2) === 0 }, 4_000, 4_000];
    }
    first.push(unused.shift()!);
    return [{ kind: "join", nodes: [first.at(-1)!] }, 3_000, 3_000];
  };
  return [
    resize,
    resize,
    () => [{ kind: "replace", nodes: swap(), isDown: random.below(2) === 0 }, 6_000, 6_000],
    () => [{ kind: "spare", nodes: swap(), wakesUp: canFreeze && random.below(2) === 0 }, 6_000, 6_000],
  ];
}
