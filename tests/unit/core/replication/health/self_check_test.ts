import { assertEquals } from "@std/assert";
import { type Sample, SelfCheck } from "../../../../../core/replication/health/self_check.ts";
import { TIMINGS } from "./timings.ts";

const FAST = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };
/** What happens in each heartbeat interval. */
const IDLE = { lateMs: 0, cpuMs: 0, stalledMs: 0, writeMs: 0, datastoreMs: 0, serverCpu: 0 };

function kindAfter(ticks: number, changes: Partial<typeof IDLE>, peer = FAST) {
  const { cpuMs, stalledMs, writeMs, ...sample } = { ...IDLE, ...changes };
  const check = new SelfCheck(TIMINGS);
  for (let tick = 0; tick <= ticks; tick++) {
    const now = tick * (100 + sample.lateMs);
    const disk = { failure: undefined, writes: tick, waitedMs: tick * writeMs, syncMs: 0 };
    const totals = { sentBytes: 0, cpuMs: tick * cpuMs, stalledMs: tick * stalledMs };
    check.add({ ...sample, ...totals, now, disk, isDatastoreDown: false }, tick > 10 ? [peer] : []);
  }
  return check.fault?.kind;
}

Deno.test("SelfCheck names a cause of slowness the sooner the worse it is", () => {
  // The node has no peers in the first ten ticks.
  const cases: [changes: Partial<typeof IDLE>, ticks: number, kind: string][] = [
    [{ stalledMs: 50, writeMs: 50 }, 24, "slow-disk"],
    [{ stalledMs: 50 }, 21, "slow-process"],
    [{ stalledMs: 300, writeMs: 300, lateMs: 400 }, 12, "slow-disk"],
    [{ stalledMs: 300, lateMs: 400 }, 12, "slow-process"],
    [{ stalledMs: 100, writeMs: 100 }, 16, "slow-disk"],
    [{ datastoreMs: 300 }, 40, "slow-datastore"],
  ];
  for (const [changes, ticks, kind] of cases) {
    assertEquals(
      [kindAfter(ticks - 1, changes), kindAfter(ticks, changes)],
      [undefined, kind],
      JSON.stringify(changes),
    );
  }
});

const DISK = { failure: undefined, writes: 0, waitedMs: 0, syncMs: 0 };
const SAMPLE: Sample = { ...IDLE, now: 0, sentBytes: 0, disk: DISK, isDatastoreDown: false, datastoreMs: Infinity };

Deno.test("SelfCheck tolerates work, slow peers, and waits up to their limits", () => {
  const cases: [name: string, changes: Partial<typeof IDLE>, kind: string | undefined, peer?: typeof FAST][] = [
    ["writes of 25 ms", { writeMs: 25 }, undefined],
    ["writes of 26 ms", { writeMs: 26 }, "slow-disk"],
    ["slow writes at the peer, too", { writeMs: 100 }, undefined, { ...FAST, diskMs: 40 }],
    ["answers after 25 ms", { datastoreMs: 25 }, undefined],
    ["answers after 26 ms", { datastoreMs: 26 }, "slow-datastore"],
    ["no answers", { datastoreMs: Infinity }, undefined],
    ["slow answers at the peer, too", { datastoreMs: 65 }, undefined, { ...FAST, datastoreMs: 10 }],
    ["slow answers under load", { datastoreMs: 300, serverCpu: 0.2, cpuMs: 70, lateMs: 3 }, "slow-datastore"],
    ["a saturated server that shares its core", { datastoreMs: 900, serverCpu: 0.35 }, undefined],
    ["a saturated node", { datastoreMs: 900, cpuMs: 100 }, undefined],
    ["stalls for a fifth of the time", { stalledMs: 20 }, undefined],
    ["more stalls", { stalledMs: 21, cpuMs: 70 }, "slow-process"],
    ["stalls at the peer, too", { stalledMs: 90 }, undefined, { ...FAST, stalledPercent: 30 }],
  ];
  for (const [name, changes, kind, peer] of cases) assertEquals(kindAfter(100, changes, peer), kind, name);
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
    const check = new SelfCheck(TIMINGS);
    check.add({ ...SAMPLE, ...sample }, [FAST]);
    assertEquals(check.fault?.text, text, name);
    check.add(SAMPLE, [FAST]);
    assertEquals(check.fault, undefined, name);
  }
});

Deno.test("SelfCheck is busy after an interval with more work or delay than the last period had", () => {
  const check = new SelfCheck(TIMINGS);
  let now = 0;
  const isBusy = (cpuMs: number, lateMs = 0) => (check.add({ ...SAMPLE, now, cpuMs, lateMs }, [FAST]), check.isBusy);
  assertEquals([isBusy(0), isBusy(25), isBusy(51), isBusy(71, 6), isBusy(500)], [false, false, true, true, true]);
  now = 1000;
  assertEquals([isBusy(500), isBusy(576), isBusy(653)], [false, false, true]);
});

Deno.test("SelfCheck measures each period by itself, but keeps the speed of an idle disk or datastore", () => {
  const check = new SelfCheck(TIMINGS);
  let now = 0;
  const period = (cpuMs: number, writes: number, waitedMs: number, datastoreMs: number, lateMs: number) => {
    const disk = { ...DISK, writes, waitedMs };
    check.add({ ...SAMPLE, now: now += 1000, cpuMs, stalledMs: 200, lateMs, disk, datastoreMs }, [FAST]);
    return check.speed;
  };
  check.add(SAMPLE, [FAST]);
  assertEquals(period(50, 4, 40, 3, 400), {
    lagMs: 400,
    cpuPercent: 5,
    stalledPercent: 16,
    diskMs: 10,
    datastoreMs: 3,
  });
  assertEquals(period(70, 5, 42, 9, 6), { lagMs: 6, cpuPercent: 2, stalledPercent: 0, diskMs: 2, datastoreMs: 9 });
  assertEquals(period(70, 5, 42, Infinity, 0), { ...FAST, diskMs: 2, datastoreMs: 9 });
});
