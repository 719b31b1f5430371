import { assertEquals } from "@std/assert";
import { CopyPace, latencyOfClients } from "../../../../core/replication/copy_pace.ts";

Deno.test("latencyOfClients() ignores nodes with few requests", () => {
  const monitored = { requests: 1, p99: 35_000 };
  assertEquals(latencyOfClients([monitored, undefined, { requests: null, p99: null }]), undefined);
  assertEquals(latencyOfClients([monitored, { requests: 100, p99: 900 }, { requests: 5000, p99: 700 }]), 900);
});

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

Deno.test("CopyPace reaches its rate although each part takes time to read, and saves nothing up for later", () => {
  const pace = new CopyPace(1000);
  let now = 0;
  for (let part = 0; part < 100; part++) now += pace.delayAfter(50, now) + 30;
  assertEquals(now, 5030);
  assertEquals(pace.delayAfter(1000, now + 60_000), 900);
});
