import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../../core/system/random.ts";
import { Gossip } from "../../../gossip/mod.ts";
import { RecordingLogger } from "../../support/recording_logger.ts";
import { SimClock } from "../../support/sim_clock.ts";

function setUp() {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const describeNode = (host: string) => ({ name: host, host, port: 8101, rack: host, datacenter: "dc1", tokens: [0] });
  const sent: string[] = [];
  const gossip = new Gossip({
    cluster: "dyn_o_mite",
    self: describeNode("a"),
    seeds: [describeNode("b")],
    version: "1.0",
    intervalMs: 1000,
    threshold: 8,
    forgetAfterMs: 0,
  }, {
    clock,
    logger,
    random: new SeededRandom(1),
    node: {
      send: (address) => sent.push(address) > 0,
      lastReceivedAt: () => -Infinity,
      onRing() {},
      movesData: () => false,
      onDown() {},
      onStarted() {},
      onState() {},
    },
  });
  return { clock, logger, gossip, sent };
}

Deno.test("Gossip.start() waits for a seed up to a time limit, and retries after it", async () => {
  const { clock, logger, gossip, sent } = setUp();
  let started = false;
  gossip.start().then(() => started = true);
  await clock.run(2900);
  assertEquals(started, false);
  await clock.run(200);
  assertEquals(started, true);
  assertEquals(logger.lines, ["warn: gossip: no seed answered yet; retrying every round"]);
  const before = sent.length;
  await clock.run(10_000);
  assertEquals(sent.length >= before + 9, true);
  assertEquals(new Set(sent), new Set(["b:8101"]));
  gossip.stop();
  await clock.run(10_000);
  assertEquals(clock.timerCount, 0);
});

Deno.test("Gossip.start() settles when the node is stopped", async () => {
  const { clock, gossip } = setUp();
  let started = false;
  gossip.start().then(() => started = true);
  await clock.run(500);
  gossip.stop();
  await clock.run(200);
  assertEquals([started, clock.timerCount], [true, 0]);
});

Deno.test("Gossip.receive() logs an invalid message and doesn't answer it", () => {
  const { logger, gossip } = setUp();
  gossip.receive(Uint8Array.of(9, 9, 9), 0, 3, () => {
    throw new Error("it answered");
  });
  assertEquals(logger.lines, ["warn: invalid gossip message ignored: format: expected 1, got 9"]);
});
