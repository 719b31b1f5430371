import { assertEquals } from "@std/assert";
import type { Setting } from "../../../../../core/contracts/setting.ts";
import { BackupMark } from "../../../../../core/node/settings/backup_mark.ts";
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

Deno.test("BackupMark stores the first report, and then one in ten minutes", () => {
  const changes = new Map<string, Setting>();
  const mark = new BackupMark({
    changeOf: (name) => changes.get(name),
    merge: ({ settings }) => settings.forEach((setting) => changes.set(setting.name, setting)),
  }, new SimClock());
  const stored = [0, 1000, 600_999, 601_000].map((time) => {
    mark.report(time);
    return changes.get("backup stored")?.at;
  });
  assertEquals(stored, [undefined, 1000, 1000, 601_000]);
});

Deno.test("BackupMark spreads faults and requests, accepts each fault once, and dismisses them", () => {
  let now = 1e12;
  const clock = Object.assign(new SimClock(), { wall: () => now });
  const start = () => new TestNodeView(clock, silentLogger).settings;
  const [own, peer] = [start(), start()];
  assertEquals([own.backup.reportFault("gap", now - 1000), own.backup.reportFault("damage", now + 1e9)], [true, true]);
  for (let i = 0; i < 2; i++) own.backup.requestSnapshot();
  peer.merge({ settings: own.all });
  now += 5000;
  assertEquals([peer.backup.faultAgesMs, peer.backup.requestedAt], [{ gap: 6000, damage: 5000 }, 1e12 + 1]);
  peer.backup.forget();
  assertEquals([peer.backup.reportFault("gap", 1e12 - 1000), peer.backup.faultAgesMs], [false, {}]);
  assertEquals([peer.backup.reportFault("gap", ++now), peer.backup.faultAgesMs], [true, { gap: 0 }]);
});
