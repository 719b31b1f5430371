import { assertEquals } from "@std/assert";
import { parseConf } from "../../../../conf/options/parse.ts";
import { summarizeRing } from "../../../../conf/options/ring_summary.ts";

/** The ring of a node at 10.0.0.1 in rack1 of dc1, with token 0. */
function ringOf(...seeds: string[]) {
  const options = [
    "listen: 10.0.0.1:1",
    "dyn_listen: 10.0.0.1:2",
    "servers: embedded",
    "rack: rack1",
    "datacenter: dc1",
  ];
  const text = ["p:", ...options, "tokens: 0", "dyn_seeds:", ...seeds.map((seed) => `  - ${seed}`)].join("\n  ");
  return summarizeRing(parseConf(text, "test.yml").conf);
}

Deno.test("summarizeRing() shows the nodes of each rack with their shares", () => {
  assertEquals(ringOf("10.0.0.2:2:rack1:dc1:2147483648", "10.0.0.3:2:rack2:dc1:0"), {
    racks: ["dc1  rack1  50.00% 10.0.0.1:2 (this node), 50.00% 10.0.0.2:2", "dc1  rack2  100.00% 10.0.0.3:2"],
    mistakes: [],
  });
});

Deno.test("summarizeRing() warns of layouts that are probably mistakes", () => {
  assertEquals(ringOf("10.0.0.2:2:dc1:rack2:0", "10.0.0.3:2:rack3:dc1:0").mistakes, [
    "datacenter rack2 has a single node; a seed is host:port:rack:datacenter:tokens",
    "dc1 is a datacenter, and also a rack of rack2: are the two swapped?",
  ]);
  assertEquals(ringOf("10.0.0.2:2:rack1:dc1:1").mistakes, [
    "10.0.0.2:2 owns 0.00% of the keys of rack1, which has 2 nodes; --generate-tokens 2 prints tokens for equal shares",
  ]);
});
