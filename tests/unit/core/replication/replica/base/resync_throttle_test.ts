import { assertEquals } from "@std/assert";
import { latencyOfClients, ResyncThrottle } from "../../../../../../core/replication/replica/base/resync_throttle.ts";

Deno.test("latencyOfClients() ignores nodes with few requests", () => {
  const monitored = { requests: 1, p99: 35_000 };
  assertEquals(latencyOfClients([monitored, undefined, { requests: null, p99: null }]), undefined);
  assertEquals(latencyOfClients([monitored, { requests: 100, p99: 900 }, { requests: 5000, p99: 700 }]), 900);
});

Deno.test("ResyncThrottle slows down while clients wait longer than before the copy, to an eighth at most", () => {
  const throttle = new ResyncThrottle(8000);
  throttle.adapt(10_000, 0);
  let now = 0;
  const ratesAt = (...latencies: (number | undefined)[]) =>
    latencies.map((latency) => {
      assertEquals(throttle.delayAfter(5 * throttle.rate, now), 5000);
      throttle.adapt(latency, now += 5000);
      return throttle.rate;
    });
  assertEquals(ratesAt(24_000, 26_000, 26_000, 26_000, 26_000), [8000, 4000, 2000, 1000, 1000]);
  assertEquals(ratesAt(12_000, undefined, 12_000, 12_000), [2000, 4000, 8000, 8000]);
  // A copy that doesn't reach the limit has to get slower, too.
  throttle.delayAfter(5 * 3000, now);
  throttle.adapt(26_000, now + 5000);
  assertEquals(throttle.rate, 1500);
});

Deno.test("ResyncThrottle reaches its rate although each part takes time to read, and saves up no credit", () => {
  const throttle = new ResyncThrottle(1000);
  let now = 0;
  for (let part = 0; part < 100; part++) now += throttle.delayAfter(50, now) + 30;
  assertEquals(now, 5030);
  assertEquals(throttle.delayAfter(1000, now + 60_000), 900);
});
