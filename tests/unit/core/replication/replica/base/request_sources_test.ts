import { assertEquals } from "@std/assert";
import { RequestSources } from "../../../../../../core/replication/replica/base/request_sources.ts";

const [A, B, C, OUTSIDER] = [7, 3, 5, 9];
const limits = { periodMs: 1000, requests: 100, restMs: 60_000 };

/** Returns a function that counts requests by node, and returns the preferred primary at this time. */
function begun(preferred?: number, primary = preferred ?? A) {
  const sources = new RequestSources([A, B, C], limits);
  sources.begin(0, preferred);
  return (now: number, counts: Readonly<Record<number, number>>, canLead = true) => {
    for (const [node, count] of Object.entries(counts)) for (let i = 0; i < count; i++) sources.count(Number(node));
    sources.decide(now, primary, () => canLead);
    return sources.preferredPrimary;
  };
}

Deno.test("RequestSources favors a replica that leads by a third of the requests", () => {
  assertEquals(begun()(1000, { [B]: 75, [C]: 25 }), B);
  assertEquals(begun()(1000, { [B]: 49, [C]: 51 }), C);
  assertEquals(begun()(1000, { [A]: 34, [B]: 66 }), A);
  assertEquals(begun()(1000, { [B]: 33, [OUTSIDER]: 67 }), A);
  assertEquals(begun()(1000, { [OUTSIDER]: 100 }), A);
  assertEquals(begun()(1000, { [B]: 100 }, false), A);
});

Deno.test("RequestSources leaves the role where a failover has put it, unless another replica is much busier", () => {
  assertEquals(begun(undefined, B)(1000, { [B]: 49, [C]: 51 }), B);
  assertEquals(begun(undefined, B)(1000, { [B]: 40, [C]: 60 }), C);
});

Deno.test("RequestSources waits for the end of the period, and for enough requests", () => {
  const early = begun();
  assertEquals([early(999, { [B]: 100 }), early(1000, {})], [A, B]);
  const few = begun();
  assertEquals([few(1000, { [B]: 99 }), few(9000, { [B]: 1 })], [A, B]);
});

Deno.test("RequestSources keeps its choice during its rest, without requests, and down to a small lead", () => {
  const after = begun(B);
  assertEquals([after(59_000, { [C]: 100 }), after(60_000, { [B]: 100 }), after(900_000, {})], [B, B, B]);
  assertEquals(after(901_000, { [A]: 15, [B]: 35, [C]: 50 }), B);
  assertEquals(after(902_000, { [A]: 30, [B]: 45, [C]: 25 }), A);
});

Deno.test("RequestSources lets the first replica rest, too, if the requests have brought the primary back to it", () => {
  const back = begun(A);
  assertEquals([back(59_000, { [C]: 100 }), back(60_000, {})], [A, C]);
});
