import { assertEquals } from "@std/assert";
import { SystemClock, Tick } from "../../../../core/system/clock.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

Deno.test("Tick.schedule() flushes each item once, in order, at the end of the tick", async () => {
  const tick = new Tick(new SimClock());
  const flushed: string[] = [];
  const item = (name: string) => ({ flush: () => void flushed.push(name) });
  tick.schedule(item("a"));
  tick.schedule(item("b"));
  assertEquals(flushed, []);
  await settled();
  assertEquals(flushed, ["a", "b"]);
  await settled();
  assertEquals(flushed, ["a", "b"]);
});

Deno.test("Tick.schedule() flushes after the microtasks that were ready together", async () => {
  const tick = new Tick(new SimClock());
  const order: string[] = [];
  queueMicrotask(() => {
    tick.schedule({ flush: () => void order.push("flush") });
    order.push("first read");
  });
  queueMicrotask(() => order.push("second read"));
  await settled();
  assertEquals(order, ["first read", "second read", "flush"]);
});

Deno.test("Tick.schedule() during a flush adds the item to the next one", async () => {
  const tick = new Tick(new SimClock());
  const flushed: string[] = [];
  tick.schedule({
    flush: () => {
      flushed.push("outer");
      tick.schedule({ flush: () => void flushed.push("inner") });
    },
  });
  await settled();
  assertEquals(flushed, ["outer", "inner"]);
});

Deno.test("Tick.scheduleFirst() flushes before all other items of the tick", async () => {
  const tick = new Tick(new SimClock());
  const flushed: string[] = [];
  const item = (name: string, then = () => {}) => ({
    flush: () => {
      flushed.push(name);
      then();
    },
  });
  tick.schedule(item("client"));
  tick.scheduleFirst(item("log", () => {
    tick.schedule(item("second client"));
    tick.scheduleFirst(item("link"));
  }));
  await settled();
  assertEquals(flushed, ["log", "link", "client", "second client"]);
});

Deno.test("Tick.begin() reads the clock once per tick", async () => {
  const clock = new SimClock(100);
  const tick = new Tick(clock);
  clock.advance(5);
  assertEquals(tick.now, 100);
  tick.begin();
  assertEquals(tick.now, 105);
  clock.advance(5);
  tick.begin();
  assertEquals(tick.now, 105);
  await settled();
  tick.begin();
  assertEquals(tick.now, 110);
});

Deno.test("Tick.begin() reads the clock also after schedule()", () => {
  const clock = new SimClock(100);
  const tick = new Tick(clock);
  tick.schedule({ flush() {} });
  clock.advance(5);
  tick.begin();
  assertEquals(tick.now, 105);
});

Deno.test("Tick.refresh() reads the clock again", () => {
  const clock = new SimClock(100);
  const tick = new Tick(clock);
  tick.begin();
  clock.advance(5);
  tick.refresh();
  assertEquals(tick.now, 105);
});

Deno.test("SystemClock.after() takes a delay that is too long for a timer", async () => {
  const clock = new SystemClock();
  let isOver = false;
  const cancel = clock.after(2 ** 40, () => void (isOver = true));
  await new Promise<void>((resolve) => void clock.after(5, resolve));
  assertEquals(isOver, false);
  cancel();
});
