import { assertEquals, assertStringIncludes } from "@std/assert";
import { describeMissingData, describeNodeChanges } from "../../../gossip/ring_changes.ts";
import { node } from "../../support/seed_records.ts";

const nodes = (...records: string[]) => records.map(node);
const one = "10.0.0.1:8101:rack1:dc1:0";
const two = "10.0.0.2:8101:rack2:dc1:0";
const three = "10.0.0.3:8101:rack1:dc1:2147483648";
const contact = { ...node("10.0.0.9:8101:10.0.0.9:dc1:0"), tokens: [] };

Deno.test("describeNodeChanges() names the nodes that joined, left, moved or were replaced", () => {
  assertEquals(describeNodeChanges(nodes(two, three), nodes(three, two)), undefined);
  assertEquals(
    describeNodeChanges(nodes(two, three, "d:1:r:d:0"), nodes(three, "10.0.0.2:8101:rack2:dc1:7", "c:1:r3:d:1,2")),
    "joined: c:1 (d/r3, tokens 1,2); left: d:1 (d/r, token 0); " +
      "moved: 10.0.0.2:8101 from dc1/rack2, token 0 to dc1/rack2, token 7",
  );
  assertEquals(
    describeNodeChanges(nodes(two), nodes(two.replace("10.0.0.2", "10.0.0.8"))),
    "replaced: 10.0.0.2:8101 by 10.0.0.8:8101 (dc1/rack2, token 0)",
  );
  assertEquals(describeNodeChanges([], [contact]), "joined: 10.0.0.9:8101 (no tokens known)");
});

Deno.test("describeNodeChanges() cuts long enumerations", () => {
  const many = Array.from({ length: 25 }, (_, i) => node(`n${i}:1:r:d:${i}`));
  const text = describeNodeChanges([], many)!;
  assertStringIncludes(text, "n19:1 (d/r, token 19) and 5 more");
  assertEquals(text.split("),").length, 20);
  assertEquals(describeNodeChanges([], nodes("a:1:r:d:1,2,3,4,5,6")), "joined: a:1 (d/r, tokens 1,2,3,4 and 2 more)");
});

Deno.test("describeMissingData() has one line for each rack with other token owners", () => {
  const describe = (before: string[], after: string[]) => describeMissingData(nodes(...before), nodes(...after));
  assertEquals(describe([one, two, three], [one, three, two]), []);
  const [changed] = describe([one, two], [one, two, three]);
  assertStringIncludes(changed!, "dc1/rack1 has key ranges with a new owner, and their data isn't moved.");
  assertEquals(describe([one, two, three], [one, two]), [changed!]);
  const [added] = describe([one], [one, two]);
  assertStringIncludes(added!, "dc1/rack2 is new and only gets new writes.");
  assertEquals(describe([one, two], [one]), ["dc1/rack2 is gone; the data has one replica fewer"]);
  assertStringIncludes(describe([two], [two.replace("10.0.0.2", "10.0.0.8")])[0]!, "dc1/rack2 has key ranges");
  assertEquals([describeMissingData([], [contact]), describeMissingData([contact], [])], [[], []]);
});
