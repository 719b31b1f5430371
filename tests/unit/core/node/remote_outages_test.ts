import { assertEquals } from "@std/assert";
import { withFields } from "../../../../core/system/logger.ts";
import { RemoteOutages } from "../../../../core/node/remote_outages.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { SimClock } from "../../../support/sim_clock.ts";

function setUp() {
  const logger = new RecordingLogger();
  const clock = new SimClock(1000, Date.UTC(2026, 0, 1));
  const outages = new RemoteOutages(logger, clock, "dc1");
  const peer = (peer: string, datacenter: string) => withFields(outages, { peer, datacenter });
  return { clock, outages, peer, take: () => logger.lines.splice(0) };
}

Deno.test("RemoteOutages logs a warning about a node of another datacenter when it isn't cut off", async () => {
  const { clock, outages, peer, take } = setUp();
  peer("a", "dc1").warn("{peer} is down");
  peer("b", "dc2").warn("{peer} is down");
  outages.warn("the disk is full");
  assertEquals(take(), ["warn: a is down", "warn: the disk is full"]);
  const downAt = clock.now();
  await clock.run(3000);
  outages.heard("dc2", downAt + 1000);
  assertEquals(take(), []);
  outages.heard("dc2", downAt + 2000);
  assertEquals(take(), ["warn: b is down"]);
  peer("b", "dc2").warn("{peer} is down");
  await clock.run(10_100);
  assertEquals(take(), ["warn: b is down"]);
});

Deno.test("RemoteOutages keeps the order of the lines about a node", () => {
  const { peer, take } = setUp();
  peer("b", "dc2").warn("{peer} is down");
  peer("c", "dc2").warn("{peer} is down");
  peer("b", "dc2").notice("{peer} is up");
  assertEquals(take(), ["warn: b is down", "notice: b is up"]);
});

Deno.test("RemoteOutages leaves out what a cut explains, except for nodes that don't come back", async () => {
  const { clock, outages, peer, take } = setUp();
  peer("b", "dc2").warn("{peer} is down");
  outages.cut("dc2");
  for (const name of ["c", "d"]) peer(name, "dc2").warn("{peer} is down");
  peer("e", "dc3").warn("{peer} is down");
  assertEquals(take(), ["info: b is down", "info: c is down", "info: d is down"]);
  await clock.run(60_000);
  assertEquals(take(), ["warn: e is down"]);
  outages.reached("dc2", (peer) => peer !== "c");
  peer("b", "dc2").notice("{peer} is up");
  await clock.run(14_000);
  assertEquals(take(), ["info: b is up"]);
  await clock.run(2000);
  assertEquals(take(), ["warn: c is down"]);
  peer("b", "dc2").notice("{peer} is up");
  assertEquals(take(), ["notice: b is up"]);
});

Deno.test("RemoteOutages.close() logs what waits", () => {
  const { outages, peer, take } = setUp();
  peer("b", "dc2").warn("{peer} is down");
  outages.close();
  peer("c", "dc2").warn("{peer} is down");
  assertEquals(take(), ["warn: b is down", "warn: c is down"]);
});
