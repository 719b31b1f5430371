import { assertEquals } from "@std/assert";
import { LinkDelay } from "../../../../../core/replication/health/link_delay.ts";
import type { Speed } from "../../../../../core/replication/messages/messages.ts";

const IDLE: Speed = { lagMs: 0, cpuPercent: 0, stalledPercent: 0, diskMs: 0, datastoreMs: 0 };

interface Load {
  readonly own?: Partial<Speed>;
  readonly peer?: Partial<Speed>;
  readonly rate?: number;
  readonly isBusy?: boolean;
}

/** Returns a function that adds ten round trips per period, and tells whether the link is then slow. */
function linkOf(shortestMs: number) {
  const link = new LinkDelay();
  let samples = 0;
  const isSlowAfter = (periods: number, ms: number, { own, peer, rate = 0, isBusy = false }: Load = {}) => {
    for (const end = samples + Math.round(10 * periods); samples < end;) {
      const ownLoad = { speed: { ...IDLE, ...own }, rate: 0, isBusy: false };
      link.addRoundTrip(ms, ownLoad, { speed: { ...IDLE, ...peer }, rate, isBusy }, ++samples / 10);
    }
    return link.isPresent(samples / 10);
  };
  isSlowAfter(1, shortestMs);
  return isSlowAfter;
}

Deno.test("LinkDelay finds a lasting delay that neither distance nor work explains", () => {
  const cases: [name: string, shortestMs: number, periods: number, ms: number, isSlow: boolean, load?: Load][] = [
    ["a distant peer", 100, 9, 100, false],
    ["twice the shortest round trip plus 25 ms", 100, 9, 225, false],
    ["more than that", 100, 9, 230, true],
    ["a queue for half a period", 1, 0.5, 200, true],
    ["a briefer queue", 1, 0.4, 9000, false],
    ["late timers here", 1, 9, 76, false, { own: { lagMs: 10 } }],
    ["late timers at the peer", 1, 9, 76, false, { peer: { lagMs: 10 } }],
    ["more than late timers explain", 1, 9, 80, true, { peer: { lagMs: 10 } }],
    ["this node is saturated", 1, 9, 900, false, { own: { cpuPercent: 100 } }],
    ["the peer is saturated", 1, 9, 900, false, { peer: { cpuPercent: 100 } }],
    ["the peer's load has just risen", 1, 9, 900, false, { isBusy: true }],
    ["the link is saturated", 1, 9, 900, false, { rate: 10_000 }],
    ["all are loaded", 1, 3, 200, true, { rate: 8_000, own: { cpuPercent: 80 }, peer: { cpuPercent: 80 } }],
  ];
  for (const [name, shortestMs, periods, ms, isSlow, load] of cases) {
    assertEquals(linkOf(shortestMs)(periods, ms, load), isSlow, name);
  }
});

Deno.test("LinkDelay gets used to a longer route", () => {
  const isSlowAfter = linkOf(1);
  assertEquals([isSlowAfter(10, 36), isSlowAfter(300, 36)], [true, false]);
});
