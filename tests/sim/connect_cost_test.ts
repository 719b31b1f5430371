import { assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";

Deno.test("The commands of a connecting client visit no other client, and INFO's counts are exact", async () => {
  await using cluster = await SimCluster.start(racks(1));
  const [blocked, caching, broadcast] = [await cluster.connect(0), await cluster.connect(0), await cluster.connect(0)];
  await caching.pipeline([["CLIENT", "TRACKING", "ON"], ["MGET", "a", "b", "a"]]);
  await broadcast.call("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "x", "PREFIX", "y");
  blocked.send([["BLPOP", "list", 0]]);
  await cluster.clock.run(10);

  const { node } = cluster.nodes[0]!.running;
  const clients = node.clients.list.bind(node.clients);
  let visits = 0;
  node.clients.list = () => (visits++, clients());
  const client = await cluster.connect(0);
  const commands = "HELLO 2,AUTH x,CLIENT ID,CLIENT INFO,CLIENT SETNAME a,CLIENT SETINFO LIB-NAME a,COMMAND COUNT," +
    `CLUSTER SLOTS,SENTINEL MASTERS,ROLE,INFO,CLIENT TRACKING ON REDIRECT ${clients()[1]!.id}`;
  await client.pipeline(commands.split(",").map((command) => command.split(" ")));
  assertEquals(visits, 0);

  const counts = async () => {
    const [info] = await client.pipeline([["INFO"]]);
    return ["connected_clients", "blocked_clients", "tracking_total_items", "tracking_total_prefixes"]
      .map((name) => Number(new RegExp(`${name}:(\\d+)`).exec(info!.text!)![1]));
  };
  assertEquals(await counts(), [4, 1, 2, 2]);
  await client.pipeline([["RPUSH", "list", 1], ["SET", "a", 1]]);
  broadcast.close();
  await cluster.clock.run(100);
  assertEquals(await counts(), [3, 0, 1, 0]);
});
