import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { ByteWriter, decode, encode } from "../../../../core/lib/bytes.ts";
import { Budget } from "../../../../core/net/budget.ts";
import { BufferPool } from "../../../../core/net/buffer_pool.ts";
import { RateLimiter } from "../../../../core/net/rate_limiter.ts";

function setUp(rate: number) {
  const budget = new Budget(1 << 20, new BufferPool(1 << 20, () => 0));
  const limiter = new RateLimiter(rate, budget);
  const out = new ByteWriter();
  const send = (text: string) => {
    const bytes = encode(text);
    const isAllowed = limiter.take();
    (isAllowed ? out : limiter.delayed).copy(bytes);
    if (!isAllowed) limiter.delay();
  };
  return { limiter, budget, out, send };
}

Deno.test("RateLimiter.take() allows one second's worth at once, and the rest over time", () => {
  const { limiter, out, send } = setUp(10);
  limiter.release(0, out);
  for (let i = 0; i < 15; i++) send(String.fromCharCode(97 + i));
  assertEquals(decode(out.take()), "abcdefghij");
  assertEquals(limiter.release(99, out), false);
  assertEquals(limiter.release(100, out), true);
  assertEquals(decode(out.take()), "abcdefghijk");
  limiter.release(350, out);
  assertEquals(decode(out.take()), "abcdefghijklm");
  send("!");
  limiter.release(10_000, out);
  assertEquals(decode(out.take()), "abcdefghijklmno!");
});

Deno.test("RateLimiter keeps requests whole and in order, and never exceeds its rate", async () => {
  const steps = fc.array(fc.record({ requests: fc.nat(30), waitMs: fc.nat(500) }), { maxLength: 40 });
  await fc.assert(fc.property(steps, fc.integer({ min: 1, max: 100 }), (list, rate) => {
    const { limiter, budget, out, send } = setUp(rate);
    let now = 0;
    let sent = 0;
    const leftAt: number[] = [];
    const note = () => {
      while (leftAt.length < decode(out.take()).split(";").length - 1) leftAt.push(now);
    };
    limiter.release(now, out);
    for (const { requests, waitMs } of list) {
      for (let i = 0; i < requests; i++) send(`request ${sent++};`);
      note();
      now += waitMs;
      limiter.release(now, out);
      note();
    }
    for (let i = 0; i < sent; i++) {
      const within = leftAt.filter((at) => at >= leftAt[i]! && at < leftAt[i]! + 1000).length;
      assert(within <= 2 * rate, `${within} in one second at a rate of ${rate}`);
    }
    limiter.release(now + 1e9, out);
    for (let i = 1; limiter.delayed.length > 0; i++) limiter.release(now + 1e9 + i * 1000, out);
    assertEquals(decode(out.take()), Array.from({ length: sent }, (_, i) => `request ${i};`).join(""));
    assertEquals(budget.usedBytes, 0);
  }));
});

Deno.test("RateLimiter charges delayed requests until clear()", () => {
  const { limiter, budget, out, send } = setUp(1);
  send("goes");
  send("waits");
  assertEquals(budget.usedBytes, 5);
  limiter.clear();
  assertEquals([budget.usedBytes, limiter.delayed.length], [0, 0]);
  assertEquals(limiter.release(1e6, out), false);
});
