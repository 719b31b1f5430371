import { assertEquals } from "@std/assert";
import { Average, Symptom, unexplainedMs } from "../../../../../core/replication/health/symptom.ts";

/** One character per period: `.` is good, `x` bad, and `!` severe. `#` is present. */
function presenceOf(periods: string): string {
  const symptom = new Symptom();
  return [...periods].map((period) => {
    symptom.note(10, period === "x");
    if (period === "!") { for (const now of [0, 500]) symptom.noteSample(10, true, now, 500); }
    return symptom.isPresent ? "#" : ".";
  }).join("");
}

Deno.test("Symptom begins when it recurs, and ends after six good periods", () => {
  const cases: [name: string, periods: string, presence: string][] = [
    ["never above the limit", ".......", "......."],
    ["three in a row", "xxx.......", "..######.."],
    ["three of six", "x..x.x", ".....#"],
    ["three of seven", "x..x..x", "......."],
    ["one relapse prolongs it", "xxx....x......", "..###########."],
    ["confirmed", ".!.......", ".######.."],
  ];
  for (const [name, periods, presence] of cases) assertEquals(presenceOf(periods), presence, name);
});

Deno.test("Symptom keeps the last value that was above the limit", () => {
  const symptom = new Symptom();
  for (const value of [30, 20.4, 5]) symptom.note(value, value > 10);
  assertEquals(symptom.value, 20);
});

Deno.test("unexplainedMs() leaves the part of a delay in which the busiest station was idle", () => {
  const idle = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };
  const cases: [name: string, nodes: Partial<typeof idle>[], busyShare: number, ms: number][] = [
    ["nothing works", [{}, {}], 0, 200],
    ["the busier node counts", [{ cpuPercent: 50 }, { cpuPercent: 75 }], 0, 50],
    ["a stalled node isn't idle", [{ cpuPercent: 25, stalledPercent: 50 }], 0, 50],
    ["a link or server that is busier", [{ cpuPercent: 50 }], 0.75, 50],
    ["the turns of both event loops", [{ lagMs: 2 }, { lagMs: 4 }], 0, 170],
    ["a saturated node", [{ cpuPercent: 130 }], 0, 0],
  ];
  for (const [name, nodes, busyShare, ms] of cases) {
    assertEquals(unexplainedMs(200, nodes.map((node) => ({ ...idle, ...node })), busyShare), ms, name);
  }
});

Deno.test("Average returns the mean since it was last taken", () => {
  const average = new Average();
  const means = [[], [1, 5], [], [8]].map((values) => {
    for (const value of values) average.add(value);
    return average.take();
  });
  assertEquals(means, [0, 3, 0, 8]);
});
