import { assert, assertEquals } from "@std/assert";
import { assignHosts, isIpAddress } from "../../../../conf/cluster/hosts.ts";
import { Problem } from "../../../../conf/options/value_types.ts";

const nodes = [{ n: 1, dc: 1, datacenter: "east" }, { n: 2, dc: 2, datacenter: "west" }];

function refused(written: string): string {
  const problem = assignHosts(written, nodes);
  assert(problem instanceof Problem, written);
  return problem.text.split(", got ")[1]!;
}

Deno.test("assignHosts() accepts a pattern, one host or a list", () => {
  assertEquals(assignHosts("10.0.{dc}.{n}", nodes), ["10.0.1.1", "10.0.2.2"]);
  assertEquals(assignHosts("node{n}.{datacenter}.example.com", nodes), [
    "node1.east.example.com",
    "node2.west.example.com",
  ]);
  assertEquals(assignHosts("127.0.0.1", nodes), ["127.0.0.1", "127.0.0.1"]);
  assertEquals(assignHosts("a, fd00::2", nodes), ["a", "fd00::2"]);
});

Deno.test("assignHosts() rejects invalid hosts and placeholders, and a wrong number of hosts", () => {
  assertEquals(refused("a,b,c"), '"a,b,c" (3 hosts for 2 nodes)');
  assertEquals(refused(" "), '" " (0 hosts for 2 nodes)');
  assertEquals(refused("10.0.0.{host}"), '"{host}"');
  assertEquals(refused("10.0.0.25{n}{n}"), '"10.0.0.2511" (invalid host)');
  assertEquals(refused("a b/c"), '"b/c" (invalid host)');
});

Deno.test("isIpAddress() is false for names", () => {
  assertEquals(["10.0.0.1", "::1", "node1", "1.example"].map(isIpAddress), [true, true, false, false]);
});
