import { assert, assertEquals } from "@std/assert";
import { LINES_MAX, MESSAGES_MAX, PERIOD_MS, RepeatLimiter } from "../../../../core/system/repeat_limiter.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { SimClock } from "../../../support/sim_clock.ts";

function setUp() {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  return { clock, logger, limiter: new RepeatLimiter(logger, clock) };
}

Deno.test("RepeatLimiter logs the first lines of a message, and the number of the others at the end of the period", () => {
  const { clock, logger, limiter } = setUp();
  for (let i = 0; i < 500; i++) limiter.warn("peer {peer} is down", { peer: `p${i}`, category: "peers" });
  assertEquals(logger.lines.length, LINES_MAX);
  assertEquals(logger.lines[0], "warn: peer p0 is down");
  clock.advance(PERIOD_MS - 1);
  assertEquals(logger.lines.length, LINES_MAX);
  clock.advance(1);
  assertEquals(logger.lines.slice(LINES_MAX), ["warn: repeated 490 more times within 10 s: peer p499 is down"]);
  const { repeated, peer, category } = logger.fields.at(-1)!;
  assertEquals([repeated, peer, category, clock.timerCount], [490, "p499", "peers", 0]);
});

Deno.test("RepeatLimiter counts each message and severity separately", () => {
  const { clock, logger, limiter } = setUp();
  for (let i = 0; i < LINES_MAX; i++) limiter.warn("a {n}", { n: i });
  limiter.warn("a {n}", { n: "hidden" });
  limiter.error("a {n}", { n: "an error" });
  limiter.warn("b");
  limiter.notice("c");
  limiter.info("d");
  limiter.debug("e");
  assertEquals(logger.lines.slice(LINES_MAX), ["error: a an error", "warn: b", "notice: c", "info: d", "debug: e"]);
  limiter.close();
  assertEquals([logger.lines.at(-1), clock.timerCount], ["warn: repeated 1 more times within 10 s: a hidden", 0]);
});

Deno.test("RepeatLimiter starts again with each period", () => {
  const { clock, logger, limiter } = setUp();
  for (let second = 0; second < 60; second++) {
    for (let i = 0; i < 1000; i++) limiter.warn("again");
    clock.advance(1000);
  }
  assertEquals(logger.lines.length, 6 * (LINES_MAX + 1));
  const total = logger.fields.reduce((sum, fields) => sum + Number(fields?.repeated ?? 1), 0);
  assertEquals(total, 60_000, "every line is counted");
  clock.advance(PERIOD_MS);
  limiter.warn("again");
  assertEquals(logger.lines.at(-1), "warn: again");
  assertEquals(clock.timerCount, 0);
});

Deno.test("RepeatLimiter logs slow repeats without a timer", () => {
  const { clock, logger, limiter } = setUp();
  for (let i = 0; i < 100; i++) {
    limiter.warn("now and then");
    clock.advance(PERIOD_MS / LINES_MAX);
    assertEquals(clock.timerCount, 0);
  }
  assertEquals(logger.lines.length, 100);
});

Deno.test("RepeatLimiter counts messages beyond its limit together", () => {
  const { clock, logger, limiter } = setUp();
  for (let i = 0; i < 10_000; i++) limiter.warn(`text ${i}`);
  limiter.error("an error is counted separately");
  assertEquals(logger.lines.length, MESSAGES_MAX + LINES_MAX + 1);
  clock.advance(PERIOD_MS);
  const hidden = 10_000 - MESSAGES_MAX - LINES_MAX;
  assertEquals(logger.lines.at(-1), `warn: repeated ${hidden} more times within 10 s: text 9999`);
  // The next period has room again.
  for (let i = 0; i < MESSAGES_MAX; i++) limiter.warn(`new text ${i}`);
  assertEquals(logger.lines.at(-1), `warn: new text ${MESSAGES_MAX - 1}`);
  assert(logger.lines.length < 2 * MESSAGES_MAX + 20);
});

Deno.test("RepeatLimiter.close() logs the sums, and doesn't limit later lines", () => {
  const { clock, logger, limiter } = setUp();
  for (let i = 0; i < 20; i++) limiter.warn("x");
  limiter.close();
  assertEquals(logger.lines.at(-1), "warn: repeated 10 more times within 10 s: x");
  for (let i = 0; i < 20; i++) limiter.warn("x");
  assertEquals([logger.lines.length, clock.timerCount], [31, 0]);
});
