import { assertEquals } from "@std/assert";
import { OUTAGE_PROBE_MS, OutageTracker } from "../../../../core/net/outage_tracker.ts";
import { Kinds } from "../../../../core/contracts/node_state.ts";
import type { Outage } from "../../../../core/contracts/outage.ts";
import { Failure, FailureKind } from "../../../../core/pipeline/reply.ts";

const outage = (kinds: Kinds, text = "OOM"): Outage => ({
  kinds,
  failure: new Failure(FailureKind.Unavailable, "Storage", text),
});

function setUp(periodMs: number) {
  const changes: (Kinds | undefined)[] = [];
  const tracker = new OutageTracker(periodMs, (outage) => changes.push(outage?.kinds));
  return { tracker, changes };
}

Deno.test("OutageTracker ends an outage with a good reply to a probe, unless a request has failed since", () => {
  const { tracker, changes } = setUp(Infinity);
  tracker.onOutage(outage(Kinds.Writes));
  assertEquals([tracker.current?.kinds, tracker.takeProbe(5000)], [Kinds.Writes, true]);
  tracker.onOutage(outage(Kinds.Writes));
  tracker.onProbeReply(undefined);
  assertEquals(tracker.current?.kinds, Kinds.Writes, "a write failed after the probe was sent");
  assertEquals([5000 + OUTAGE_PROBE_MS - 1, 5000 + OUTAGE_PROBE_MS].map((now) => tracker.takeProbe(now)), [
    false,
    true,
  ]);
  tracker.onProbeReply(undefined);
  assertEquals([tracker.current?.kinds, changes], [undefined, [Kinds.Writes, undefined]]);
  assertEquals(tracker.takeProbe(100_000), false);
});

Deno.test("OutageTracker probes after a failure that may concern one request alone, and believes the reply", () => {
  const { tracker, changes } = setUp(Infinity);
  assertEquals(tracker.takeProbe(0), false);
  tracker.onOutage(outage(Kinds.None));
  assertEquals([tracker.current, tracker.takeProbe(0)], [undefined, true]);
  tracker.onProbeReply(outage(Kinds.None, "Datastore refused connection"));
  assertEquals([tracker.current?.kinds, changes], [Kinds.All, [Kinds.All]]);
  tracker.onProbeReply(outage(Kinds.Writes));
  tracker.onProbeReply(outage(Kinds.Writes, "READONLY"));
  tracker.onProbeReply(outage(Kinds.Writes, "READONLY"));
  assertEquals(changes, [Kinds.All, Kinds.Writes, Kinds.Writes], "each change is reported once");
});

Deno.test("OutageTracker.takeProbe() is true once in each period", () => {
  const { tracker } = setUp(3000);
  assertEquals([0, 2999, 3000, 3001, 6000].map((now) => tracker.takeProbe(now)), [true, false, true, false, true]);
  tracker.onSilence(outage(Kinds.All, "did not answer").failure);
  assertEquals([tracker.current?.kinds, tracker.takeProbe(7000)], [Kinds.All, true]);
});
