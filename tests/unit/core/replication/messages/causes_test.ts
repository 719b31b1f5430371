import { assertEquals } from "@std/assert";
import { CAUSE_MS, Causes, isAfter } from "../../../../../core/replication/messages/causes.ts";

const cause = (source: number, position: number, receiver = 0) => ({ source, receiver, epoch: 1, position });

Deno.test("isAfter() orders by epoch, and then by position", () => {
  const cases = [[2, 6, true], [2, 5, false], [2, 4, false], [3, 1, true], [1, 9, false]] as const;
  for (const [epoch, position, expected] of cases) {
    assertEquals(isAfter({ epoch, position }, { epoch: 2, position: 5 }), expected, `${epoch}:${position}`);
  }
});

Deno.test("Causes keeps the last cause of each source and receiver, and lists the changes", () => {
  const causes = new Causes();
  for (const each of [cause(1, 5), cause(2, 1), cause(1, 1, 9)]) causes.add(each);
  const { version } = causes;
  for (const each of [cause(1, 5), cause(1, 4)]) causes.add(each);
  assertEquals([causes.version, causes.since(version)], [version, []]);
  causes.add(cause(1, 6));
  assertEquals(causes.since(version), [cause(1, 6)]);
  assertEquals(causes.since(0), [cause(1, 6), cause(2, 1), cause(1, 1, 9)]);
});

Deno.test("Causes.forgetOld() forgets a source that hasn't changed for two minutes", () => {
  const causes = new Causes();
  for (const source of [1, 2]) causes.add(cause(source, 1));
  causes.forgetOld(1000);
  causes.add(cause(2, 2));
  causes.forgetOld(1000 + CAUSE_MS);
  assertEquals(causes.since(0).length, 2);
  causes.forgetOld(1001 + CAUSE_MS);
  assertEquals(causes.since(0), [cause(2, 2)]);
});
