import { assertEquals, assertMatch } from "@std/assert";
import { findDoubt, type FlushFacts } from "../../../../../conf/cli/transfer/last_flush.ts";

/** The archive has a flush at 50 s, which a node has received just before. */
function doubtOf({ receivedAt = 49_995, ...facts }: Partial<FlushFacts> & { receivedAt?: number }): string {
  const received = { time: receivedAt, text: "received FLUSHALL" };
  return findDoubt({ received, startedAt: 0, archived: 50_000, end: 50_000, gaps: [], ...facts }) ?? "none";
}

Deno.test("findDoubt() accepts the archive's last flush only if the cluster has had no later one", () => {
  assertEquals(doubtOf({}), "none");
  assertMatch(doubtOf({ receivedAt: 60_000, end: 59_000 }), /^the archive ends at .* received FLUSHALL/);
  assertMatch(doubtOf({ receivedAt: 60_000, end: 70_000 }), /lacks that flush/);
  assertMatch(doubtOf({ archived: 0, end: 40_000 }), /^the archive ends at/);
});

Deno.test("findDoubt() tells a clock that is ahead from a second flush by waiting for the archive", () => {
  assertMatch(doubtOf({ receivedAt: 50_300 }), /^the archive ends at/);
  assertEquals(doubtOf({ receivedAt: 50_300, end: 52_000 }), "none");
});

Deno.test("findDoubt() doesn't trust a node that has restarted since a time that the archive lacks", () => {
  const restarted = { received: undefined, startedAt: 70_000 };
  assertMatch(doubtOf(restarted), /has restarted/);
  assertMatch(doubtOf({ ...restarted, end: 80_000, gaps: [{ from: 60_000, to: 75_000 }] }), /has restarted/);
  assertEquals(doubtOf({ ...restarted, end: 80_000, gaps: [{ from: 10_000, to: 20_000 }] }), "none");
});
