import { assertEquals } from "@std/assert";
import { Histogram } from "../../../../core/stats/histogram.ts";
import { type Activity, History } from "../../../../core/stats/history.ts";
import { SimClock } from "../../../support/sim_clock.ts";

function activity(requests: number, clients = 0): Activity {
  const none = { reads: 0, writes: 0, errors: 0, missed_writes: 0, received_bytes: 0, sent_bytes: 0 };
  const queues = { datastore_queue: 0, local_peer_queue: 0, remote_peer_queue: 0, inbound_peer_queue: 0 };
  return {
    counters: { ...none, requests },
    gauges: { ...queues, clients, resident_bytes: 1, cluster_requests: 0, cluster_errors: 0, cluster_p99: 0 },
  };
}

Deno.test("History.start() adds a sample with rates every five seconds, and keeps an hour", () => {
  const clock = new SimClock();
  const history = new History(new Histogram());
  let requests = 100;
  const stop = history.start(clock, () => activity(requests, 3));
  assertEquals(history.latest, undefined);
  requests += 50;
  clock.advance(5_000);
  const first = history.latest!;
  assertEquals([first.requests, first.clients, first.p99], [10, 3, null]);
  // The counter has been reset.
  requests = 5;
  clock.advance(5_000);
  assertEquals(history.latest!.requests, 1);
  assertEquals(history.after(first.time!).length, 1);
  clock.advance(4_000_000);
  assertEquals(history.after(0).length, 720);
  assertEquals(history.after(0)[0]!.time, clock.wall() - 719 * 5_000);
  stop();
  clock.advance(5_000);
  assertEquals(history.after(clock.wall() - 1_000), []);
});

Deno.test("History has the latencies of the last ten seconds", () => {
  const clock = new SimClock();
  const latencyUs = new Histogram();
  const history = new History(latencyUs);
  const add = () => {
    history.add(clock, activity(0));
    const { mean, p50, max } = history.latest!;
    return [mean, p50, max];
  };
  latencyUs.record(50);
  assertEquals(add(), [50, 50, 50]);
  latencyUs.record(10);
  // The window of /info has no influence.
  latencyUs.resetWindow();
  latencyUs.record(10);
  latencyUs.record(10);
  assertEquals(add(), [20, 10, 50]);
  assertEquals(add(), [10, 10, 10]);
  assertEquals(add(), [null, null, null]);
  latencyUs.record(30);
  latencyUs.clear();
  history.onReset();
  latencyUs.record(20);
  assertEquals(add(), [20, 20, 20]);
});
