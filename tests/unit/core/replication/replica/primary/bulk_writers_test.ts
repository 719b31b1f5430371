import { assertEquals } from "@std/assert";
import { CommandKind, emptyCommand, NO_CLIENT } from "../../../../../../core/effects/effect.ts";
import { Consistency } from "../../../../../../core/pipeline/consistency.ts";
import { BulkWriters } from "../../../../../../core/replication/replica/primary/bulk_writers.ts";

const QUOTA = 100;

/** Requests are numbered from 1. One of 0 bytes is a read. */
function throttled() {
  const executed: number[] = [];
  const writers = new BulkWriters(
    { node: { sizes: { portion: 16 * QUOTA } } },
    (_, { id }) => executed.push(id.number),
  );
  writers.release(true);
  let number = 0;
  const send = (client: number | undefined, ...sizes: number[]) => {
    for (const end of sizes) {
      const command = { ...emptyCommand(end > 0 ? CommandKind.Write : CommandKind.Read), end, client };
      const id = { origin: 2, number: ++number };
      const request = { id, attempt: 1, level: Consistency.Quorum, isRetry: false, isRelayed: false, command };
      if (!writers.holds(7, { type: "request", ...request })) executed.push(number);
    }
  };
  return { writers, executed, send };
}

Deno.test("BulkWriters holds only a client above its quota, and keeps its order", () => {
  const { writers, executed, send } = throttled();
  send(1, QUOTA, 1, 0);
  send(2, 1, 0);
  send(NO_CLIENT, QUOTA, QUOTA);
  assertEquals(executed.splice(0), [1, 4, 5, 6, 7]);
  writers.release(false);
  assertEquals(executed, [2, 3]);
});

Deno.test("BulkWriters starves no client, and forgets an idle one", () => {
  const { writers, executed, send } = throttled();
  send(1, 1000 * QUOTA);
  assertEquals(executed, []);
  writers.tick(4_000);
  assertEquals(executed, [1]);
  writers.tick(4_000);
  writers.release(false);
  assertEquals(writers.isActive, false);
});

Deno.test("BulkWriters keeps the order when a node begins or ceases to name its clients", () => {
  const { writers, executed, send } = throttled();
  send(undefined, QUOTA, QUOTA);
  assertEquals(writers.nodes, [7]);
  writers.tick(500);
  send(undefined, 1);
  assertEquals(executed.splice(0), [1, 2]);
  send(1, QUOTA, 1);
  assertEquals(executed.splice(0), [3, 4]);
  send(undefined, 0);
  assertEquals(executed, [5, 6]);
});

Deno.test("BulkWriters.takeAll() returns the waiting requests, which then never run", () => {
  const { writers, executed, send } = throttled();
  send(1, QUOTA, 1, 0);
  assertEquals(writers.takeAll(8), []);
  assertEquals(writers.takeAll(7).map(([, { id }]) => id.number), [2, 3]);
  writers.release(false);
  assertEquals(executed, [1]);
});
