import { assertEquals } from "@std/assert";
import { type Sample, SelfCheck } from "../../../../../core/replication/health/self_check.ts";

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

const DISK = { failure: undefined, writes: 0, waitedMs: 0, syncMs: 0 };
const SAMPLE: Sample = { cpuMs: 0, disk: DISK, isDatastoreDown: false, datastoreMs: Infinity, calls: 0 };

Deno.test("SelfCheck tolerates measurements up to their limits", () => {
  const cases: [name: string, changes: Partial<typeof IDLE>, kind: string | undefined, peer?: typeof FAST][] = [
    ["writes of 25 ms", { writeMs: 25 }, undefined],
    ["writes of 26 ms", { writeMs: 26 }, "slow-disk"],
    ["answers after 40 ms", { datastoreMs: 40 }, undefined],
    ["answers after 41 ms", { datastoreMs: 41 }, "slow-datastore"],
    ["no answers", { datastoreMs: Infinity }, undefined],
    ["slow answers to a slow command", { datastoreMs: 900, isAnnounced: true }, undefined],
    ["slow answers at the peer, too", { datastoreMs: 80 }, undefined, { ...FAST, datastoreMs: 10 }],
    ["timers that are 50 ms late", { lateMs: 50 }, undefined],
    ["timers that are 51 ms late", { lateMs: 51 }, "slow-process"],
  ];
  for (const [name, changes, kind, peer] of cases) assertEquals(kindAfter(4, changes, peer), kind, name);
});

Deno.test("SelfCheck reports a failure at once, and the worst one first", () => {
  const cases: [name: string, sample: Partial<Sample>, text: string | undefined][] = [
    ["no disk", { disk: undefined }, undefined],
    ["an fsync at the limit", { disk: { ...DISK, syncMs: 5000 } }, undefined],
    [
      "a hanging fsync",
      { disk: { ...DISK, syncMs: 6000 } },
      "reports that its disk is slow: an fsync has been running for 6 s",
    ],
    [
      "a datastore that is down",
      { isDatastoreDown: true, disk: { ...DISK, syncMs: 6000 } },
      "serves no keys, because its datastore is down",
    ],
    [
      "a failed write",
      { isDatastoreDown: true, disk: { ...DISK, failure: "EIO" } },
      "can't store writes, because its disk has failed: EIO",
    ],
  ];
  for (const [name, sample, text] of cases) {
    const check = new SelfCheck();
    check.add({ ...SAMPLE, ...sample }, 0, false);
    assertEquals(check.fault?.text, text, name);
    check.add(SAMPLE, 0, false);
    assertEquals(check.fault, undefined, name);
  }
});

Deno.test("SelfCheck is busy after an interval with much work or delay", () => {
  const check = new SelfCheck();
  const intervals: [cpuMs: number, lateMs: number][] = [[15, 0], [31, 0], [31, 0], [39, 8]];
  const isBusy = intervals.map(([cpuMs, lateMs]) => (check.add({ ...SAMPLE, cpuMs }, lateMs, false), check.isBusy));
  assertEquals(isBusy, [false, true, false, true]);
});

Deno.test("SelfCheck measures each period by itself, but keeps the speed of an idle disk or datastore", () => {
  const check = new SelfCheck();
  const period = (cpuMs: number, writes: number, waitedMs: number, datastoreMs: number, lateMs: number) => {
    check.add({ ...SAMPLE, cpuMs, disk: { ...DISK, writes, waitedMs }, datastoreMs }, lateMs, false);
    check.endPeriod(1000, [FAST], 0);
    return check.speed;
  };
  check.add(SAMPLE, 0, false);
  assertEquals(period(50, 4, 40, 3, 400), {
    lagMs: 200,
    cpuPercent: 5,
    stalledPercent: 20,
    diskMs: 10,
    datastoreMs: 3,
  });
  assertEquals(period(70, 5, 42, 9, 6), { lagMs: 6, cpuPercent: 2, stalledPercent: 0, diskMs: 2, datastoreMs: 9 });
  assertEquals(period(70, 5, 42, Infinity, 0), { ...FAST, diskMs: 2, datastoreMs: 9 });
});
