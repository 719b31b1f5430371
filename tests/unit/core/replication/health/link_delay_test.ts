import { assertEquals } from "@std/assert";
import { LinkDelay } from "../../../../../core/replication/health/link_delay.ts";
import type { Speed } from "../../../../../core/replication/messages/messages.ts";

const IDLE: Speed = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };

interface Load {
  readonly own?: Partial<Speed>;
  readonly peer?: Partial<Speed>;
  readonly rate?: number;
}

/** A link that has had one period with this round trip. */
function linkOf(shortestMs: number): LinkDelay {
  const link = new LinkDelay();
  link.addRoundTrip(shortestMs, 0, Infinity);
  link.endPeriod(IDLE, IDLE, 0);
  return link;
}
function isSlowAfter(link: LinkDelay, periods: number, ms: number, { own, peer, rate = 0 }: Load = {}): boolean {
  for (let period = 0; period < periods; period++) {
    link.addRoundTrip(ms, 0, Infinity);
    link.endPeriod({ ...IDLE, ...own }, { ...IDLE, ...peer }, rate);
  }
  return link.symptom.isPresent;
}

Deno.test("LinkDelay finds a lasting delay that neither distance nor work explains", () => {
  const cases: [name: string, shortestMs: number, periods: number, ms: number, isSlow: boolean, load?: Load][] = [
    ["a distant peer", 100, 6, 100, false],
    ["twice the shortest round trip plus 8 ms", 100, 6, 208, false],
    ["more than that", 100, 3, 209, true],
    ["too briefly", 100, 2, 500, false],
    ["a severe delay counts twice", 100, 2, 600, true],
    ["one severe period", 100, 1, 9000, false],
    ["late timers here", 1, 6, 60, false, { own: { lagMs: 10 } }],
    ["late timers at the peer", 1, 6, 60, false, { peer: { lagMs: 10 } }],
    ["more than late timers explain", 1, 6, 61, true, { peer: { lagMs: 10 } }],
    ["this node is saturated", 1, 6, 900, false, { own: { cpuPercent: 100 } }],
    ["the peer is saturated", 1, 6, 900, false, { peer: { cpuPercent: 100 } }],
    ["the link is saturated", 1, 6, 900, false, { rate: 10_000 }],
    ["all are loaded", 1, 6, 100, true, { rate: 8_000, own: { cpuPercent: 80 }, peer: { cpuPercent: 80 } }],
  ];
  for (const [name, shortestMs, periods, ms, isSlow, load] of cases) {
    assertEquals(isSlowAfter(linkOf(shortestMs), periods, ms, load), isSlow, name);
  }
});

Deno.test("LinkDelay gets used to a longer route", () => {
  const link = linkOf(1);
  assertEquals([isSlowAfter(link, 10, 20), isSlowAfter(link, 300, 20)], [true, false]);
});

Deno.test("LinkDelay reports a long queue once, without waiting for the end of a period", () => {
  const cases: [name: string, roundTrips: (number | "busy")[], reportedAt: number[]][] = [
    ["a lasting queue", [200, 200, 200, 200, 200], [200]],
    ["at most ten times the limit", [90, 90, 90, 90], []],
    ["a fast round trip starts over", [200, 200, 1, 200, 200, 200], [500]],
    ["a node is busy", [200, "busy", 200, 200, 200], []],
  ];
  for (const [name, roundTrips, reportedAt] of cases) {
    const link = linkOf(1);
    const times = roundTrips.flatMap((ms, i) => {
      if (ms === "busy") link.noteBusy();
      return ms !== "busy" && link.addRoundTrip(ms, 100 * i, 200) ? [100 * i] : [];
    });
    assertEquals([times, link.symptom.isPresent], [reportedAt, reportedAt.length > 0], name);
  }
});
