/**
 * What ROLE, HELLO and INFO report about replication. A node is a master, and only the readers of its feeds are its
 * replicas. On the port for cluster clients, it reports its role from CLUSTER NODES.
 */
import type { RedisSession } from "../session/session.ts";
import type { Call } from "./call.ts";
import { isClusterClient, masterOf } from "./cluster.ts";
import { namesOf } from "./sentinel.ts";

type Caller = Pick<Call, "client" | "node">;

const readersOf = ({ client }: Caller) => (client.session as RedisSession).feeds?.list() ?? [];
const offsetOf = ({ client }: Caller) => (client.session as RedisSession).feeds?.offset ?? 0;

export function modeOf({ client, node }: Caller): "standalone" | "cluster" | "sentinel" {
  if (node.options.sentinelPortOffset && node.clientAddresses.otherSentinels?.(client.local)) return "sentinel";
  return isClusterClient({ client, node }) ? "cluster" : "standalone";
}

export function role(call: Call): void {
  const { out } = call;
  if (modeOf(call) === "sentinel") {
    out.array(2);
    out.bulkText("sentinel");
    out.array(namesOf(call).length);
    return namesOf(call).forEach((name) => out.bulkText(name));
  }
  const master = masterOf(call);
  if (master !== undefined) {
    out.array(5);
    out.bulkText("slave");
    out.bulkText(master.host);
    out.integer(master.port);
    out.bulkText("connected");
    return out.integer(0);
  }
  const readers = readersOf(call).filter(({ isOnline }) => isOnline);
  out.array(3);
  out.bulkText("master");
  out.integer(offsetOf(call));
  out.array(readers.length);
  for (const { host, port, offset } of readers) {
    out.array(3);
    for (const field of [host, port, offset]) out.bulkText(String(field));
  }
}

export function replicationInfo(caller: Caller): [name: string, value: string | number][] {
  const { clock, processInfo } = caller.node;
  const master = masterOf(caller);
  const readers = readersOf(caller).map(({ host, port, isOnline, offset, heardAt }, i) => {
    const lag = Math.floor((clock.now() - heardAt) / 1000);
    return [
      `slave${i}`,
      `ip=${host},port=${port},state=${isOnline ? "online" : "send_bulk"},offset=${offset},lag=${lag}`,
    ];
  });
  return Object.entries({
    role: master === undefined ? "master" : "slave",
    ...master && { master_host: master.host, master_port: master.port, master_link_status: "up" },
    connected_slaves: readers.length,
    ...Object.fromEntries(readers),
    master_failover_state: "no-failover",
    master_replid: processInfo.runId,
    master_repl_offset: offsetOf(caller),
  });
}
