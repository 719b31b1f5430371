import { assertEquals, assertThrows } from "@std/assert";
import fc from "../../../support/properties.ts";
import { Backpressure, defaultBufferBudget, Throttled } from "../../../../core/net/backpressure.ts";
import { Budget } from "../../../../core/net/budget.ts";
import { BufferPool } from "../../../../core/net/buffer_pool.ts";
import { settled } from "../../../support/settled.ts";
import { TestConnection } from "../../../support/test_connection.ts";

/** Counts how often each of `count` waiters was woken. They wait again while `again` returns true. */
function waiters(backpressure: Backpressure, count: number, again: (waiter: number) => boolean = () => false) {
  const wakeUps = new Array<number>(count).fill(0);
  for (let waiter = 0; waiter < count; waiter++) {
    (async () => {
      do {
        await backpressure.wait();
        wakeUps[waiter]!++;
      } while (again(waiter));
    })();
  }
  return wakeUps;
}

Deno.test("Backpressure.isCongested() is true while a link is congested; peers don't wait for links to peers", () => {
  const backpressure = new Backpressure(100);
  const state = () => [backpressure.isCongested("client"), backpressure.isCongested("peer")];
  backpressure.congest(Throttled.Clients);
  backpressure.congest();
  assertEquals(state(), [true, true]);
  backpressure.decongest();
  assertEquals(state(), [true, false]);
  backpressure.decongest(Throttled.Clients);
  assertEquals(state(), [false, false]);
});

Deno.test("Backpressure.wait() settles for all waiters when replies have room", async () => {
  const backpressure = new Backpressure(200);
  backpressure.replies.charge(150);
  const wakeUps = waiters(backpressure, 3);
  backpressure.replies.release(20);
  await settled();
  assertEquals(wakeUps, [0, 0, 0]);
  backpressure.replies.release(30);
  await settled();
  assertEquals(wakeUps, [1, 1, 1]);
});

Deno.test("Backpressure.wait() settles when no link is congested, also while memory is short", async () => {
  const backpressure = new Backpressure(200);
  backpressure.congest();
  backpressure.congest();
  backpressure.replies.charge(150);
  const wakeUps = waiters(backpressure, 1);
  backpressure.decongest();
  await settled();
  assertEquals(wakeUps, [0]);
  backpressure.decongest();
  await settled();
  assertEquals(wakeUps, [1]);
});

Deno.test("Backpressure.wakeWaiters() keeps waiters that wait again at once", async () => {
  const backpressure = new Backpressure(100);
  const turns = [3, 1, 2];
  const wakeUps = waiters(backpressure, 3, (waiter) => --turns[waiter]! > 0);
  for (let i = 0; i < 5; i++) {
    backpressure.wakeWaiters();
    await settled();
  }
  assertEquals(wakeUps, [3, 1, 2]);
});

/** Each connection has this many bytes of unread replies, and has read nothing for `stuckMs`. */
function withUnread(backpressure: Backpressure, ...connections: { unread: number; stuckMs?: number }[]) {
  const all = connections.map(({ unread, stuckMs = 0 }) => {
    backpressure.replies.charge(unread);
    return new TestConnection(backpressure.replies, unread, stuckMs);
  });
  backpressure.eviction.ports.push(all);
  return all;
}

Deno.test("Backpressure closes the connection with the most unread replies when the budget is full", async () => {
  const backpressure = new Backpressure(1000);
  const [small, large, reading] = withUnread(
    backpressure,
    { unread: 100, stuckMs: 1 },
    { unread: 300, stuckMs: 1 },
    { unread: 500 },
  );
  await settled();
  assertEquals(backpressure.evictions, 0, "the replies exceed their half, but the other half is free");
  backpressure.replies.charge(101);
  assertEquals(backpressure.evictions, 0, "the connection may be in the middle of getting a reply");
  await settled();
  assertEquals([small!.reasons, reading!.reasons, backpressure.evictions], [[], [], 1]);
  assertEquals(large!.reasons, ["it had 300 bytes of unread replies while memory was short (buffer_budget)"]);
});

Deno.test("Backpressure closes nothing for requests that use the budget", async () => {
  const backpressure = new Backpressure(1000);
  const [connection] = withUnread(backpressure, { unread: 400, stuckMs: 1 });
  backpressure.requests.charge(5000);
  await settled();
  for (const now of [0, 10_000]) backpressure.sweep(now, 500);
  assertEquals(connection!.reasons, []);
});

Deno.test("Backpressure.waitForReplies() closes stuck connections, and settles when there is room", async () => {
  const backpressure = new Backpressure(1000);
  const [stuck, reading] = withUnread(backpressure, { unread: 200, stuckMs: 2000 }, { unread: 400 });
  let hasRoom = false;
  backpressure.waitForReplies().then(() => hasRoom = true);
  await settled();
  assertEquals([stuck!.reasons.length, reading!.reasons.length, hasRoom], [1, 0, true]);
});

Deno.test("Backpressure.sweep() closes a connection that reads too slowly while a large reply waits", () => {
  const backpressure = new Backpressure(200);
  const [connection] = withUnread(backpressure, { unread: 150 });
  backpressure.sweep(0, 500);
  backpressure.sweep(500, 500);
  assertEquals(connection!.reasons, [], "nothing waits");
  backpressure.waitForReplies();
  for (const now of [1000, 1499]) backpressure.sweep(now, 500);
  assertEquals(connection!.reasons, []);
  backpressure.sweep(1500, 500);
  assertEquals(connection!.reasons.length, 1);
});

function budgetOf(limit: number, onChange?: (exceeded: boolean) => void) {
  return new Budget(limit, new BufferPool(limit, () => 0), onChange);
}

