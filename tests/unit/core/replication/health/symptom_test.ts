import { assertEquals } from "@std/assert";
import { Symptom, unexplainedMs } from "../../../../../core/replication/health/symptom.ts";

/** One digit per sample: its size in limits. `#` is present. */
function presenceOf(samples: string, periodsApart: number): string {
  const symptom = new Symptom();
  symptom.add(0, 10, -periodsApart);
  return [...samples].map((limits, i) => {
    symptom.add(10 * Number(limits), 10, i * periodsApart);
    return symptom.isPresent(i * periodsApart) ? "#" : ".";
  }).join("");
}

Deno.test("Symptom begins the sooner the worse a fault is, and ends after six good periods", () => {
  const cases: [name: string, periodsApart: number, samples: string, presence: string][] = [
    ["at the limit", 1, "1111111111", ".........."],
    ["three periods in a row", 1, "2220000000", "..######.."],
    ["two periods, however bad", 1, "99000", "....."],
    ["hiccups that are far apart", 1, "900900900", "........."],
    ["one relapse prolongs it", 1, "22200002000000", "..###########."],
    ["the worst fault", 0.1, "99999", "....#"],
    ["twice the limit", 0.1, "22222222222222", ".............#"],
    ["frequent hiccups", 0.1, "9009009009009009", "...............#"],
    ["samples that arrive together", 0, "999999", "......"],
  ];
  for (const [name, periodsApart, samples, presence] of cases) {
    assertEquals(presenceOf(samples, periodsApart), presence, name);
  }
});

Deno.test("Symptom ends although a hiccup follows every few periods", () => {
  const presence = presenceOf("99999" + `${"0".repeat(39)}9`.repeat(4), 0.1);
  assertEquals(presence.replaceAll(/#+/g, "#").replaceAll(/\.+/g, "."), ".#.");
});

Deno.test("Symptom keeps the last value that was above the limit", () => {
  const symptom = new Symptom();
  for (const value of [30, 20.4, 5]) symptom.add(value, 10, 0);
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
