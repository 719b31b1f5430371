/** Adds, removes and replaces nodes with `--host`, with the commands of docs/operate/resize.md. */
import { topologyBody } from "../../../core/reports/admin_bodies.ts";
import { messageOf } from "../../../core/system/logger.ts";
import type { Cluster, ClusterNode } from "./cluster.ts";
import type { MemberChange } from "./fault.ts";
import { findUnaware, findUnevenRack } from "./health.ts";
import { peerAddressOf } from "./ports.ts";

const REPLACE_AFTER = "3s";

/**
 * Returns when all members have the new ring and their keys.
 *
 * @throws {ClusterError} if a command fails, or the change doesn't finish.
 */
export async function changeMembers(
  cluster: Cluster,
  change: MemberChange,
  report: (line: string) => void,
): Promise<void> {
  const [first, second] = change.nodes.map((index) => cluster.nodes[index]);
  const [leaving, joining] = change.kind === "join" ? [undefined, first] : [first, second];
  const staying = [...cluster.members].filter((node) => node !== leaving);
  // Destroy a node only after the others have recovered from the previous fault.
  await cluster.awaitReplicas();
  if (joining !== undefined) {
    await cluster.wipe(joining);
    // A spare has to find the other members before its contact is lost.
    cluster.configure(joining, leaving === undefined ? staying : [leaving], [
      ...leaving === undefined ? [] : ["--spare"],
      ...change.kind === "spare" ? ["--replace-after", REPLACE_AFTER] : [],
    ]);
    await cluster.launch(joining);
    cluster.members.add(joining);
    if (leaving !== undefined) await awaitSpare(cluster, joining, staying[0]!);
  }
  if (change.kind === "spare" && change.wakesUp) {
    leaving!.process.freeze();
    cluster.members.delete(leaving!);
    await cluster.awaitPath(joining!, "/readyz");
    await cluster.wakeReplaced(leaving!);
  } else if (change.kind === "spare") await lose(cluster, leaving!, staying);
  else if (change.kind !== "join") {
    if (change.isDown) await lose(cluster, leaving!, staying);
    await cluster.runCommand(staying.at(-1)!, [change.kind, peerAddressOf(leaving!)]);
    cluster.members.delete(leaving!);
    await cluster.terminate(leaving!);
  }
  if (joining !== undefined) await cluster.awaitPath(joining, "/readyz");
  // A node that takes more tokens restarts, which would be a second fault during the next one.
  await cluster.waitFor("the racks weren't even", staying, () => findUnevenRack(staying));
  await cluster.awaitReplicas();
  const names = [...cluster.members].map(({ name }) => name).join(", ");
  report(`the members are ${names}${joining === undefined ? "" : ` (stats port ${joining.ports.stats})`}`);
}

function awaitSpare(cluster: Cluster, spare: ClusterNode, member: ClusterNode): Promise<void> {
  return cluster.waitFor(`${spare.name} wasn't shown as a spare`, [spare, member], async () => {
    try {
      const { notices } = await member.admin.getObject("/topology", topologyBody);
      return notices.some(({ name }) => name === peerAddressOf(spare)) ? undefined : `${member.name} doesn't know it`;
    } catch (error) {
      return messageOf(error);
    }
  });
}

/** Kills a node permanently, and waits until the others have noticed. */
async function lose(cluster: Cluster, node: ClusterNode, others: readonly ClusterNode[]): Promise<void> {
  await cluster.kill([node]);
  cluster.members.delete(node);
  await cluster.waitFor(`${node.name} wasn't reported as down`, others, () => findUnaware(others, peerAddressOf(node)));
}