/** Logs the result of an `acquire`. */
function note(log: string[], name: string, taken: true | Promise<boolean>) {
  if (taken === true) log.push(name);
  else taken.then((granted) => log.push(granted ? name : `not ${name}`));
}

Deno.test("Budget.exceeded is true above the limit; onChange() is called for each charge while it is, and at its end", () => {
  const calls: boolean[] = [];
  const budget = budgetOf(100, (exceeded) => calls.push(exceeded));
  budget.charge(100);
  assertEquals([budget.exceeded, calls], [false, []]);
  budget.charge(50);
  budget.charge(1);
  assertEquals([budget.exceeded, calls], [true, [true, true]]);
  budget.release(51);
  assertEquals([budget.exceeded, calls], [false, [true, true, false]]);
  budget.release(100);
  assertEquals(calls.length, 3);
});

Deno.test("Budget.connectionBytesMax is a quarter of what is free of the first half, and at least 64 KB", () => {
  const budget = budgetOf(8 << 20);
  assertEquals(budget.connectionBytesMax, 1 << 20);
  budget.charge(2 << 20);
  assertEquals(budget.connectionBytesMax, 1 << 19);
  budget.charge(4 << 20);
  assertEquals(budget.connectionBytesMax, 64 << 10);
  budget.release(6 << 20);
  assertEquals(budget.connectionBytesMax, 1 << 20);
});

Deno.test("Budget.acquire() grants what fits, and lets one owner exceed the limit", () => {
  const budget = budgetOf(100);
  const [first, second] = [{}, {}];
  assertEquals(budget.acquire(first, 90), true);
  assertEquals(budget.acquire(second, 20), true, "the first owner that exceeds the limit");
  assertEquals(budget.acquire(second, 1000), true);
  assertEquals([budget.usedBytes, budget.hasWaiters, budget.waits], [1110, false, 0]);
  budget.acquire(first, 1);
  assertEquals([budget.usedBytes, budget.hasWaiters, budget.waits], [1110, true, 1]);
});

Deno.test("Budget.acquire() serves waiters in order, small requests too", async () => {
  const budget = budgetOf(100);
  const log: string[] = [];
  const owners = ["a", "b", "c", "d"].map((name) => ({ name }));
  const exceeding = {};
  budget.acquire(exceeding, 150);
  note(log, "a", budget.acquire(owners[0]!, 80));
  note(log, "b", budget.acquire(owners[1]!, 10));
  budget.release(60);
  await settled();
  assertEquals(log, [], "b would fit, but a is first");
  note(log, "c", budget.acquire(owners[2]!, 10));
  budget.release(70);
  await settled();
  assertEquals([log, budget.usedBytes], [["a"], 100]);
  budget.release(20);
  await settled();
  assertEquals([log, budget.usedBytes, budget.hasWaiters], [["a", "b", "c"], 100, false]);
});

Deno.test("Budget.finish() lets the next owner exceed the limit", async () => {
  const budget = budgetOf(100);
  const log: string[] = [];
  const [first, second, third] = [{}, {}, {}];
  budget.acquire(first, 500);
  note(log, "second", budget.acquire(second, 600));
  note(log, "third", budget.acquire(third, 1));
  budget.finish({});
  await settled();
  assertEquals(log, []);
  budget.finish(first);
  await settled();
  assertEquals(log, ["second"]);
  budget.release(1100);
  await settled();
  assertEquals(log, ["second", "third"]);
});

Deno.test("Budget.finish() of a waiting owner ends its wait", async () => {
  const budget = budgetOf(100);
  const log: string[] = [];
  const [first, second, third] = [{}, {}, {}];
  budget.acquire(first, 90);
  budget.acquire(first, 20);
  note(log, "second", budget.acquire(second, 60));
  note(log, "third", budget.acquire(third, 10));
  budget.release(60);
  budget.finish(second);
  await settled();
  assertEquals([log.sort(), budget.usedBytes], [["not second", "third"], 60]);
});

Deno.test("Budget lets every owner finish, and only one at a time exceed the limit", async () => {
  const plan = fc.array(fc.array(fc.integer({ min: 1, max: 150 }), { minLength: 1, maxLength: 4 }), { maxLength: 12 });
  await fc.assert(
    fc.property(plan, async (plans) => {
      const budget = budgetOf(100);
      const beyond = new Set<object>();
      let finished = 0;
      const all = plans.map(async (steps) => {
        const owner = {};
        let held = 0;
        for (const bytes of steps) {
          const before = budget.usedBytes;
          const taken = budget.acquire(owner, bytes);
          if (taken !== true) await taken;
          else if (before + bytes > 100) beyond.add(owner);
          held += bytes;
          await Promise.resolve();
          assertEquals(beyond.size <= 1, true);
        }
        beyond.delete(owner);
        budget.release(held);
        budget.finish(owner);
        finished++;
      });
      await Promise.all(all);
      assertEquals([finished, budget.usedBytes, budget.hasWaiters], [plans.length, 0, false]);
    }),
    { numRuns: 300 },
  );
});

Deno.test("Budget.release() throws if more is released than was charged", () => {
  const budget = budgetOf(100);
  budget.charge(5);
  assertThrows(() => budget.release(6), Error, "no more than was charged");
});

Deno.test("defaultBufferBudget() is half of the heap limit, up to 256 MB, and fits one request", () => {
  const MB = 1024 ** 2;
  assertEquals(defaultBufferBudget(262 * MB, MB), 131 * MB);
  assertEquals(defaultBufferBudget(4096 * MB, MB), 256 * MB);
  assertEquals(defaultBufferBudget(262 * MB, 512 * MB), 512 * MB);
});
