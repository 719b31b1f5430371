import { assertEquals } from "@std/assert";
import { hash48 } from "../../../../../core/replication/cluster/locations.ts";

Deno.test("hash48() has the high bits of FNV-1a, as the stored ids of logs need", () => {
  assertEquals(["", "a", "foobar"].map(hash48), [0xcbf29ce48422, 0xaf63dc4c8601, 0x85944171f739]);
});
