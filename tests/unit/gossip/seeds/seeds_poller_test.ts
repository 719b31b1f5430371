import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../core/system/random.ts";
import type { NodeDescription } from "../../../../core/ring/topology.ts";
import { ownAddresses } from "../../../../gossip/seeds/own_address.ts";
import type { SeedsProvider } from "../../../../gossip/seeds/provider.ts";
import { SeedsPoller } from "../../../../gossip/seeds/seeds_poller.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { node, recordsOf } from "../../../support/seed_records.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const self = node("10.0.0.1:8101:rack1:dc1:0");
const two = "10.0.0.2:8101:rack2:dc1:0";
const three = "10.0.0.3:8101:rack3:dc1:0";

/** Returns or throws `answer`; never settles if it is undefined. */
class ScriptedProvider implements SeedsProvider {
  readonly name = "script";
  answer: readonly string[] | Error | undefined = [];
  readonly calledAt: number[] = [];
  running = 0;
  runningMax = 0;
  delayMs = 0;
  obeysSignal = true;
  change = () => {};
  constructor(readonly clock: SimClock) {}

  async getSeeds(signal: AbortSignal): Promise<readonly NodeDescription[]> {
    this.calledAt.push(this.clock.now());
    this.runningMax = Math.max(this.runningMax, ++this.running);
    const { answer } = this;
    try {
      await new Promise<void>((resolve, reject) => {
        if (answer !== undefined) this.clock.after(this.delayMs, resolve);
        if (this.obeysSignal) signal.addEventListener("abort", () => reject(signal.reason));
      });
    } finally {
      this.running--;
    }
    if (answer instanceof Error) throw answer;
    return answer!.map(node);
  }
  watch(onChange: () => void): () => void {
    this.change = onChange;
    return () => this.change = () => {};
  }
}

function setUp(dynSeeds: readonly string[] = [], movesData = false) {
  const clock = new SimClock();
  const provider = new ScriptedProvider(clock);
  const logger = new RecordingLogger();
  const isOwn = ownAddresses(self, [], () => []);
  const poller = new SeedsPoller(
    { provider, local: { self, isOwn, dynSeeds: dynSeeds.map(node) }, intervalMs: 10_000, timeoutMs: 5_000 },
    { clock, random: new SeededRandom(3), logger, movesData: () => movesData },
  );
  const published: string[][] = [];
  const start = () => poller.start((nodes) => published.push(recordsOf(nodes)));
  return { clock, provider, logger, poller, published, start };
}

Deno.test("SeedsPoller.poll() settles at its time limit and keeps the nodes of dyn_seeds", async () => {
  const { clock, provider, logger, poller } = setUp([two]);
  provider.answer = undefined;
  let done = false;
  poller.poll().then(() => done = true);
  await clock.run(4_999);
  assertEquals(done, false);
  await clock.run(1);
  assertEquals([done, recordsOf(poller.peers), provider.running], [true, [two], 0]);
  assertEquals(logger.lines, [
    "warn: script failed: no answer within 5000 ms; retrying; known peers: 1",
  ]);
});

Deno.test("SeedsPoller polls every interval, with jitter", async () => {
  const { clock, provider, poller, start } = setUp();
  start();
  await clock.run(1_000_000);
  const intervals = provider.calledAt.map((at, i, all) => at - (all[i - 1] ?? 1000));
  assert(intervals.length > 90 && intervals.length < 110, `${intervals.length} polls`);
  assert(intervals.every((interval) => interval >= 8_000 && interval <= 12_000));
  assert(new Set(intervals).size > 50);
  await poller.close();
  assertEquals(clock.timerCount, 0);
});

Deno.test("SeedsPoller publishes each changed list once, and logs the racks that miss data", async () => {
  const { clock, provider, logger, poller, published, start } = setUp();
  provider.answer = [two];
  await Promise.all([poller.poll(), clock.run(0)]);
  // The first list isn't a change.
  assertEquals(logger.lines.splice(0), ["notice: script: joined: 10.0.0.2:8101 (dc1/rack2, token 0)"]);
  start();
  await clock.run(50_000);
  assertEquals(published, []);
  provider.answer = [three, two];
  await clock.run(50_000);
  assertEquals(published.splice(0), [[two, three]]);
  assertEquals(logger.lines.length, 2);
  assert(logger.lines[1]!.startsWith("warn: script: dc1/rack3 is new and only gets new writes"));
  provider.answer = [three];
  await clock.run(12_000);
  assertEquals(published, [[three]]);
  assertEquals(logger.lines.slice(2), [
    "notice: script: left: 10.0.0.2:8101 (dc1/rack2, token 0)",
    "warn: script: dc1/rack2 is gone; the data has one replica fewer",
  ]);
  await poller.close();
});

