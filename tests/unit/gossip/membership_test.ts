import { assertEquals } from "@std/assert";
import fc from "../../support/properties.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { FailureDetector } from "../../../gossip/failure_detector.ts";
import { Liveness, Membership } from "../../../gossip/membership.ts";
import { toApplicationStates } from "../../../gossip/node_description.ts";
import { RecordingLogger } from "../../support/recording_logger.ts";
import { SimClock } from "../../support/sim_clock.ts";
import { simNode } from "../../support/sim_gossip.ts";

const [self, peer] = [simNode(0), simNode(1)];
const address = addressOf(peer);
const values = toApplicationStates(peer, "1.0");

/** A membership with functions that deliver heartbeats of one peer and reports that it is down. */
function setUp(lastReceivedAt: () => number = () => -Infinity) {
  const clock = new SimClock();
  const logger = new RecordingLogger();
  const downEvents: boolean[] = [];
  const membership = new Membership({ self, generation: 1, seeds: [], forgetAfterMs: 0, keepLeftMs: 60_000 }, {
    clock,
    logger,
    detector: new FailureDetector({ threshold: 8, intervalMs: 1000 }),
    lastReceivedAt,
    observer: {
      onRing() {},
      movesData: () => false,
      onState() {},
      onDown: (_, down) => downEvents.push(down),
      onForgotten() {},
      onStarted() {},
    },
  });
  const heartbeat = (version: number, generation = 1) =>
    membership.onState(address, { generation, heartbeat: version, values });
  const reportDown = (version: number, generation = 1) => membership.onDownReport({ address, generation, version });
  return { membership, clock, logger, downEvents, heartbeat, reportDown };
}

Deno.test("Membership.onDownReport() marks the node as down unless a newer version is known", () => {
  const { membership, logger, downEvents, heartbeat, reportDown } = setUp();
  assertEquals(reportDown(10), false, "the node is unknown");
  heartbeat(10);
  assertEquals([reportDown(9), reportDown(99, 0), reportDown(99, 2)], [false, false, false]);
  assertEquals([membership.livenessOf(address), membership.downDigest(address)], [Liveness.Alive, undefined]);
  assertEquals(reportDown(12), true);
  assertEquals(membership.livenessOf(address), Liveness.Down);
  assertEquals(membership.downDigest(address), { address, generation: 1, version: 12 });
  assertEquals([reportDown(12), reportDown(11)], [false, false], "already known");
  assertEquals(reportDown(13), true);
  assertEquals(membership.peerLists(), { live: [], suspect: [], down: [address] });
  assertEquals(logger.lines.at(-1), `warn: node ${address} (dc1/rack2) is down: reported by other nodes`);
  assertEquals(downEvents, [true]);
});

Deno.test("Membership.onState() marks a node as up again only for a newer version or generation", () => {
  const { membership, downEvents, heartbeat, reportDown } = setUp();
  heartbeat(10);
  reportDown(13);
  assertEquals([heartbeat(12), heartbeat(13)], [false, false]);
  assertEquals(membership.livenessOf(address), Liveness.Down);
  assertEquals(heartbeat(14), true);
  assertEquals(membership.livenessOf(address), Liveness.Alive);
  assertEquals(reportDown(13), false, "refuted");
  reportDown(14);
  assertEquals(heartbeat(1, 2), true);
  assertEquals(downEvents, [true, false, true, false]);
});

Deno.test("Membership.onDownReport() ignores the report while the node's link delivers bytes", () => {
  let receivedAt = 0;
  const { membership, clock, heartbeat, reportDown } = setUp(() => receivedAt);
  receivedAt = clock.now();
  heartbeat(10);
  assertEquals(reportDown(10), false);
  // Detection takes 18.4 s for a heartbeat per second; reports count after half of it.
  clock.advance(9_000);
  assertEquals(reportDown(10), false);
  clock.advance(500);
  assertEquals(reportDown(10), true);
  receivedAt = clock.now() + 1;
  clock.advance(1);
  membership.checkPeers();
  assertEquals(membership.livenessOf(address), Liveness.Alive);
});

Deno.test("Membership converges for any order and repetition of heartbeats and down reports", async () => {
  interface Event {
    readonly generation: number;
    readonly version: number;
    readonly isDown: boolean;
  }
  const event = fc.record({
    generation: fc.integer({ min: 1, max: 2 }),
    version: fc.integer({ min: 6, max: 9 }),
    isDown: fc.boolean(),
  });
  /** Delivers the state with each event, but only if it is newer, as the gossiper does. */
  const outcomeOf = (events: readonly Event[]) => {
    const { membership, heartbeat, reportDown } = setUp();
    let [generation, version] = [0, 0];
    for (const event of events) {
      if (event.generation > generation || (event.generation === generation && event.version > version)) {
        ({ generation, version } = event);
        heartbeat(version, generation);
      }
      if (event.isDown) reportDown(event.version, event.generation);
    }
    return { generation, version, liveness: membership.livenessOf(address) };
  };
  const twice = fc.array(event, { minLength: 1, maxLength: 6 }).chain((events) =>
    fc.tuple(fc.constant(events), fc.shuffledSubarray([...events, ...events], { minLength: 2 * events.length }))
  );
  await fc.assert(fc.property(twice, ([events, shuffled]) => assertEquals(outcomeOf(shuffled), outcomeOf(events))));
});
