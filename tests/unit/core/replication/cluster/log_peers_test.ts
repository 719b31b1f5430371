import { assertEquals } from "@std/assert";
import { LogPeers, type LogPeersParts } from "../../../../../core/replication/cluster/log_peers.ts";
import type { LogHandshake } from "../../../../../core/replication/messages/log_links.ts";
import type { RunningLogs } from "../../../../../core/replication/running_logs.ts";
import { buildTopology } from "../../../../../core/ring/topology.ts";

const nodeOf = (rack: string) => ({ name: rack, host: rack, port: 8101, datacenter: "dc1", rack, tokens: [0] });
const topology = buildTopology(1, nodeOf("a"), [nodeOf("b")]);

/** How long a peer is up without a connection for logs until it counts as one that has no logs, in seconds. */
function secondsUntilOutsider(before: readonly ("handshake" | "refusal")[], own: Partial<LogPeersParts> = {}): number {
  let now = 0;
  const parts = {
    links: { numberOf: () => 1, handshakeOf: () => undefined },
    reports: { forget() {} },
    now: () => now,
    isUp: () => true,
    isReady: () => true,
    onHandshake() {},
    onAnnouncement() {},
    runningLogs: () => undefined,
    ...own,
  };
  const peers = new LogPeers("dc1", parts as unknown as LogPeersParts);
  peers.update([topology], false);
  const observer = peers.observe(1);
  for (const event of before) {
    if (event === "refusal") observer.refused();
    else observer.onHandshake({ address: nodeOf("b") } as unknown as LogHandshake);
  }
  while (!peers.hasOutsider) now += 1000;
  return now / 1000;
}

Deno.test("LogPeers waits longer for a silent node that took part in the logs, also after its restart", () => {
  assertEquals(secondsUntilOutsider([]), 4);
  assertEquals(secondsUntilOutsider(["handshake"]), 61);
  assertEquals(secondsUntilOutsider(["handshake", "refusal"]), 61);
});

Deno.test("LogPeers waits longer for the silent nodes of the logs with which this node has restarted", () => {
  assertEquals(secondsUntilOutsider([], { runningLogs: () => ({}) as RunningLogs }), 61);
});

Deno.test("LogPeers doesn't wait longer for a node that C Dynomite has replaced", () => {
  assertEquals(secondsUntilOutsider(["handshake", "refusal"], { isReady: () => false }), 4);
});
