/** Which clients are told of a change, if they aren't told of their own writes. */
import { assertEquals } from "@std/assert";
import type { ClientView } from "../../../../core/contracts/client_view.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { Tracking } from "../../../../core/pubsub/tracking.ts";
import { Scripts } from "../../../../protocols/redis/effects/scripts.ts";
import { trackingCodec } from "../../../../protocols/redis/protocol/tracking.ts";
import { clientView } from "../../../support/client_view.ts";
import { newSession, requestOf, table } from "../../../support/redis_requests.ts";
import { parseReply } from "../../../support/resp_value.ts";
import { SimClock } from "../../../support/sim_clock.ts";

/** The datastores of two nodes. */
const [FIRST, SECOND] = [0, 7];

function setUp({ prefixes }: { prefixes?: readonly string[] } = {}) {
  const clock = new SimClock();
  const tracking = new Tracking(trackingCodec(table, new Scripts(table)), clock, () => undefined);
  const told: string[] = [];
  const connect = (name: string): ClientView => {
    const session = newSession(true);
    session.useFormat(1);
    return clientView(session, {
      push(message, length) {
        const [, keys] = parseReply(message, 0, length)!.items!;
        told.push(`${name}: ${keys!.items?.map(({ text }) => text).join() ?? "all"}`);
      },
    });
  };
  const client = connect("own");
  tracking.begin(client, { prefixes, opt: undefined, noLoop: true, redirect: 0 });
  return {
    clock,
    tracking,
    connect,
    send: (from: ClientView, ...words: string[]) => tracking.see(requestOf(...words), from),
    client,
    changed: (datastore: number) => tracking.changed([encode("k")], datastore),
    take: () => told.splice(0),
  };
}

Deno.test("Tracking doesn't tell a client of its own writes, whichever copies report them", () => {
  const { client, send, changed, take } = setUp();
  send(client, "GET", "k");
  for (let i = 0; i < 2; i++) send(client, "SET", "k", "1");
  for (const datastore of [FIRST, SECOND]) for (let i = 0; i < 2; i++) changed(datastore);
  assertEquals(take(), []);
  changed(SECOND);
  assertEquals(take(), ["own: k"], "one more than it has written");
});

Deno.test("Tracking tells a client of changes that are reported late", async () => {
  const { client, clock, send, changed, take } = setUp();
  send(client, "GET", "k");
  send(client, "SET", "k", "1");
  await clock.run(1_000);
  changed(FIRST);
  assertEquals(take(), ["own: k"]);
});

Deno.test("Tracking tells a client if another one has written the key at the same time", () => {
  for (const prefixes of [undefined, ["k"]]) {
    const { client, connect, send, changed, take } = setUp({ prefixes });
    send(client, "SET", "k", "1");
    send(client, "GET", "k");
    send(connect("other"), "SET", "k", "2");
    changed(FIRST);
    assertEquals(take(), ["own: k"]);
  }
});

Deno.test("Tracking tells a client if one of another node has written the key at the same time", () => {
  for (const prefixes of [undefined, ["k"]]) {
    const { client, send, tracking, changed, take } = setUp({ prefixes });
    send(client, "SET", "k", "1");
    send(client, "GET", "k");
    // A datastore can report both writes as one change.
    changed(FIRST);
    assertEquals(take(), []);
    tracking.othersWrite([encode("k")]);
    assertEquals(take(), ["own: k"]);
    // The other write may run only now.
    send(client, "GET", "k");
    changed(FIRST);
    assertEquals(take(), ["own: k"]);
  }
});

Deno.test("Tracking tells other nodes of writes only if they want to know", () => {
  const { client, connect, tracking, send } = setUp();
  const written: number[] = [];
  tracking.onWrites = (keys) => written.push(keys.length);
  send(client, "MSET", "a", "1", "b", "2");
  tracking.tellsWrites = true;
  send(client, "GET", "a");
  send(connect("other"), "MSET", "a", "1", "b", "2");
  tracking.end(client);
  assertEquals([tracking.isUsed, tracking.hasNoLoop, tracking.isActive], [false, false, true]);
  send(client, "DEL", "a");
  assertEquals(written, [2, 1]);
});

Deno.test("Tracking tells of a write to several owners in one message", async () => {
  const { tracking, clock, connect, send, take } = setUp({ prefixes: [""] });
  const writer = connect("writer");
  const report = (key: string) => tracking.changed([encode(key)], key === "a" ? FIRST : SECOND);
  send(writer, "MSET", "a", "1", "b", "1");
  report("b");
  report("other");
  assertEquals(take(), ["own: other"]);
  report("a");
  assertEquals(take(), ["own: a,b"]);

  send(writer, "DEL", "a", "b");
  report("b");
  assertEquals(take(), ["own: b"], "the other key needn't exist");

  send(writer, "MSET", "a", "1", "b", "1");
  report("b");
  await clock.run(20);
  assertEquals(take(), ["own: b"], "the other part has failed");
  report("a");
  assertEquals([take(), clock.timerCount], [["own: a"], 0]);
});

Deno.test("Tracking tells the client of a script that reads undeclared keys of each key that changes, once", () => {
  const { client, send, changed, take } = setUp();
  send(client, "EVAL_RO", "return redis.call('GET', KEYS[1])", "1", "declared");
  changed(FIRST);
  assertEquals(take(), []);
  for (let run = 0; run < 2; run++) {
    send(client, "EVAL_RO", "return redis.call('GET', ARGV[1])", "0", "k");
    changed(FIRST);
    changed(FIRST);
    assertEquals(take(), ["own: k"]);
  }
});

Deno.test("Tracking ends the invalidations after an unknown script with one for all keys", () => {
  const { tracking, client, send, take } = setUp();
  send(client, "FCALL_RO", "unknown", "0");
  tracking.changed(Array.from({ length: 2000 }, (_, i) => encode(`k${i}`)), FIRST);
  const told = take();
  assertEquals([told.length, told.at(-1)], [1001, "own: all"]);
});