Deno.test("SeedsPoller doesn't warn about missing data if the cluster moves it", async () => {
  const { clock, provider, logger, poller, start } = setUp([], true);
  provider.answer = [two];
  await Promise.all([poller.poll(), clock.run(0)]);
  start();
  provider.answer = [three, two];
  await clock.run(50_000);
  assertEquals(logger.lines.map((line) => line.split(":")[0]), ["notice", "notice"]);
  await poller.close();
});

Deno.test("SeedsPoller keeps the last list while polls fail, and logs each reason once", async () => {
  const { clock, provider, logger, poller, published, start } = setUp();
  provider.answer = [two, three];
  await Promise.all([poller.poll(), clock.run(0)]);
  start();
  logger.lines.length = 0;
  const failures: (readonly [ScriptedProvider["answer"], string])[] = [
    [new Error("connection refused"), "connection refused"],
    [new Error("the list is empty"), "the list is empty"],
    [
      [two, "10.0.0.4:8101:rack2:dc1:0"],
      "10.0.0.2:8101 and 10.0.0.4:8101 both have token 0 in dc1/rack2",
    ],
    [undefined, "no answer within 5000 ms"],
  ];
  for (const [answer, text] of failures) {
    provider.answer = answer;
    await clock.run(60_000);
    assertEquals(logger.lines.splice(0), [`warn: script failed: ${text}; retrying; known peers: 2`]);
  }
  provider.answer = [two, three];
  await clock.run(20_000);
  assertEquals(logger.lines, ["notice: script works again"]);
  assertEquals([published, recordsOf(poller.peers)], [[], [two, three]]);
  await poller.close();
});

Deno.test("SeedsPoller never calls the provider concurrently, even if it ignores the abort signal", async () => {
  const { clock, provider, poller, start } = setUp();
  provider.answer = undefined;
  provider.obeysSignal = false;
  start();
  await clock.run(100_000);
  provider.change();
  await clock.run(10_000);
  assertEquals([provider.calledAt.length, provider.runningMax], [1, 1]);
  await poller.close();
});

Deno.test("SeedsPoller polls soon after a change event, once for many events, and endless events don't delay it", async () => {
  const { clock, provider, poller, start } = setUp();
  start();
  for (let i = 0; i < 20; i++) provider.change();
  await clock.run(200);
  assertEquals(provider.calledAt, [1200]);
  for (let i = 0; i < 100; i++) {
    provider.change();
    await clock.run(10);
  }
  assertEquals(provider.calledAt.slice(1), [1400, 1600, 1800, 2000, 2200]);
  await poller.close();
});

Deno.test("SeedsPoller polls again after a change event during a poll", async () => {
  const { clock, provider, poller, published, start } = setUp();
  provider.delayMs = 1_000;
  provider.answer = [two];
  start();
  provider.change();
  await clock.run(300);
  // The poll in progress returns the old list.
  provider.answer = [three];
  provider.change();
  await clock.run(3_000);
  assertEquals(published, [[two], [three]]);
  assertEquals(provider.runningMax, 1);
  await poller.close();
});

Deno.test("SeedsPoller retries after a provider or `publish` throws synchronously", async () => {
  const { clock, provider, logger, poller } = setUp();
  const { getSeeds } = provider;
  provider.getSeeds = () => {
    throw new Error("thrown synchronously");
  };
  let rejects = true;
  const published: number[] = [];
  poller.start((nodes) => {
    if (rejects) throw new Error("rejected");
    published.push(nodes.length);
  });
  await clock.run(30_000);
  assertEquals(logger.lines, ["warn: script failed: thrown synchronously; retrying; known peers: 0"]);
  provider.getSeeds = getSeeds;
  provider.answer = [two];
  await clock.run(30_000);
  assertEquals([published, recordsOf(poller.peers)], [[], []]);
  rejects = false;
  await clock.run(30_000);
  assertEquals([published, recordsOf(poller.peers)], [[1], [two]]);
  await poller.close();
});

Deno.test("SeedsPoller.close() aborts the poll in progress and stops polling", async () => {
  const { clock, provider, logger, poller, start } = setUp();
  provider.answer = undefined;
  start();
  await clock.until(() => provider.running === 1);
  await poller.close();
  await settled();
  provider.change();
  await clock.run(100_000);
  assertEquals([provider.running, provider.calledAt.length, clock.timerCount, logger.lines], [0, 1, 0, []]);
});
