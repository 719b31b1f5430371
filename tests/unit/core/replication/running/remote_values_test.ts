import { assertEquals } from "@std/assert";
import { LARGE_BYTES } from "../../../../../core/lib/large_buffers.ts";
import { logSizes } from "../../../../../core/replication/cluster/log_sizes.ts";
import type { Message } from "../../../../../core/replication/messages/messages.ts";
import { RemoteValues, type RemoteValuesParts } from "../../../../../core/replication/running/remote_values.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { entriesOf } from "../replica/datacenters/test_replica.ts";

const small = entriesOf("B1 SET k")[0]!;
const effects = [{ ...small.effects[0]!, bytes: new Uint8Array(LARGE_BYTES) }];
const large = { ...small, effects, operations: effects };

/** `delivered` has the numbers of the messages. A staging ends when its function in `staged` is called. */
function setUp({ isPrimary = true } = {}) {
  const clock = new SimClock();
  const state = { delivered: [] as number[], staged: [] as (() => void)[], released: 0 };
  const values = new RemoteValues({
    node: {
      after: (ms, task) => void clock.after(ms, task),
      sizes: logSizes(LARGE_BYTES),
      timings: { primaryTimeout: 1000 } as RemoteValuesParts["node"]["timings"],
    },
    links: { stage: () => new Promise((resolve) => state.staged.push(() => resolve(() => state.released++))) },
    replicaOf: () => ({ isPrimary, peers: [1, 2], datastore: { deletesExpired: false } }),
    deliver: (_peer, _log, message) => void state.delivered.push((message as Message & { type: "pulled" }).number),
  });
  let count = 0;
  const receive = (entry: typeof small, peer = 10) =>
    values.receive(peer, 1, { type: "pulled", epoch: 1, number: ++count, entries: [entry] });
  return { clock, state, values, receive };
}

Deno.test("RemoteValues keeps the order of a peer's messages, and lets other peers pass", async () => {
  const { clock, state, receive } = setUp();
  for (const entry of [small, large, small, large, small]) receive(entry);
  receive(small, 11);
  assertEquals(state.delivered, [1, 6]);
  state.staged[0]!();
  await clock.run(10);
  assertEquals([state.delivered, state.released], [[1, 6, 2, 3], 0]);
  state.staged[1]!();
  await clock.run(2000);
  assertEquals([state.delivered, state.released], [[1, 6, 2, 3, 4, 5], 2]);
});

Deno.test("RemoteValues stops waiting when too much has arrived, or a connection changes", async () => {
  const { clock, state, values, receive } = setUp();
  for (const entry of [large, large]) receive(entry);
  assertEquals(state.delivered, []);
  receive(large);
  assertEquals(state.delivered, [1]);
  values.flush(10);
  assertEquals(state.delivered, [1, 2, 3]);
  for (const end of state.staged) end();
  await clock.run(2000);
  assertEquals([state.delivered, state.released], [[1, 2, 3], 2]);
});

Deno.test("RemoteValues stages nothing on a follower", () => {
  const { state, receive } = setUp({ isPrimary: false });
  receive(large);
  assertEquals([state.delivered, state.staged], [[1], []]);
});
