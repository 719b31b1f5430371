import { assertEquals } from "@std/assert";
import { Probation } from "../../../../../core/replication/health/probation.ts";

const MINUTE = 60_000;

Deno.test("Probation doubles with each relapse, up to a limit, and is short again after a good time", () => {
  const probation = new Probation();
  let now = 0;
  const stall = () => {
    const start = now;
    probation.noteStall(now);
    while (probation.isActive(now)) now += MINUTE;
    return (now - start) / MINUTE;
  };
  assertEquals(Array.from({ length: 6 }, stall), [1, 2, 4, 8, 16, 16]);
  now += 16 * MINUTE;
  assertEquals(stall(), 1);
});

Deno.test("Probation begins with the second restart within a minute", () => {
  const probation = new Probation();
  const active = [0, 2 * MINUTE, 2.5 * MINUTE].map((now) => {
    probation.noteRestart(now);
    return probation.isActive(now);
  });
  assertEquals(active, [false, false, true]);
});

Deno.test("Probation starts over without doubling while it is active", () => {
  const probation = new Probation();
  probation.extend(0);
  probation.extend(MINUTE / 2);
  assertEquals([1.5 * MINUTE - 1, 1.5 * MINUTE].map((now) => probation.isActive(now)), [true, false]);
});

Deno.test("Probation reports a relapse if the last two stalls are both recent", () => {
  const probation = new Probation();
  const relapses = [100, 200, 300].map((now) => {
    probation.noteStall(now);
    return [0, 100].map((since) => probation.hasRelapsed(since));
  });
  assertEquals(relapses, [[false, false], [true, false], [true, true]]);
});
