/** Adds, removes and replaces nodes with `--host`, with the commands of docs/start/cluster.md. */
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
  // A node may be lost for good only when the others have recovered from the last fault.
  await cluster.awaitReplicas();
  if (joining !== undefined) {
    await cluster.wipe(joining);
    // A spare knows only the node of its `--join`, and would wait forever if that were the node that is lost.
    cluster.configure(joining, staying, [
      ...leaving === undefined ? [] : ["--spare"],
      ...change.kind === "spare" ? ["--replace-after", REPLACE_AFTER] : [],
    ]);
    await cluster.launch(joining);
    cluster.members.add(joining);
  }
  if (change.kind === "spare") await lose(cluster, leaving!, staying);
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

/** Kills a node for good, and returns when the others have noticed. */
async function lose(cluster: Cluster, node: ClusterNode, others: readonly ClusterNode[]): Promise<void> {
  await cluster.kill([node]);
  cluster.members.delete(node);
  await cluster.waitFor(`${node.name} wasn't reported as down`, others, () => findUnaware(others, peerAddressOf(node)));
}
