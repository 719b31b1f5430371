/**
 * Registers the tests of a framework that uses Redis: with a node in front of Redis, with the embedded engine, with a
 * rack of two nodes, each in front of its own Redis, with three racks of one node and of two, and with two workers.
 *
 *     testFramework("bull", {
 *       "retries failed jobs": async ([first, second]) => {
 *         const queue = new Bull("jobs", { redis: { port: first }, prefix: "{bull}" });
 *         ...
 *       },
 *     });
 */
import { until } from "./program.ts";
import type { Conf } from "../../conf/schema.ts";
import { Machine } from "./machine.ts";
import { startRedis, testWith } from "./real_servers.ts";
import { RespClient } from "./resp_client.ts";
import { startEmbeddedCluster, startEmbeddedNode, startEngineNode, startRacks } from "./test_node.ts";
import { UpgradedRacks } from "./upgrade.ts";
import { startTwoPerRack } from "./two_per_rack.ts";

const NEWEST = "redis-server-8.8";

/** The client ports of two nodes on 127.0.0.1. If there is only one node, both are the same. */
export type Ports = readonly [number, number];

export interface FrameworkOptions<Programs> {
  /** Programs and libraries that it needs besides Redis (`packages` of real_servers.ts). */
  readonly needs?: readonly string[];
  /** False if the framework leaves timers or sockets behind after it is closed. */
  readonly sanitize?: boolean;
  /** For the rack of two nodes. Default: `hash_tag: "{}"`. */
  readonly rack?: Partial<Pick<Conf, "hashTag" | "hashTagPrefixes">>;
  /** Keeps the framework busy until the key `upgraded` exists. Meanwhile the servers of three racks are replaced. */
  readonly duringUpgrade?: (ports: Ports, programs: Programs) => Promise<void>;
  /** Starts programs for all features, such as workers. */
  start?(ports: Ports): Promise<Programs>;
}

/** Each of `features` is a step of all tests. */
export function testFramework<Programs extends AsyncDisposable>(
  name: string,
  features: Readonly<Record<string, (ports: Ports, programs: Programs) => Promise<void>>>,
  given: FrameworkOptions<Programs> = {},
): void {
  const { needs = [], sanitize = true, rack = { hashTag: "{}" }, duringUpgrade, start } = given;
  const options = { sanitizeOps: sanitize, sanitizeResources: sanitize };
  const run = async (test: Deno.TestContext, ports: Ports) => {
    await using programs = await start?.(ports);
    for (const [feature, fn] of Object.entries(features)) await test.step(feature, () => fn(ports, programs!));
  };
  testWith(["redis-server", ...needs], `${name} on one node`, async (test) => {
    await using engine = await startRedis();
    await using node = await startEngineNode(engine);
    await run(test, [node.port, node.port]);
  }, options);
  testWith(needs, `${name} on the embedded engine`, async (test) => {
    await using node = await startEmbeddedNode();
    await run(test, [node.port, node.port]);
  }, options);
  testWith(needs, `${name} on three racks`, async (test) => {
    const [first, second, third] = await startEmbeddedCluster(3);
    await using _first = first!;
    await using _second = second!;
    await using _third = third!;
    // At dc_one, an election that a busy machine delays is like a partition: two nodes can count on their own.
    await until(
      "all nodes are ready",
      () => [first!, second!, third!].every(({ running }) => running.node.insight.whyNotReady() === undefined),
    );
    await run(test, [first!.port, second!.port]);
  }, options);
  const runOnRack = async (test: Deno.TestContext, settings: Partial<Conf>) => {
    await using firstEngine = await startRedis();
    await using secondEngine = await startRedis();
    const [first, second] = await startRacks([[firstEngine, secondEngine]], settings);
    await using _first = first!;
    await using _second = second!;
    await run(test, [first!.port, second!.port]);
  };
  testWith(["redis-server", ...needs], `${name} on a rack of two nodes`, (test) => runOnRack(test, rack), options);
  testWith(["redis-server", ...needs], `${name} on a rack of two nodes, without hash tags`, (test) => {
    return runOnRack(test, {});
  }, options);
  testWith(needs, `${name} on three racks of two nodes, without hash tags`, async (test) => {
    await using cluster = await startTwoPerRack(false);
    await run(test, [cluster.ports[0]!, cluster.ports[3]!]);
  }, options);
  if (Deno.build.os === "linux") {
    testWith(needs, `${name} on two workers, without hash tags`, async (test) => {
      await using machine = new Machine();
      await machine.start({ workers: 2 });
      await run(test, [machine.port, machine.port]);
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
