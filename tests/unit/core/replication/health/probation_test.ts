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
