import { assert, assertEquals } from "@std/assert";
import { dividePorts } from "../../../../../conf/tools/torture/ports.ts";
import { peerPortOf } from "../../../../../core/ring/worker_tokens.ts";

Deno.test("dividePorts() gives each node and each proxy its own port of the block", () => {
  const nodes = dividePorts(12_000);
  const ports = nodes.flatMap((
    { clients, peers, stats, server },
  ) => [
    clients,
    stats,
    server,
    ...[peers, peerPortOf(peers, 2)].flatMap((port) => [port, ...nodes.map(({ proxyOffset }) => port + proxyOffset)]),
  ]);
  assertEquals(new Set(ports).size, ports.length);
  assert(ports.every((port) => port >= 12_000 && port < 12_998));
});
