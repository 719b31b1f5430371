import { assertEquals, assertLess } from "@std/assert";
import { RequestCoalescer } from "../../../../core/net/request_coalescer.ts";
import { Tick } from "../../../../core/system/clock.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

function create() {
  const clock = new SimClock();
  const tick = new Tick(clock);
  const coalescer = new RequestCoalescer(clock, tick);
  const subject = {
    clock,
    tick,
    /** The number of clients whose requests are held back. */
    waiting: 0,
    /** Counts 50 ms of reads from clients that take turns. */
    load(clients: number, perSecond: number) {
      const lastAt = new Array<number>(clients).fill(-Infinity);
      for (let i = 0; i < perSecond / 20; i++) {
        clock.advance(1000 / perSecond);
        tick.refresh();
        coalescer.count(lastAt[i % clients]!);
        lastAt[i % clients] = tick.now;
      }
    },
    /** Lets clients arrive in one turn of the event loop. Returns how many clients wait afterwards. */
    async arrive(clients: number, idleMs = 0) {
      for (let i = 0; i < clients; i++) {
        subject.waiting++;
        Promise.resolve(coalescer.join(tick.now - idleMs)).then(() => subject.waiting--);
      }
      await settled();
      return subject.waiting;
    },
  };
  return subject;
}

for (
  const [limit, clients, perSecond, size] of [
    ["half of the clients", 50, 40_000, 25],
    ["the requests of a millisecond", 1000, 12_500, 12],
    ["32 clients at most", 1000, 80_000, 32],
  ] as const
) {
  Deno.test(`RequestCoalescer waits for ${limit}`, async () => {
    const { clock, load, arrive } = create();
    load(clients, perSecond);
    assertEquals([await arrive(size - 1), await arrive(1), clock.timerCount], [size - 1, 0, 0]);
    assertEquals(await arrive(1), 1);
  });
}

Deno.test("RequestCoalescer doesn't split clients that arrive together", async () => {
  const { load, arrive } = create();
  load(50, 40_000);
  assertEquals([await arrive(20), await arrive(10)], [20, 0]);
});

Deno.test("RequestCoalescer begins an incomplete batch after 1 ms", async () => {
  const { clock, load, arrive } = create();
  load(50, 40_000);
  assertEquals(await arrive(3), 3);
  clock.advance(1);
  assertEquals(await arrive(0), 0);
});

Deno.test("RequestCoalescer needs few timers under a steady load, and notices its end", async () => {
  const { clock, tick, load, arrive } = create();
  load(50, 40_000);
  const after = clock.after.bind(clock);
  let timers = 0;
  clock.after = (ms, task) => (timers++, after(ms, task));
  const advance = (ms: number) => (clock.advance(ms), tick.refresh());
  for (let i = 0; i < 120; i++) {
    assertEquals(await arrive(10), 10);
    advance(0.5);
    assertEquals(await arrive(15), 0);
  }
  assertLess(timers, 40);
  // The next request ends the wait.
  assertEquals(await arrive(3), 3);
  advance(1);
  assertEquals(await arrive(1), 0);
  assertEquals(await arrive(3), 3);
  advance(6);
  assertEquals([await arrive(0), await arrive(3)], [0, 3]);
  advance(1);
  assertEquals(await arrive(0), 0);
});

Deno.test("RequestCoalescer stops waiting when clients or requests become few", async () => {
  for (const [clients, perSecond] of [[1, 40_000], [19, 40_000], [1000, 9_000]] as const) {
    const { load, arrive } = create();
    load(50, 40_000);
    load(clients, perSecond);
    assertEquals(await arrive(1), 0);
  }
});

Deno.test("RequestCoalescer doesn't delay a client that was idle", async () => {
  const { load, arrive } = create();
  load(50, 40_000);
  assertEquals(await arrive(1, 100), 0);
});
