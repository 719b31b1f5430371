/** What an operator sees of a node, through its stats port. */
import { type Finding, status } from "../../../conf/cli/status/status.ts";
import { ownerBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { addressOf } from "../../../core/system/transport.ts";
import type { Machine } from "../operator/machine.ts";
import { captureConsole } from "../operator/simulate.ts";

/** Nodes are given as `host:port`. */
export interface Shard {
  readonly primary: string | null;
  readonly replicas: readonly string[];
}

/** The shards of the machine's datacenter. */
export async function shardsAt(machine: Machine): Promise<Shard[]> {
  const { placements, datacenters } = await machine.adminClient().getObject("/topology", topologyBody);
  const local = datacenters.map(({ racks }) => racks.flatMap(({ nodes }) => nodes.map(addressOf))).find((nodes) =>
    nodes.includes(machine.address)
  )!;
  return placements!.map(({ primary, replicas }) => ({ primary, replicas: replicas!.map(({ node }) => node) }))
    .filter(({ replicas }) => local.includes(replicas[0]!));
}

/** The greatest lag that any of the `observers` reports of the machine's replicas. */
export async function lagMsOf(machine: Machine, observers: readonly Machine[]): Promise<number> {
  let lagMs = 0;
  for (const observer of observers) {
    const { datacenters } = await observer.adminClient().getObject("/topology", topologyBody);
    const nodes = datacenters.flatMap(({ racks }) => racks.flatMap(({ nodes }) => nodes));
    lagMs = Math.max(lagMs, nodes.find((node) => addressOf(node) === machine.address)?.replicas?.lag_ms ?? 0);
  }
  return lagMs;
}

/** Finds `count` keys of a shard that begin with `prefix`. */
export async function keysOf(
  machine: Machine,
  { replicas }: Pick<Shard, "replicas">,
  prefix: string,
  count: number,
): Promise<string[]> {
  const keys = [];
  for (let i = 0; keys.length < count; i++) {
    const { key, owners } = await machine.adminClient().getObject(`/owner?key=${prefix}-${i}`, ownerBody);
    if (replicas.every((replica) => owners.map(addressOf).includes(replica))) keys.push(key);
  }
  return keys;
}

/** Runs `dynomite status --json`. Only one call at a time is possible. */
export async function statusAt(machine: Machine): Promise<Finding[]> {
  let output = "";
  using _output = captureConsole((line) => output += line);
  await status.run({ json: true }, machine.adminClient());
  return JSON.parse(output).findings;
}
