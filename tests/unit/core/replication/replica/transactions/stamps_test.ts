import { assertEquals, assertGreater, assertNotEquals } from "@std/assert";
import { HybridClock } from "../../../../../../core/replication/log/hybrid_clock.ts";
import { NEVER } from "../../../../../../core/replication/log/key_changes.ts";
import { nextStamp, orderOf } from "../../../../../../core/replication/replica/transactions/stamps.ts";
import { effectOf } from "../datacenters/test_replica.ts";

const clockAt = (ms: number) => new HybridClock({ wall: () => Date.UTC(2026, 0, 1) + ms });

Deno.test("nextStamp() follows a shard whose clock is ahead, and precedes the node's next entry", () => {
  const [clock, floor] = [clockAt(0), clockAt(300).next()];
  const timestamp = nextStamp(clock, floor, 3);
  assertGreater(timestamp, floor);
  assertGreater(clock.next(), timestamp);
});

Deno.test("nextStamp() differs between datacenters at the same time", () => {
  assertNotEquals(nextStamp(clockAt(0), 0, 0), nextStamp(clockAt(0), 0, 1));
});

type Newer = "nothing" | "other key" | "changed" | "read" | "conditioned" | "flush" | "swap";
const orders: readonly [command: string, newer: Newer, order: string | undefined][] = [
  ["SET k", "other key", "backdated"],
  ["SET k", "changed", "overtaken"],
  ["SET k", "read", "overtaken"],
  ["SET k", "conditioned", "overtaken"],
  ["SET k", "flush", undefined],
  ["SET k", "swap", undefined],
  ["FLUSHALL", "nothing", "backdated"],
  ["FLUSHALL", "other key", undefined],
];
for (const [command, newer, order] of orders) {
  Deno.test(`orderOf() ${command} after a newer entry (${newer}): ${order ?? "a timestamp of its own"}`, () => {
    const at = (name: Newer) => newer === name ? { timestamp: 11, epoch: 1 } : NEVER;
    const changes = {
      last: newer === "nothing" ? NEVER : at(newer),
      flushes: { of: () => at("flush") },
      swaps: { newest: at("swap") },
      get: () => ({ changed: at("changed"), read: at("read"), conditioned: at("conditioned") }),
    };
    assertEquals(orderOf([effectOf(command)], 10, changes), order);
  });
}
