import { assertMatch } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

Deno.test("a remote Memcached client can't log in to a protected node that has lost its password", async () => {
  const conf = { dataStore: "memcached", requirepass: "pw", insecure: false } as const;
  await using cluster = await SimCluster.start(racks(1), { conf });
  const { node } = cluster.nodes[0]!.running;
  node.auth.password = undefined;
  const connection = await cluster.network.connect(node.ports.listenAddress, 1000);
  let bytes = encode("set k 0 0 1\r\nu\r\nflush_all\r\nquit\r\n");
  while (bytes.length > 0) bytes = bytes.subarray(await connection.write(bytes));
  await cluster.clock.run(100);
  let text = "";
  const into = new Uint8Array(1000);
  for (let count; (count = await connection.read(into)) !== null;) text += decode(into, 0, count);
  connection.close();
  assertMatch(text, /^(CLIENT_ERROR unauthenticated in protected mode: .* --insecure\r\n){2}$/);
});
