import { assertEquals, assertMatch } from "@std/assert";
import type { AdminNode, PeerView } from "../../../../core/admin/admin_node.ts";
import { controlPeer, nodesNamed } from "../../../../core/admin/peers.ts";
import { ringView } from "../../../support/ring_view.ts";

const { topology } = ringView([
  "10.0.0.1:8101:rack1:dc1:0",
  "10.0.0.2:8101:rack2:dc1:0",
  "10.0.0.3:8101:rack3:dc1:0",
  "10.0.0.3:8102:rack4:dc1:0",
]);

Deno.test("controlPeer() finds the peer by address, host or name, and says why it can't", async () => {
  const given: string[] = [];
  const peers = ["10.0.0.2:8101", "10.0.0.3:8101", "10.0.0.3:8102"].map((name) => ({ name }) as PeerView);
  const node = {
    topology,
    peers: { list: () => peers, find: (address: string) => peers.find(({ name }) => name === address) },
    states: { setPeer: (address: string, order: string) => void given.push(`${order} ${address}`) },
  } as unknown as AdminNode;
  const ask = async (order: string, name: string) => {
    const answer = controlPeer(node, order, name);
    return [answer.status, await answer.text()] as const;
  };
  assertEquals(await ask("down", "10.0.0.2"), [200, "OK\r\n"]);
  assertEquals(await ask("reset", "10.0.0.3:8102"), [200, "OK\r\n"]);
  assertEquals(await ask("up", "all"), [200, "OK\r\n"]);
  assertEquals(given.splice(0), [
    "down 10.0.0.2:8101",
    "reset 10.0.0.3:8102",
    "up 10.0.0.2:8101",
    "up 10.0.0.3:8101",
    "up 10.0.0.3:8102",
  ]);
  for (
    const [order, name, problem] of [
      ["stop", "all", /action: expected one of up, down, reset, got "stop"/],
      ["down", "10.0.0.9", /got 10\.0\.0\.9/],
      ["down", "10.0.0.3", /matches 10\.0\.0\.3:8101, 10\.0\.0\.3:8102/],
      ["down", "10.0.0.1", /is this node/],
    ] as const
  ) {
    const [status, text] = await ask(order, name);
    assertEquals(status, 400);
    assertMatch(text, problem);
  }
  assertEquals(given, []);
});

Deno.test("nodesNamed() returns one node for an address, and all that have a host or name", () => {
  const node = (name: string, host: string, port: number) => ({ ...topology.local, name, host, port });
  const nodes = [
    node("a", "10.0.0.1", 1),
    node("b", "10.0.0.1", 2),
    node("10.0.0.1:1", "10.0.0.9", 3),
    node("c", "::1", 4),
  ];
  const portsOf = (name: string) => nodesNamed(nodes, name).map(({ port }) => port);
  assertEquals(["10.0.0.1:1", "10.0.0.1", "b", "[::1]:4", "::1", "x", ""].map(portsOf), [
    [1],
    [1, 2],
    [2],
    [4],
    [4],
    [],
    [],
  ]);
});
