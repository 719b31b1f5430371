import { assertEquals } from "@std/assert";
import { Average, Symptom } from "../../../../../core/replication/health/symptom.ts";

/** One character per period: `.` is at the limit, `x` above it, `X` severe, and `!` confirmed. `#` is present. */
function presenceOf(periods: string): string {
  const symptom = new Symptom(3);
  return [...periods].map((period) => {
    symptom.note(period === "X" ? 51 : period === "x" ? 50 : 10, 10, 50);
    if (period === "!") symptom.confirm();
    return symptom.isPresent ? "#" : ".";
  }).join("");
}

Deno.test("Symptom begins when it recurs, and ends after six good periods", () => {
  const cases: [name: string, periods: string, presence: string][] = [
    ["never above the limit", ".......", "......."],
    ["three in a row", "xxx.......", "..######.."],
    ["three of six", "x..x.x", ".....#"],
    ["three of seven", "x..x..x", "......."],
    ["a severe period counts twice", "Xx", ".#"],
    ["one relapse prolongs it", "xxx....x......", "..###########."],
    ["confirmed", ".!.......", ".######.."],
  ];
  for (const [name, periods, presence] of cases) assertEquals(presenceOf(periods), presence, name);
});

Deno.test("Symptom keeps the last value that was above the limit", () => {
  const symptom = new Symptom(3);
  for (const value of [30, 20.4, 5]) symptom.note(value, 10);
  assertEquals(symptom.value, 20);
});

Deno.test("Average returns the mean since it was last taken", () => {
  const average = new Average();
  const means = [[], [1, 5], [], [8]].map((values) => {
    for (const value of values) average.add(value);
    return average.take();
  });
  assertEquals(means, [0, 3, 0, 8]);
});
