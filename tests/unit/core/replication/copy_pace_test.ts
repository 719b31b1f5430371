import { assertEquals } from "@std/assert";
import { CopyPace } from "../../../../core/replication/copy_pace.ts";

Deno.test("CopyPace slows down while clients wait longer than before the copy, to an eighth at most", () => {
  const pace = new CopyPace(8000);
  pace.adapt(10_000, 0);
  let now = 0;
  const ratesAt = (...latencies: (number | undefined)[]) =>
    latencies.map((latency) => {
      assertEquals(pace.delayAfter(5 * pace.rate, now), 5000);
      pace.adapt(latency, now += 5000);
      return pace.rate;
    });
  assertEquals(ratesAt(24_000, 26_000, 26_000, 26_000, 26_000), [8000, 4000, 2000, 1000, 1000]);
  assertEquals(ratesAt(12_000, undefined, 12_000, 12_000), [2000, 4000, 8000, 8000]);
  // A copy that doesn't reach the limit has to get slower, too.
  pace.delayAfter(5 * 3000, now);
  pace.adapt(26_000, now + 5000);
  assertEquals(pace.rate, 1500);
});
