/** A ring of C Dynomite and this program in front of Memcached servers. Needs `DYNOMITE_C=/path/to/dynomite`. */
import { assertEquals } from "@std/assert";
import { c, deno, RECONNECT_MS, startMixedRing } from "../support/cluster/mixed_ring.ts";
import { assertNoProtocolErrors } from "../support/cluster/mixed_ring_checks.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { until } from "../support/program.ts";
import { testWithOriginal } from "../support/real_servers.ts";

testWithOriginal(
  ["memcached"],
  "mixed ring: writes reach the engines of C and Deno nodes, also with noreply",
  async () => {
    // A `get` crashes C, so the test sends none to it. At DC_ONE the Deno node reads from its own rack.
    await using ring = await startMixedRing([c("dc1", "rack1"), deno("dc1", "rack2")], { engine: "memcached" });
    using client = await MemcachedClient.connect(ring.nodes[1]!.port);
    using engineOfC = await MemcachedClient.connect(ring.nodes[0]!.engine.port);
    await until("writes to the Deno node reach C's engine", async () => {
      await client.call("set probe 0 0 1\r\nx\r\n");
      return (await engineOfC.call("get probe\r\n"))[0] !== "END\r\n";
    }, RECONNECT_MS);
    assertEquals(await client.call("set n 0 0 1\r\n5\r\nadd n 0 0 1\r\n6\r\nincr n 3\r\ntouch n 100\r\nget n\r\n"), [
      "STORED\r\n",
      "NOT_STORED\r\n",
      "8\r\n",
      "TOUCHED\r\n",
      "VALUE n 0 1\r\n8\r\nEND\r\n",
    ]);
    const many = Array.from({ length: 500 }, (_, i) => `set k${i % 40} 0 0 ${String(i).length} noreply\r\n${i}\r\n`)
      .join("");
    assertEquals(await client.call(`${many}incr n 1\r\ndelete k0\r\ndelete k1 noreply\r\n`), ["9\r\n", "DELETED\r\n"]);
    using engineOfDeno = await MemcachedClient.connect(ring.nodes[1]!.engine.port);
    const keys = ["n", "probe", ...Array.from({ length: 40 }, (_, i) => `k${i}`)];
    const all = keys.map((key) => `get ${key}\r\n`).join("");
    await until(
      "both engines have the same contents",
      async () => (await engineOfDeno.call(all)).join() === (await engineOfC.call(all)).join(),
    );
    assertEquals((await engineOfC.call("get n k0 k1 k2\r\n"))[0], "VALUE n 0 1\r\n9\r\nVALUE k2 0 3\r\n482\r\nEND\r\n");
    using clientOfC = await MemcachedClient.connect(ring.nodes[0]!.port);
    await clientOfC.send("set c 0 0 1\r\nc\r\n");
    assertEquals(await clientOfC.receive(), "STORED\r\n");
    await clientOfC.send("incr n 1\r\n");
    assertEquals(await clientOfC.receive(), "10\r\n");
    await until(
      "writes to C reach the Deno node",
      async () => (await client.call("get c n\r\n"))[0] === "VALUE c 0 1\r\nc\r\nVALUE n 0 2\r\n10\r\nEND\r\n",
    );
    assertNoProtocolErrors(ring);
  },
);
