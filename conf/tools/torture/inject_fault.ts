/** Carries out the faults of a schedule. */
import { assert } from "../../../core/lib/assert.ts";
import { sleep } from "../../../core/system/clock.ts";
import { bytes } from "../../cli/shared/format.ts";
import { changeMembers } from "./change_members.ts";
import type { Cluster, ClusterNode } from "./cluster.ts";
import { type Fault, isMemberChange, victimsOf } from "./fault.ts";
import { findRingChange } from "./health.ts";
import { failPower, snapshotVolume } from "./power_failure.ts";
import { sicken } from "./sickness.ts";

/** How long a rack misses writes before a power failure: enough for the others to replace it as the primary. */
const BEHIND_MS = 1_500;
/** How long the racks without the latest writes run alone after a power failure: enough for an election. */
const ALONE_MS = 2_500;
/** Enough for a process to stop, and for its peers to hear of the writes that follow its snapshot. */
const [FREEZE_MS, SNAPSHOT_AGE_MS] = [50, 3_000];

export interface FaultContext {
  readonly cluster: Cluster;
  /** Waits for the planned duration of the fault. */
  hold(): Promise<void>;
  /** Prints a line of progress. */
  report(line: string): void;
}

/**
 * Returns when the fault has ended, and the nodes that it has stopped are ready again.
 *
 * @throws {ClusterError} if a node fails to stop or to become ready, or if the ring doesn't change.
 */
export async function injectFault(fault: Fault, context: FaultContext): Promise<void> {
  const { cluster, hold, report } = context;
  assert(fault.kind !== "move", "moves run beside the faults");
  if (isMemberChange(fault)) return await changeMembers(cluster, fault, report);
  const nodes = victimsOf(fault).map((index) => cluster.nodes[index]!);
  switch (fault.kind) {
    case "kill":
      await cluster.kill(nodes);
      if (fault.deletesData) await Promise.all(nodes.map((node) => cluster.wipe(node)));
      await hold();
      return await cluster.start(nodes);
    case "power":
      return await cutPower(nodes, fault.rollsBack === true, context);
    case "restart":
      // Like an operator's script, it relies on `/readyz` alone to know that the next node may follow.
      for (const node of nodes) {
        await cluster.terminate(node);
        if (fault.deletesData) await cluster.wipe(node);
        await cluster.start([node]);
      }
      return;
    case "blackout":
      await cutPowerOfFiles((fault.unpowered ?? []).map((index) => cluster.nodes[index]!), nodes, context);
      await hold();
      for (const node of nodes) {
        await cluster.launch(node);
        await cluster.awaitPath(node, "/healthz");
      }
      return await cluster.awaitReplicas();
    case "ring":
      return await leaveAndReturn(cluster, nodes[0]!, nodes[1]!, fault.delayMs);
    case "sick":
      return await sicken(cluster, nodes[0]!, fault.symptom, hold());
    case "freeze":
      for (const { process } of nodes) process.freeze();
      await hold();
      for (const { process } of nodes) await process.thaw();
      return;
    default: {
      const { from, to } = fault;
      const effect = fault.kind === "slow" ? fault.delayMs : fault.kind;
      const endings = [
        { from, to, effect },
        ...fault.kind === "cut" && fault.isOneWay ? [] : [{ from: to, to: from, effect }],
      ].map((rule) => cluster.links.add(rule));
      await hold();
      for (const end of endings) end();
    }
  }
}

/** Kills the nodes `down`. Of those, the `machines` with data files lose what they haven't fsynced. */
async function cutPowerOfFiles(machines: readonly ClusterNode[], down: readonly ClusterNode[], context: FaultContext) {
  const withFiles = machines.filter(({ server }) => server === undefined);
  const lost = await failPower(withFiles.flatMap(({ dataFiles }) => dataFiles), () => context.cluster.kill(down));
  if (withFiles.length === 0) return;
  context.report(`${withFiles.map(({ name }) => name).join(", ")} lost ${bytes(lost)} that had not been fsynced`);
}

/** Returns the function that restores the snapshot, once the peers have heard of later writes. */
async function takeSnapshot({ process, files, dataFiles }: ClusterNode): Promise<() => void> {
  process.freeze();
  await sleep(FREEZE_MS);
  const restore = snapshotVolume(files.disk, dataFiles);
  await process.thaw();
  await sleep(SNAPSHOT_AGE_MS);
  return restore;
}

async function cutPower(nodes: readonly ClusterNode[], rollsBack: boolean, context: FaultContext): Promise<void> {
  const { cluster, hold, report } = context;
  const [machine, behind, killed] = nodes as [ClusterNode, ...ClusterNode[]];
  const restore = rollsBack && machine.server === undefined ? await takeSnapshot(machine) : undefined;
  const down = killed === undefined ? [machine] : [machine, killed];
  // Unlike a cut, this doesn't deliver the bytes later.
  const reconnect = behind &&
    cluster.links.add({ from: [behind.index], to: down.map(({ index }) => index), effect: "refuse" });
  if (behind !== undefined) await sleep(BEHIND_MS);
  if (machine.server === undefined) {
    await cutPowerOfFiles([machine], down, context);
    restore?.();
  } else {
    await Promise.all([cluster.kill(down), machine.server.kill()]);
    report(`${machine.name} lost the data of its server`);
  }
  reconnect?.();
  await hold();
  await cluster.launch(machine);
  if (killed !== undefined) {
    await cluster.awaitPath(machine, "/healthz");
    await sleep(ALONE_MS);
    await cluster.start([killed]);
  }
  await cluster.awaitPath(machine, "/readyz");
}

async function leaveAndReturn(
  cluster: Cluster,
  node: ClusterNode,
  killed: ClusterNode,
  delayMs: number,
): Promise<void> {
  const members = [...cluster.members];
  for (const [state, size] of [["leaving", members.length - 1], ["normal", members.length]] as const) {
    await node.admin.get(`/state/${state}`).catch(() => {});
    await sleep(delayMs);
    await cluster.kill([killed]);
    await cluster.start([killed]);
    await cluster.waitFor("the ring didn't change", members, () => findRingChange(members, size));
  }
}
