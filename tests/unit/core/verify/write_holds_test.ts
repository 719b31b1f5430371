import { assertEquals, assertRejects } from "@std/assert";
import { WritesInFlight } from "../../../../core/coordinator/quorum/writes_in_flight.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import { hashByName } from "../../../../core/ring/hash/mod.ts";
import { Partitioner } from "../../../../core/ring/partitioner.ts";
import { HeldWrites, HoldError, WriteHolds } from "../../../../core/verify/write_holds.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

const KEY = [{ database: 0, key: "held" }];
const QUIET = { isInterrupted: false, hasMissedWrites: false, hasOwnMissedWrites: false, hasMixedWrites: false };

function create() {
  const [clock, writes] = [new SimClock(), new WritesInFlight()];
  const partitioner = new Partitioner(hashByName.murmur, undefined);
  const node = { missed: 0, isReachable: true, gate: undefined as ((request: Request) => boolean) | undefined };
  const held = new HeldWrites({
    protocol: new RedisProtocol(),
    partitioner,
    clock,
    gate: { holdRepaired: (holds) => node.gate = holds as typeof node.gate },
    drain: () => writes.drain(),
    session: () => "session",
    missedBy: (location) => location === undefined ? node.missed : 0,
  });
  const holds = new WriteHolds({
    partitioner,
    clock,
    location: "dc1/rack1/0",
    hasForwarders: false,
    ask: async (question) => new Map([["peer", node.isReachable ? await held.answer(question) : undefined]]),
  });
  const waits = (line: string) => node.gate?.(redisRequest(...line.split(" "))) === true;
  return { clock, writes, node, held, holds, waits };
}

Deno.test("WriteHolds.during() holds the writes that can change its keys, and no others", async () => {
  const { holds, waits } = create();
  const held = ["INCR held", "MSET a 1 held 2", "RENAME a held", "EVAL x 1 a", "FLUSHALL"];
  const free = ["INCR other", "GET held", "RENAME a b", "PUBLISH held x"];
  await holds.beginPass();
  assertEquals(await holds.during(KEY, () => Promise.resolve([...held, ...free].filter(waits))), held);
  assertEquals(held.filter(waits), []);
  assertEquals(await holds.endPass(), { ...QUIET, hasMixedWrites: true });
});

Deno.test("WriteHolds.during() waits for the writes in flight, but not for later ones", async () => {
  const { holds, writes } = create();
  const earlier = writes.begin();
  let hasRun = false;
  const done = holds.during(KEY, () => Promise.resolve(hasRun = true));
  writes.begin();
  await settled();
  assertEquals(hasRun, false);
  earlier.end();
  assertEquals(await done, true);
});

Deno.test("HeldWrites keeps a hold while it is renewed, and reports one that has lapsed", async () => {
  const { clock, node, holds, waits } = create();
  await holds.beginPass();
  await holds.during(KEY, async () => {
    await clock.run(20_000);
    assertEquals(waits("INCR held"), true);
    node.isReachable = false;
    await clock.run(6_000);
    assertEquals(waits("INCR held"), false);
  });
  await assertRejects(() => holds.endPass(), HoldError, "peer hasn't confirmed");
  node.isReachable = true;
  assertEquals(await holds.endPass(), { ...QUIET, isInterrupted: true });
});

Deno.test("HeldWrites.areRepaired is true from the end of a repair until a write is missed", async () => {
  const { node, held, holds } = create();
  await holds.beginPass();
  assertEquals(held.areRepaired, false);
  await holds.close(true);
  assertEquals([held.areRepaired, node.gate], [true, undefined]);
  node.missed++;
  assertEquals(held.areRepaired, false);
});
