/**
 * Registers the tests of a framework that uses Redis. It runs on the README's cluster or that of the production
 * checklist, and on one layout with Redis servers or several owners. `TURN=2` takes the next, and `LAYOUTS=all` all.
 *
 *     testFramework("bull", {
 *       "retries failed jobs": async ([first, second]) => {
 *         const queue = new Bull("jobs", { redis: { port: first }, prefix: "{bull}" });
 *         ...
 *       },
 *     });
 */
import { caFileIn } from "../../conf/tools/torture/checklist.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { startChecklistCluster, startTunnel } from "./cluster/checklist.ts";
import { startReadmeCluster } from "./cluster/documented.ts";
import { Machine } from "./cluster/machine.ts";
import { Regions, TWO_DATACENTERS } from "./cluster/regions.ts";
import { startRedis, testWith } from "./real_servers.ts";
import { RespClient } from "./resp_client.ts";
import { startEmbeddedCluster, startEmbeddedNode, startEngineNode, startRacks, untilReady } from "./test_node.ts";
import { halfInTurn, inTurn } from "./turn.ts";
import { UpgradedRacks } from "./upgrade.ts";
import { startTwoPerRack } from "./two_per_rack.ts";

const NEWEST = "redis-server-8.8";

/** The client ports of two nodes on 127.0.0.1. If there is only one node, both are the same. */
export type Ports = readonly [number, number] & {
  /** Set if these are tunnels, which a client that discovers nodes would bypass: the nodes' own URLs, for redis-py. */
  readonly directUrls?: readonly string[];
};

export interface FrameworkOptions<Programs> {
  /** Programs and libraries that it needs besides Redis (`packages` of real_servers.ts). */
  readonly needs?: readonly string[];
  /** False if the framework leaves timers or sockets behind after it is closed. */
  readonly sanitize?: boolean;
  /** For the rack of two nodes. Default: `hash_tag: "{}"`. */
  readonly rack?: Partial<Pick<Conf, "hashTag" | "hashTagPrefixes">>;
  /** Keeps the framework busy until the key `upgraded` exists. Meanwhile the servers of three racks are replaced. */
  readonly duringUpgrade?: (ports: Ports, programs: Programs) => Promise<void>;
  /** True to also run it in two regions with the defaults, at a node in each. */
  readonly inRegions?: boolean;
  /** Starts programs for all features, such as workers. */
  start?(ports: Ports): Promise<Programs>;
}

interface Layout {
  readonly name: string;
  readonly needs?: readonly string[];
  /** Puts all that it starts on `stack`. `rack`: that of `FrameworkOptions`. */
  start(stack: AsyncDisposableStack, rack: Partial<Conf>): Promise<Ports>;
}

const bothAt = ({ port }: { readonly port: number }): Ports => [port, port];

async function startRack(stack: AsyncDisposableStack, settings: Partial<Conf>): Promise<Ports> {
  const servers = [stack.use(await startRedis()), stack.use(await startRedis())];
  const [first, second] = await startRacks([servers], settings);
  return [stack.use(first!).port, stack.use(second!).port];
}

const readmeCluster: Layout = {
  name: "the README's cluster",
  async start(stack) {
    const machines = stack.use(await startReadmeCluster());
    return [machines.get("a").port, machines.get("b").port];
  },
};

const checklistCluster: Layout = {
  name: "the production checklist's cluster",
  async start(stack) {
    const machines = stack.use(await startChecklistCluster());
    const [a, b] = [machines.get("a"), machines.get("b")];
    const directUrls = [a, b].map(({ disk, port, login }) =>
      `rediss://${login!.user}:${login!.password}@127.0.0.1:${port}?ssl_ca_certs=${caFileIn(disk)}`
    );
    return Object.assign([stack.use(startTunnel(a)).port, stack.use(startTunnel(b)).port] as const, { directUrls });
  },
};

const twoRegions: Layout = {
  name: "two regions",
  async start(stack) {
    const regions = stack.use(await Regions.start("datacenter", TWO_DATACENTERS));
    return [regions.nodesIn("eu")[0]!.ports.clients, regions.nodesIn("us")[0]!.ports.clients];
  },
};

