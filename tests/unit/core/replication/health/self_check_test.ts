import { assertEquals } from "@std/assert";
import { SelfCheck } from "../../../../../core/replication/health/self_check.ts";

const FAST = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };
/** What happens in each heartbeat interval. */
const IDLE = { lateMs: 0, cpuMs: 0, writeMs: 0, datastoreMs: 0, calls: 1, isAnnounced: false };

function kindAfter(periods: number, changes: Partial<typeof IDLE>, peer = FAST) {
  const { lateMs, cpuMs, writeMs, datastoreMs, calls, isAnnounced } = { ...IDLE, ...changes };
  const check = new SelfCheck();
  for (let tick = 1; tick <= 10 * periods + 1; tick++) {
    const disk = { failure: undefined, writes: tick, waitedMs: tick * writeMs, syncMs: 0 };
    check.add(
      { cpuMs: tick * cpuMs, disk, isDatastoreDown: false, datastoreMs, calls: tick * calls },
      lateMs,
      isAnnounced,
    );
    if (tick % 10 === 0) check.endPeriod(10 * (100 + lateMs), [peer], 0);
  }
  return check.fault?.kind;
}

Deno.test("SelfCheck names a lasting cause of slowness", () => {
  assertEquals(kindAfter(3, { lateMs: 300, cpuMs: 40 }), "slow-process");
  assertEquals(kindAfter(3, { lateMs: 300, writeMs: 100 }), "slow-disk");
  assertEquals(kindAfter(3, { datastoreMs: 100 }), "slow-datastore");
  assertEquals(kindAfter(2, { lateMs: 300, writeMs: 100 }), undefined);
});

Deno.test("SelfCheck finds no fault in a node that is busy", () => {
  assertEquals(kindAfter(9, { lateMs: 300, cpuMs: 200, datastoreMs: 300 }), undefined);
  assertEquals(kindAfter(9, { lateMs: 3000, isAnnounced: true }), undefined);
  assertEquals(kindAfter(9, { datastoreMs: 100, calls: 5000 }), undefined);
});

Deno.test("SelfCheck finds no fault if the peers are slow, too", () => {
  assertEquals(kindAfter(9, { writeMs: 100 }, { ...FAST, diskMs: 40 }), undefined);
  assertEquals(kindAfter(9, { lateMs: 300 }, { ...FAST, stalledPercent: 30 }), undefined);
});
