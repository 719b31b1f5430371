/** Counters of INFO that exporters read. */
import { assertEquals } from "@std/assert";
import { racks, SimCluster } from "../support/sim_cluster.ts";

Deno.test("INFO counts expired fields and denials, until CONFIG RESETSTAT", async () => {
  await using cluster = await SimCluster.start(racks(1));
  await cluster.ready();
  const counts = async () =>
    (await cluster.call(0, "INFO", "stats")).match(/(?<=(expired_subkeys|acl_access_denied_\w+):)\d+/g)!.map(Number);
  await cluster.call(0, "HSETEX", "h", "PX", 10, "FIELDS", 2, "a", 1, "b", 1);
  await cluster.call(0, "ACL", "SETUSER", "u", "on", ">secret", "+get", "+publish", "~mine");
  const client = await cluster.connect(0);
  const repeat = (count: number, ...command: string[]) => Array.from({ length: count }, () => command);
  await client.pipeline([["AUTH", "u", "wrong"], ["AUTH", "u", "secret"]]);
  await client.pipeline([...repeat(3, "DEL", "mine"), ...repeat(4, "GET", "other"), ...repeat(5, "PUBLISH", "c", "m")]);
  await cluster.clock.run(1000);
  assertEquals(await counts(), [2, 1, 3, 4, 5]);
  await cluster.call(0, "CONFIG", "RESETSTAT");
  assertEquals(await counts(), [0, 0, 0, 0, 0]);
});
