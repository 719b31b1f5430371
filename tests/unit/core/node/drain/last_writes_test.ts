import { assertEquals } from "@std/assert";
import { judgeStop } from "../../../../../core/node/drain/last_writes.ts";

Deno.test("judgeStop() waits while a majority ends, and a reachable datacenter may lack its writes", () => {
  const behind = { writes: 5, ms: 8000 };
  // In a shard, s is a replica that is stopping, r one that keeps running, and - one that doesn't answer.
  for (
    const [shards, elapsedMs, other, mustWait, isLacking] of [
      ["s", 0, {}, false, false],
      ["s", 0, behind, true, true],
      ["srr", 0, behind, false, false],
      ["ssr", 0, behind, true, true],
      ["sr-", 0, behind, true, true],
      ["srr sr-", 0, behind, true, true],
      ["", 0, behind, false, false],
      ["s", 0, { ...behind, isReachable: false }, false, true],
      ["sr-", 9000, behind, true, true],
      ["sr-", 9001, behind, false, false],
      ["ss-", 4999, { isKnown: false }, true, false],
      ["ss-", 5000, { isKnown: false }, false, false],
      ["s--", 0, { isKnown: false }, false, false],
      ["ss-", 0, { isKnown: false, isReachable: false }, false, false],
    ] as const
  ) {
    const verdict = judgeStop({
      elapsedMs,
      shards: shards.split(" ").filter(Boolean)
        .map((shard) => [...shard].map((one) => one === "-" ? undefined : { isStopping: one === "s" })),
      others: [{ name: "us", isReachable: true, isKnown: true, writes: 0, ms: 0, ...other }],
    });
    const row = JSON.stringify([shards, elapsedMs, other]);
    assertEquals([verdict.mustWait, verdict.lacking.length > 0], [mustWait, isLacking], row);
  }
});
