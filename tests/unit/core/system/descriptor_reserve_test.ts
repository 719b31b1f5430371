import { assertEquals } from "@std/assert";
import { DescriptorReserve, RESERVED } from "../../../../core/system/descriptor_reserve.ts";
import { LimitedNetwork } from "../../../support/limited_network.ts";
import { MemoryNetwork } from "../../../support/memory_transport.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const exhaustion = Object.assign(new Error("Too many open files"), { code: "EMFILE" });

function setUp(free: number) {
  const clock = new SimClock();
  const network = new LimitedNetwork(free);
  const logger = new RecordingLogger();
  return { clock, network, logger, reserve: new DescriptorReserve(network, clock, logger) };
}

Deno.test("DescriptorReserve holds 32 descriptors until it is closed", () => {
  const { clock, network, reserve } = setUp(100);
  assertEquals(network.free, 100 - RESERVED);
  clock.advance(10_000);
  assertEquals([network.free, reserve.makeRoom()], [100 - RESERVED, true]);
  reserve.close();
  assertEquals([network.free, clock.timerCount], [100, 0]);
});

Deno.test("DescriptorReserve.release() helps an accept once, and only if no descriptor was free", () => {
  const { network, reserve } = setUp(40);
  network.free = 0;
  assertEquals([reserve.release(new Error("connection aborted")), network.free], [false, 0]);
  assertEquals([reserve.release(exhaustion), network.free], [true, RESERVED]);
  assertEquals(reserve.release(exhaustion), false);
  reserve.close();
});

Deno.test("DescriptorReserve is released within 250 ms if other parts of the process have taken all others", () => {
  const { clock, network, reserve } = setUp(40);
  network.free = 0;
  clock.advance(250);
  assertEquals(network.free, RESERVED);
  reserve.close();
});

Deno.test("DescriptorReserve.makeRoom() accepts a new connection for each that was closed, at exactly 32 free descriptors", () => {
  const { clock, network, reserve } = setUp(40);
  network.free = 0;
  reserve.release(exhaustion);
  network.free--; // A new connection.
  assertEquals(reserve.makeRoom(), false);
  network.free++; // It was refused.
  clock.advance(10);
  network.free++; // Another connection is closed,
  network.free--; // and a new one opened.
  assertEquals([reserve.makeRoom(), network.free], [true, 0]);
  reserve.close();
});

Deno.test("DescriptorReserve.makeRoom() closes unused connections of the port added first, but leaves each port 8", () => {
  const { network, reserve } = setUp(40);
  const unused = { stats: 10, peers: 9 };
  for (const name of ["stats", "peers"] as const) {
    reserve.addPort({
      closeUnused(keep) {
        if (unused[name] <= keep) return false;
        unused[name]--;
        return true;
      },
    });
  }
  assertEquals([reserve.makeRoom(), unused.stats], [true, 10]);
  network.free = 0;
  reserve.release(exhaustion);
  network.free = RESERVED - 1;
  assertEquals(Array.from({ length: 4 }, () => reserve.makeRoom()), [true, true, true, false]);
  assertEquals(unused, { stats: 8, peers: 8 });
  reserve.close();
});

Deno.test("DescriptorReserve logs the first refusal, and the end of the shortage when 64 descriptors are free", () => {
  const { clock, network, logger, reserve } = setUp(40);
  network.free = 0;
  reserve.release(exhaustion);
  for (let i = 0; i < 3; i++) reserve.onRefused();
  const refusal =
    "error: refusing new clients: the process has fewer than 32 free file descriptors; raise its limit (ulimit -n)";
  assertEquals(logger.lines, [refusal]);
  network.free = 63;
  clock.advance(1_000);
  assertEquals(logger.lines.length, 1);
  network.free++;
  clock.advance(250);
  assertEquals(logger.lines.slice(1), ["notice: file descriptors are available again: accepting new clients"]);
  reserve.close();
});

Deno.test("DescriptorReserve does nothing on a network without descriptors", () => {
  const clock = new SimClock();
  const reserve = new DescriptorReserve(new MemoryNetwork(), clock, new RecordingLogger());
  assertEquals([reserve.makeRoom(), reserve.release(exhaustion), clock.timerCount], [true, false, 0]);
});
