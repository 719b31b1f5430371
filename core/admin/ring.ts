/** The data size and the free capacity of the nodes: `/ring` for `dynomite ring plan`, and `/capacity`. */
import type { CapacityBody, RingBody } from "../reports/admin_bodies.ts";
import { daysLeft, findLimits } from "../contracts/capacity.ts";
import { machineTime } from "../system/clock.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode } from "./admin_node.ts";
import { findUsage } from "./capacity_metrics.ts";
import { json } from "./responses.ts";

const ASK_MS = 1_000;

/** `/ring` */
export async function showRing(node: AdminNode): Promise<Response> {
  const { options, parts, topology, ringChanges, verifier, states, datacenters } = node;
  // The connections to a lost datacenter stay open for a while, and its removal must not wait for their timeouts.
  const isReached = (address: string) => states.of(address) !== "DOWN" && !datacenters.isCutOff(address);
  const valueOf = (name: string) => options.configuration?.find((setting) => setting.name === name)?.value;
  const provider = valueOf("dyn_seed_provider") ?? "simple_provider";
  const problem = ringChanges.problem ?? null;
  const body: RingBody = {
    self: addressOf(topology.local),
    gossip: parts.gossip !== undefined,
    seed_provider: provider,
    seed_file: provider === "file_provider" ? valueOf("dyn_seed_file") ?? null : null,
    problem,
    size: problem === null ? await verifier.estimateSize() ?? null : null,
    room: problem === null ? await findRoom(verifier, isReached) : {},
  };
  return json(body);
}

/** `/capacity`. Nodes don't report the memory of their servers, so the servers are queried now. */
export async function showCapacity(node: AdminNode): Promise<Response> {
  const [nodes, usage] = await Promise.all([findCapacity(node), findUsage(node)]);
  const { hits = NaN, misses = NaN, evicted = NaN } = usage ?? {};
  if (Number.isNaN(hits + misses + evicted)) return json(nodes);
  const own = addressOf(node.topology.local);
  return json(nodes.map((one) => one.node === own ? { ...one, cache: { hits, misses, evicted } } : one));
}

export async function findCapacity({ topology, insight, verifier, clock, states }: AdminNode): Promise<CapacityBody> {
  const nodes = topology.nodes.map(addressOf).filter((node) => states.of(node) !== "DOWN");
  const reported = new Map(nodes.map((node) => [node, insight.reportOf(node)?.capacity]));
  const asked = await verifier.findMemory((node) => reported.get(node)?.memory === undefined, ASK_MS);
  return nodes.map((node) => {
    const { memory = asked.get(node), cache, disk, damage, expiresAt } = reported.get(node) ?? {};
    return {
      node,
      memory_bytes: memory?.usedBytes ?? null,
      memory_limit_bytes: memory?.limitBytes || null,
      disk_bytes: disk?.usedBytes ?? null,
      disk_limit_bytes: disk?.limitBytes ?? null,
      certificate_days: expiresAt === undefined ? null : daysLeft(expiresAt, machineTime(clock)),
      ...cache && { cache },
      problems: findLimits({ memory, disk, damage, expiresAt }, machineTime(clock)),
    };
  });
}

async function findRoom(
  verifier: AdminNode["verifier"],
  isWanted: (node: string) => boolean,
): Promise<Record<string, number>> {
  const limited = [...await verifier.findMemory(isWanted)].filter(([, { limitBytes, makesRoom }]) =>
    limitBytes && !makesRoom
  );
  return Object.fromEntries(limited.map(([node, one]) => [node, Math.max(0, one.limitBytes - one.usedBytes)]));
}
