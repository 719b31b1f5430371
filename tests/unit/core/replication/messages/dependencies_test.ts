import { assertEquals } from "@std/assert";
import { Dependencies, DEPENDENCY_MS, isAfter } from "../../../../../core/replication/messages/dependencies.ts";

const dependency = (source: number, position: number, receiver = 0) => ({ source, receiver, epoch: 1, position });

Deno.test("isAfter() orders by epoch, and then by position", () => {
  const cases = [[2, 6, true], [2, 5, false], [2, 4, false], [3, 1, true], [1, 9, false]] as const;
  for (const [epoch, position, expected] of cases) {
    assertEquals(isAfter({ epoch, position }, { epoch: 2, position: 5 }), expected, `${epoch}:${position}`);
  }
});

Deno.test("Dependencies keeps the last dependency of each source and receiver, and lists the changes", () => {
  const dependencies = new Dependencies();
  for (const each of [dependency(1, 5), dependency(2, 1), dependency(1, 1, 9)]) dependencies.add(each);
  const { version } = dependencies;
  for (const each of [dependency(1, 5), dependency(1, 4)]) dependencies.add(each);
  assertEquals([dependencies.version, dependencies.since(version)], [version, []]);
  dependencies.add(dependency(1, 6));
  assertEquals(dependencies.since(version), [dependency(1, 6)]);
  assertEquals(dependencies.since(0), [dependency(1, 6), dependency(2, 1), dependency(1, 1, 9)]);
});

Deno.test("Dependencies.forgetOld() forgets a source that hasn't changed for two minutes", () => {
  const dependencies = new Dependencies();
  for (const source of [1, 2]) dependencies.add(dependency(source, 1));
  dependencies.forgetOld(1000);
  dependencies.add(dependency(2, 2));
  dependencies.forgetOld(1000 + DEPENDENCY_MS);
  assertEquals(dependencies.since(0).length, 2);
  dependencies.forgetOld(1001 + DEPENDENCY_MS);
  assertEquals(dependencies.since(0), [dependency(2, 2)]);
});
