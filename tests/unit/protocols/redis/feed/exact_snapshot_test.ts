import { assertEquals } from "@std/assert";
import type { LogPrefix } from "../../../../../core/contracts/change_feed.ts";
import { ExactSnapshot } from "../../../../../protocols/redis/feed/exact_snapshot.ts";
import type { Readiness } from "../../../../../protocols/redis/feed/snapshots/server_snapshot.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { CUT, FakeDatastore, FakeLogs } from "./fakes.ts";

function setUp(isServer = false) {
  const [clock, datastore, logs] = [new SimClock(), new FakeDatastore(), new FakeLogs()];
  const checks: PromiseWithResolvers<Readiness>[] = [];
  if (isServer) datastore.check = () => checks[checks.push(Promise.withResolvers()) - 1]!.promise;
  const exact = new ExactSnapshot(datastore, clock);
  const slow = { count: 0 };
  exact.prepare();
  return { clock, datastore, logs, checks, exact, slow, fix: () => void exact.fix(logs, () => slow.count++) };
}

Deno.test("ExactSnapshot of the engine stays ready while other snapshots begin", () => {
  const { exact } = setUp();
  exact.onFork();
  assertEquals(exact.state, { name: "ready" });
});

for (const [readiness, afterFork] of [["ready", "busy"], ["busy", "busy"], ["denied", "denied"]] as const) {
  Deno.test(`ExactSnapshot of a server that is ${readiness} is ${afterFork} after another fork`, async () => {
    const { exact, checks } = setUp(true);
    exact.prepare();
    assertEquals([exact.state.name, checks.length], ["checking", 1]);
    checks[0]!.resolve(readiness);
    await settled();
    assertEquals(exact.state.name, readiness);
    exact.onFork();
    assertEquals(exact.state.name, afterFork);
  });
}

Deno.test("ExactSnapshot ignores a check from before another fork, and fails with a check", async () => {
  const { exact, checks, fix, logs } = setUp(true);
  exact.onFork();
  checks[0]!.resolve("ready");
  await settled();
  fix();
  assertEquals([exact.state.name, logs.isSuspended], ["busy", false]);
  exact.prepare();
  checks[1]!.reject(new Error("refused"));
  await settled();
  assertEquals(exact.state, { name: "failed", reason: "refused" });
});

Deno.test("ExactSnapshot suspends the replicas until the datastore has forked", async () => {
  const { clock, datastore, logs, exact, fix } = setUp();
  datastore.forksAtOnce = false;
  fix();
  await clock.run(20);
  assertEquals([exact.state.name, logs.isSuspended], ["fixing", true]);
  const { snapshot } = datastore.taps[0]!;
  snapshot.isFixed = true;
  await clock.run(1);
  assertEquals([exact.state, logs.isSuspended, clock.timerCount], [
    { name: "fixed", prefixes: CUT.prefixes },
    false,
    0,
  ]);
  exact.close();
  assertEquals([exact.state.name, snapshot.isClosed], ["failed", true]);
});

Deno.test("ExactSnapshot gives up after a second, and begins no snapshot afterwards", async () => {
  const { clock, datastore, logs, exact, fix, slow } = setUp();
  const { promise, resolve } = Promise.withResolvers<LogPrefix[]>();
  logs.prefixes = promise;
  fix();
  await clock.run(999);
  assertEquals([logs.isSuspended, slow.count], [true, 0]);
  await clock.run(1);
  assertEquals([exact.state.name, logs.isSuspended, slow.count], ["failed", false, 1]);
  resolve([]);
  await settled();
  assertEquals(datastore.taps, []);
});

for (const how of ["fails", "is closed"]) {
  Deno.test(`ExactSnapshot resumes the replicas, and keeps the first reason, if its snapshot ${how}`, async () => {
    const { clock, datastore, logs, exact, fix } = setUp();
    datastore.forksAtOnce = false;
    fix();
    await settled();
    if (how === "fails") datastore.taps[0]!.snapshot.problem = "first";
    else exact.close(new Error("first"));
    await clock.run(1);
    exact.close();
    assertEquals([exact.state, logs.isSuspended], [{ name: "failed", reason: "first" }, false]);
  });
}
