/** Gossip between processes on loopback: joining, failure detection, replacement, leaving. */
import { assertEquals } from "@std/assert";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { DC_ONE_OPTIONS } from "../support/levels.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";

/** `line` names the node in the dyn_seeds of another one. */
type Node = Machine & { readonly line: string };

async function startNode(cluster: RealCluster, rack: string, token: number, seed?: Node): Promise<Node> {
  const node = cluster.add({ host: `127.0.0.${cluster.nodes.length + 1}` });
  await node.startWith({
    ...DC_ONE_OPTIONS,
    dyn_listen: node.peerAddress,
    rack,
    tokens: token,
    timeout: 2000,
    // Failures are to be detected by gossip only.
    auto_eject_hosts: false,
    enable_gossip: true,
    gos_interval: 100,
    ...seed && { dyn_seeds: `["${seed.line}"]` },
  });
  return Object.assign(node, { line: `${node.peerAddress}:${rack}:localdc:${token}` });
}

/** Waits for a log line with all of these words. */
async function untilLogged(node: Machine, ...words: readonly string[]): Promise<void> {
  const matches = (line: string) => words.every((word) => line.includes(word));
  await until(`${node.host} logs ${words.join(" ")}`, () => node.log.split("\n").some(matches));
}

testWith(
  [LOOPBACK_ADDRESSES],
  "a node joins, is paused and resumed, is killed and replaced; another one leaves",
  async () => {
    await using cluster = new RealCluster();
    const one = await startNode(cluster, "r1", 0);
    const two = await startNode(cluster, "r2", 0, one);
    // It learns the first node from the second.
    const three = await startNode(cluster, "r1", 2147483648, two);
    await untilLogged(one, "joined", three.peerAddress);
    using client = await one.connect();
    const keys = Array.from({ length: 30 }, (_, i) => `k${i}`);
    // The link to the new node takes a moment.
    await until("every key is written", async () => {
      const replies = await client.pipeline(keys.map((key) => ["SET", key, "v"]));
      return replies.every(({ text }) => text === "OK");
    });

    three.kill("SIGSTOP");
    for (const node of [one, two]) await untilLogged(node, three.peerAddress, "is down");
    // Half of the keys belong to the paused node; the other rack has copies.
    const values = await client.pipeline(keys.map((key) => ["GET", key]));
    assertEquals(values.map(({ text }) => text), keys.map(() => "v"));
    three.kill("SIGCONT");
    for (const node of [one, two]) await untilLogged(node, three.peerAddress, "is up");
    // It detected its own pause and marked no other node as down.
    assertEquals(three.log.includes("is down"), false, three.log);

    await three.stop("SIGKILL");
    const four = await startNode(cluster, "r1", 2147483648, one);
    for (const node of [one, two]) await untilLogged(node, four.peerAddress, "replaced", three.peerAddress);
    await until("the replacement gets writes", async () => {
      await client.pipeline(keys.map((key) => ["SET", key, "w"]));
      using other = await four.connect();
      const [reply] = await other.pipeline([["DBSIZE"]]);
      return reply!.text === "30";
    });

    assertEquals((await two.fetch("/state/leaving")).body, "OK\r\n");
    for (const node of [one, four]) await untilLogged(node, two.peerAddress, "left the cluster");
    assertEquals((await client.call("SET", "k", "v")).text, "OK");
  },
);
