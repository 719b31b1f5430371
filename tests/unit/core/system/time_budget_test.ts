import { assert, assertEquals } from "@std/assert";
import { Tick } from "../../../../core/system/clock.ts";
import { CHECK_UNITS } from "../../../../core/system/time_budget.ts";
import { SimClock } from "../../../support/sim_clock.ts";

Deno.test("TimeBudget lets timers pass, and serves waiting clients in turn", async () => {
  const clock = new SimClock();
  const { budget } = new Tick(clock);
  const [turns, beats] = [[] as string[], [clock.now()]];
  clock.every(10, () => beats.push(clock.now()));
  const serve = (name: string, left: number) => {
    if (!budget.isSpent) turns.push(name);
    for (; left > 0; left--) {
      if (budget.isSpent) return budget.whenAvailable(() => serve(name, left));
      budget.spend(CHECK_UNITS);
      clock.spend(1);
    }
  };
  for (const name of "abc") serve(name, 200);
  await clock.run(1000);
  assertEquals(turns.slice(0, 7).join(""), "aabcabc");
  assert(beats.slice(1).every((at, i) => at - beats[i]! <= 40), beats.join());
  assertEquals(clock.timerCount, 1);
});

Deno.test("TimeBudget rarely reads the clock, and sets no timer for a light load", () => {
  const clock = new SimClock();
  const { budget } = new Tick(clock);
  let reads = 0;
  clock.now = () => (reads++, 1000);
  for (let i = 0; i < 3 * CHECK_UNITS; i++) {
    budget.spend(1);
    assert(!budget.isSpent);
  }
  assertEquals([reads, clock.timerCount], [3, 0]);
});

Deno.test("TimeBudget only queues clients while socket events are backed up, and then serves them", async () => {
  const clock = new SimClock();
  const tick = new Tick(clock);
  const { budget } = tick;
  let served = 0;
  const serve = () => {
    served++;
    budget.spend(CHECK_UNITS);
    clock.spend(0.1);
  };
  const begunAt = clock.now();
  let [polls, readMs] = [0, 0];
  const poll = () => {
    tick.begin();
    for (let i = 0; i < 128; i++) {
      budget.countRead();
      if (budget.isSpent) budget.whenAvailable(serve);
      else serve();
    }
    clock.spend(1);
    if (++polls < 100) clock.after(0, poll);
    else readMs = clock.now() - begunAt;
  };
  poll();
  await clock.until(() => served === 12_800);
  assert(readMs < 300, `the last event was read after ${readMs} ms`);
});
