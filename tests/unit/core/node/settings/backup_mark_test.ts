import { assertEquals } from "@std/assert";
import { silentLogger } from "../../../../../core/system/logger.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { TestNodeView } from "../../../../support/test_node_view.ts";

Deno.test("BackupMark ages at peers and after a restart, is rarely stored, and can be forgotten", () => {
  let now = 1e12;
  const clock = Object.assign(new SimClock(), { wall: () => now });
  const start = () => new TestNodeView(clock, silentLogger).settings;
  const [own, peer, restarted] = [start(), start(), start()];
  assertEquals(own.backup.ageMs, undefined);
  own.backup.report(now);
  const stored = own.all;
  now += 60_000;
  own.backup.report(now + 1e9);
  assertEquals(own.all, stored);
  peer.merge(own.reported);
  restarted.merge({ settings: stored });
  now += 5000;
  assertEquals([own, peer, restarted].map(({ backup }) => backup.ageMs), [5000, 5000, 65_000]);

  peer.backup.forget();
  peer.merge(own.reported);
  own.merge(peer.reported);
  assertEquals([own.backup.ageMs, peer.backup.ageMs], [undefined, undefined]);
  own.backup.report(++now);
  restarted.merge({ settings: own.all });
  assertEquals(restarted.backup.ageMs, 0);
});
