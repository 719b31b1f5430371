import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { clusterLayout } from "../../../../conf/cluster/layout.ts";
import { Problem } from "../../../../conf/options/value_types.ts";

Deno.test("clusterLayout parses and formats datacenters with racks and nodes", () => {
  const text = "dc1:3x2,us-east_1:10x1";
  const datacenters = clusterLayout.parse(text);
  assertEquals(datacenters, [{ name: "dc1", racks: 3, nodes: 2 }, { name: "us-east_1", racks: 10, nodes: 1 }]);
  assert(!(datacenters instanceof Problem));
  assertEquals(clusterLayout.format(datacenters), text);
});

Deno.test("clusterLayout rejects invalid layouts with the reason", () => {
  const reasons: Record<string, string> = {
    "": '"" isn\'t a datacenter',
    "dc1": '"dc1" isn\'t a datacenter',
    "dc1:3": '"dc1:3" isn\'t a datacenter',
    "dc1:3x2,": '"" isn\'t a datacenter',
    "dc1:-1x2": '"dc1:-1x2" isn\'t a datacenter',
    "../x:1x1": '"../x:1x1" isn\'t a datacenter',
    "d c:1x1": '"d c:1x1" isn\'t a datacenter',
    "dc1:0x2": "dc1 has no racks",
    "dc1:3x0": "dc1 has no nodes",
    "dc1:1x1,dc1:1x1": "dc1 is repeated",
    "dc1:99999999999x99999999999": "too many nodes",
    "a:1x400,b:1x101": "too many nodes",
  };
  for (const [text, reason] of Object.entries(reasons)) {
    const problem = clusterLayout.parse(text);
    assert(problem instanceof Problem, text);
    assert(problem.text.startsWith("expected datacenter:RACKSxNODES"), problem.text);
    assertStringIncludes(problem.text, `, got ${JSON.stringify(text)} (${reason})`);
  }
});
