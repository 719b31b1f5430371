import { assertEquals } from "@std/assert";
import { BacklogCounter } from "../../../../../../core/replication/replica/datacenters/datacenter_backlog.ts";

/** Entries are the epochs 1, for those of this datacenter, and 2. */
class CountedLog {
  readonly epochs: number[] = [];
  reads = 0;

  get end(): number {
    return this.epochs.length;
  }
  countOf(after: number, end: number, isCounted: (epoch: number) => boolean): number {
    this.reads += end - after;
    return this.epochs.slice(after, end).filter(isCounted).length;
  }
}
const isOwn = (epoch: number) => epoch === 1;

Deno.test("BacklogCounter.count() reads each entry once when it is new, and once when the others have it", () => {
  const log = new CountedLog();
  const counter = new BacklogCounter();
  const add = (...epochs: number[]) => void log.epochs.push(...epochs);
  add(1, 1, 2, 1);
  assertEquals(counter.count(log, 1, isOwn), 2);
  add(2, 1, 1);
  assertEquals(counter.count(log, 1, isOwn), 4);
  assertEquals(counter.count(log, 4, isOwn), 2);
  assertEquals(counter.count(log, 7, isOwn), 0);
  assertEquals(log.reads, 12);
});

Deno.test("BacklogCounter.count() begins again if the log was truncated, or the others have lost entries", () => {
  const log = new CountedLog();
  const counter = new BacklogCounter();
  log.epochs.push(1, 1, 1, 1, 2);
  assertEquals(counter.count(log, 2, isOwn), 2);
  assertEquals(counter.count(log, 0, isOwn), 4);
  log.epochs.length = 3;
  assertEquals(counter.count(log, 0, isOwn), 3);
});
