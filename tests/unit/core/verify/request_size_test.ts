/** A node serves no client while it calculates digests, so a verification must ask for few bytes at once. */
import { assertEquals, assertLessOrEqual } from "@std/assert";
import { encode } from "../../../../core/lib/bytes.ts";
import type { ClusterCopies } from "../../../../core/verify/cluster_copies.ts";
import { Verification, type VerificationParts } from "../../../../core/verify/verification.ts";
import { sleep } from "../../../../core/system/clock.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const KEYS = 1000;
const PART_BYTES = 256 * 1024;

/** Compares two copies of values whose parts have these sizes. Returns the most keys that a node read at once. */
async function keysAtOnce(parts: readonly number[], areEqual: boolean): Promise<number> {
  const clock = new SimClock();
  const keys = Array.from({ length: KEYS }, (_, i) => encode(String(i)));
  const reading = [0, 0];
  let most = 0;
  const copies: Partial<ClusterCopies> = {
    clock,
    countKeys: () => Promise.resolve(KEYS),
    list: () => Promise.resolve({ keys, cursor: undefined }),
    missing: () => Promise.resolve([]),
    async read(node, names, pay) {
      most = Math.max(most, reading[node]! += names.length);
      await sleep(1000, clock);
      for (const bytes of parts.slice(0, -1)) await pay(bytes * names.length);
      reading[node]! -= names.length;
      const digest = { value: BigInt(areEqual ? 0 : node), expiresAt: 0, bytes: parts.at(-1)! };
      return names.map(() => ({ node, digest }));
    },
  };
  const topology = { nodes: [0, 1].map((index) => ({ index, tokens: [0] })) };
  const verification = new Verification(
    { repairs: false, keysPerSecond: 2000 },
    { copies, databases: 1, topology: () => topology, ownersOf: () => [0, 1] } as unknown as VerificationParts,
  );
  await clock.until(() => !verification.isRunning, 3_600_000);
  const { state, comparedKeys, differentKeys } = verification.report;
  assertEquals([state, comparedKeys, differentKeys], ["finished", KEYS, areEqual ? 0 : KEYS]);
  return most;
}

Deno.test("Verification reads at most 2 MB of large values at once", async () => {
  for (const parts of [[20_000], [250_000], [PART_BYTES, 1]]) {
    for (const areEqual of [true, false]) {
      assertLessOrEqual(await keysAtOnce(parts, areEqual) * parts[0]!, 2 * 2 ** 20);
    }
  }
});

Deno.test("Verification reads 512 small values at once", async () => {
  assertEquals(await keysAtOnce([100], true), 512);
});
