/** Nodes and links of the README's cluster fail while clients write. */
import { assert } from "@std/assert";
import { joinLayout } from "../../conf/tools/torture/join_layout.ts";
import { assertSurvives } from "../support/torture.ts";

Deno.test("Torture finds every write after a cut, a rolling restart without data, and a restart of all", async () => {
  const { waits } = await assertSurvives(joinLayout, [
    { kind: "cut", from: [0], to: [1, 2], isOneWay: false },
    { kind: "restart", nodes: [0, 1, 2], deletesData: true },
    { kind: "blackout", nodes: [2, 0, 1], unpowered: [0, 1, 2] },
    { kind: "power", nodes: [1, 2, 0], rollsBack: true },
  ]);
  // The clients of the first node have to wait during the cut, unless its links bypass the proxies.
  assert(waits.longest("degraded")! >= 500);
});