const withOneOwner: readonly Layout[] = [
  {
    name: "one node",
    needs: ["redis-server"],
    start: async (stack) => bothAt(stack.use(await startEngineNode(stack.use(await startRedis())))),
  },
  { name: "the embedded engine", start: async (stack) => bothAt(stack.use(await startEmbeddedNode())) },
  {
    name: "three racks",
    async start(stack) {
      const nodes = (await startEmbeddedCluster(3)).map((node) => stack.use(node));
      // At dc_one, an election that a busy machine delays is like a partition: two nodes can count on their own.
      await untilReady(nodes);
      return [nodes[0]!.port, nodes[1]!.port];
    },
  },
  { name: "a rack of two nodes", needs: ["redis-server"], start: startRack },
];

const twoWorkers: Layout = {
  name: "two workers, without hash tags",
  async start(stack) {
    const machine = stack.use(new Machine());
    await machine.startWith({ workers: 2 });
    return bothAt(machine);
  },
};

const withSeveralOwners: readonly Layout[] = [
  { name: "a rack of two nodes, without hash tags", needs: ["redis-server"], start: (stack) => startRack(stack, {}) },
  {
    name: "three racks of two nodes, without hash tags",
    async start(stack) {
      const { ports } = stack.use(await startTwoPerRack(false));
      return [ports[0]!, ports[3]!];
    },
  },
  ...Deno.build.os === "linux" ? [twoWorkers] : [],
];

function layoutsOf(framework: string): readonly Layout[] {
  const others = Deno.env.get("LAYOUTS") === "all" ? [...withOneOwner, ...withSeveralOwners] : [
    inTurn(framework, [
      ...withOneOwner.filter(({ needs }) => needs?.includes("redis-server")),
      ...withSeveralOwners,
    ])!,
  ];
  return [...halfInTurn(framework, [readmeCluster, checklistCluster]), ...others];
}

type Features<Programs> = Readonly<Record<string, (ports: Ports, programs: Programs) => Promise<void>>>;

/** `testFramework` for a feature of the product itself, whose code differs between the layouts. It has all rights. */
export function testOnAllLayouts(name: string, features: Features<unknown>, options: FrameworkOptions<never> = {}) {
  testFramework(name, features, options, [readmeCluster, ...withOneOwner, ...withSeveralOwners]);
}

/** Each of `features` is a step of all tests. */
export function testFramework<Programs extends AsyncDisposable>(
  name: string,
  features: Features<Programs>,
  given: FrameworkOptions<Programs> = {},
  layouts = layoutsOf(name),
): void {
  const { needs = [], sanitize = true, rack = { hashTag: "{}" }, duringUpgrade, start } = given;
  const options = { sanitizeOps: sanitize, sanitizeResources: sanitize };
  for (const layout of given.inRegions ? [...layouts, twoRegions] : layouts) {
    testWith([...layout.needs ?? [], ...needs], `${name} on ${layout.name}`, async (test) => {
      await using stack = new AsyncDisposableStack();
      const ports = await layout.start(stack, rack);
      const programs = stack.use(await start?.(ports));
      for (const [feature, fn] of Object.entries(features)) await test.step(feature, () => fn(ports, programs!));
    }, options);
  }
  if (duringUpgrade === undefined) return;
  testWith(["redis-server", NEWEST, ...needs], `${name} while the servers of three racks are upgraded`, async () => {
    await using racks = await UpgradedRacks.start("redis-server");
    const ports = [racks.nodes[0]!.port, racks.nodes[1]!.port] as const;
    await using programs = await start?.(ports);
    const upgrade = async () => {
      await racks.replaceAll(NEWEST);
      using client = await RespClient.connect(ports[0]);
      await client.call("SET", "upgraded", 1);
    };
    await Promise.all([duringUpgrade(ports, programs!), upgrade()]);
    await racks.assertEqualKeys();
  }, options);
}
