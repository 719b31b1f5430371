import { assertEquals } from "@std/assert";
import { History } from "../../../../../core/admin/ui/history.js";
import type { Sample } from "../../../../../core/stats/history.ts";
import { samples } from "../../../../support/ui_fixtures.ts";

const at = (time: number, errors = 0): Sample => ({ ...samples(1)[0]!, time, requests: time / 1000, errors });

Deno.test("History keeps the samples of its span, and leaves a gap where the node was down", () => {
  const history = new History(60_000);
  assertEquals([history.latest, history.columns(["requests"], 60_000)], [undefined, [[], []]]);
  history.push([at(0), at(5_000, 2), at(10_000)]);
  history.push([at(40_000)]);
  assertEquals(history.columns(["requests"], 60_000), [[0, 5, 10, 10.001, 40], [0, 5, 10, null, 40]]);
  assertEquals(history.columns(["requests"], 30_000), [[10, 10.001, 40], [10, null, 40]]);
  assertEquals([history.latest?.time, history.lastWith("errors")?.time], [40_000, 5_000]);
  history.push([at(69_000)]);
  assertEquals([history.lastWith("errors"), history.columns([], 60_000)[0]![0]], [undefined, 10]);
  history.push([]);
  assertEquals(history.latest?.time, 69_000);
});
