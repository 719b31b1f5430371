import { assertEquals } from "@std/assert";
import { levelsOf, type Sample } from "../soak/levels.ts";

const steady: Sample = {
  "resident memory, MB": 300,
  "JavaScript heap, MB": 60,
  "size of files, MB": 100,
  "files": 15,
  "file descriptors": 50,
  "median latency, ms": 3,
  "99th percentile, ms": 20,
};

function findRising(at: (minute: number) => Partial<Sample>): string[] {
  const levels = levelsOf(Array.from({ length: 60 }, (_, minute) => ({ ...steady, ...at(minute) })));
  return levels.filter(({ hasLeveledOff }) => !hasLeveledOff).map(({ figure }) => figure);
}

Deno.test("a soak accepts a warm-up, compactions and single spikes", () => {
  const at = (minute: number) => ({
    "resident memory, MB": Math.min(300, 100 + 10 * minute),
    "size of files, MB": 64 + 9 * (minute % 7),
    "99th percentile, ms": minute === 55 ? 900 : 20,
  });
  assertEquals(findRising(at), []);
});

Deno.test("a soak fails for a leak, and for a figure that is missing", () => {
  assertEquals(findRising((minute) => ({ "resident memory, MB": 300 + 2 * minute })), ["resident memory, MB"]);
  assertEquals(findRising((minute) => ({ "file descriptors": 50 + minute / 3 })), ["file descriptors"]);
  assertEquals(findRising((minute) => ({ "median latency, ms": minute < 40 ? 3 : NaN })), ["median latency, ms"]);
});
