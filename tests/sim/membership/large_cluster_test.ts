import { assertLess } from "@std/assert";
import { joinLargeCluster } from "./large_cluster.ts";

Deno.test("a join takes few announcements to each node, and most of them don't repeat the ring", async () => {
  const nodes = 18;
  const { announcements, announcedBytes } = await joinLargeCluster(nodes);
  assertLess(announcements / nodes, 20);
  // A node takes about 80 bytes in a ring and its roster.
  assertLess(announcedBytes / announcements, 80 * nodes / 3);
});
