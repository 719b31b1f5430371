/** Clients that don't read their replies delay no other client, on any node. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { encodeCommand, joined } from "../support/resp_client.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const NEVER_READING = 10;
const VALUE_BYTES = 20_000;

Deno.test("clients that don't read their replies delay no other client of three racks at DC_QUORUM", async () => {
  const bufferBudgetBytes = 8 << 20;
  await using cluster = await SimCluster.leaderless(racks(3), {
    conf: { readConsistency: Consistency.Quorum, writeConsistency: Consistency.Quorum, bufferBudgetBytes },
  });
  assertEquals(await cluster.call(0, "SET", "large", "x".repeat(VALUE_BYTES)), "OK");
  const others = await Promise.all([0, 1, 2].map((node) => cluster.connect(node)));

  const requests = joined(new Array(300).fill(["GET", "large"]).flatMap(encodeCommand));
  const silent = await Promise.all(Array.from({ length: NEVER_READING }, async () => {
    const connection = await cluster.network.connect({ kind: "tcp", host: "10.0.0.1", port: 8102 }, 1000);
    (async () => {
      for (let sent = 0; sent < requests.length;) sent += await connection.write(requests.subarray(sent));
    })().catch(() => {});
    return connection;
  }));

  for (let i = 0; i < 100; i++) {
    const before = cluster.clock.now();
    const replies = await Promise.all(others.map((other) => other.call("GET", "small")));
    assertEquals(replies, ["nil", "nil", "nil"]);
    const waitedMs = cluster.clock.now() - before;
    assert(waitedMs <= 50, `call ${i} took ${waitedMs} ms`);
    await cluster.clock.run(20);
  }
  for (const { running: { node: { metrics: { buffers } } } } of cluster.nodes) {
    assert(buffers.usedBytes < bufferBudgetBytes, `${buffers.usedBytes} bytes are in use`);
  }
  for (const connection of silent) connection.close();
  for (const other of others) other.close();
});
