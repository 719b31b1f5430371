import { assertEquals } from "@std/assert";
import { judgeSnapshot } from "../../../../../core/replication/log/ranks.ts";
import { A, B, C, idsOf, vectorOf } from "../replica/datacenters/test_replica.ts";

interface Row {
  readonly isHome?: true;
  /** The rank and the datacenter of the last snapshot here, which the received one doesn't include. */
  readonly crossed?: readonly [number, number];
  readonly own?: number;
  /** Of a snapshot from B. Undefined for one of 0.7 without a rank. */
  readonly received: number | undefined;
  readonly here?: number;
}
const rows: [Row, ReturnType<typeof judgeSnapshot>][] = [
  [{ isHome: true, own: 5, received: 9 }, "send own"],
  [{ crossed: [5, A], received: 6 }, "adopt"],
  [{ crossed: [5, A], received: 4 }, "ignore"],
  [{ crossed: [5, A], received: 5 }, "ignore"],
  [{ crossed: [5, C], received: 5 }, "adopt"],
  [{ own: 5, received: 4 }, "answer"],
  [{ own: 5, received: 5 }, "adopt"],
  [{ received: undefined, here: A }, "send own"],
  [{ received: undefined, here: C }, "adopt"],
];

Deno.test("judgeSnapshot() adopts the value with the higher rank", () => {
  for (const [row, verdict] of rows) {
    const { isHome = false, crossed, own = Infinity, received, here = A } = row;
    const [id, lastId] = idsOf("B1:1 A1:1");
    const snapshot = { id: id!, datacenter: B, version: vectorOf(""), takesChanges: true };
    const last = crossed && { id: lastId!, rank: crossed[0], datacenter: crossed[1] };
    const ranked = { ...snapshot, rank: received ?? Infinity, isRanked: received !== undefined };
    assertEquals(judgeSnapshot(ranked, { isHome, last, rank: own, datacenter: here }), verdict, JSON.stringify(row));
  }
});
