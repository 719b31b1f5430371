/**
 * A client at every node of the first datacenter that reads a counter all the time, so that primaries keep a read lease,
 * and reads meet fsyncs. Another one increments it. A read must return at least what any reply had shown before it was sent.
 */
import { sendToAnyNode } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import type { Reply } from "./data.ts";
import type { Report } from "./violations.ts";
import { LAST_REQUEST } from "./workload.ts";

const KEY = "read often";
const READ_PAUSE_MS_MAX = 16;
const WRITE_PAUSE_MS_MAX = 20;

export function startReaders(cluster: Cluster, replicaSet: number, report: Report): void {
  const { network, nodes, random, settings: { level } } = cluster;
  let seen = 0;
  const note = (reply: Reply | undefined) => seen = Math.max(seen, Number(reply ?? 0));
  // No request waits for the last one, so a node that is cut off or frozen keeps getting reads.
  const repeat = (pauseMsMax: number, send: () => void) => {
    if (network.now > LAST_REQUEST) return;
    send();
    network.after(random.next() * pauseMsMax, () => repeat(pauseMsMax, send));
  };
  const readAt = (id: number) => {
    const [min, sentAt] = [seen, network.now];
    const check = (reply: Reply | undefined) => {
      if (reply !== undefined && Number(reply) < min) {
        report("stale-read", `a read at node ${id}, sent at ${sentAt.toFixed(1)} ms, returned ${reply} after ${min}`);
      }
      note(reply);
    };
    const submit = () => void nodes.get(id)!.submit(replicaSet, { name: "get", key: KEY }, level, check);
    if (network.isUp(id)) network.after(0.05, submit, id);
  };
  const write = () => sendToAnyNode(cluster, replicaSet, 0, { name: "incr", key: KEY }, note);
  network.after(100, () => {
    for (const id of cluster.nodesIn(0)) repeat(READ_PAUSE_MS_MAX, () => readAt(id));
    repeat(WRITE_PAUSE_MS_MAX, write);
  });
}
