import { assertEquals } from "@std/assert";
import { Contacts } from "../../../../../core/replication/health/contacts.ts";

function create(primaryTimeout = 1000, restsUntil = (_peer: number) => -Infinity): Contacts {
  return new Contacts({ primaryTimeout, heartbeatInterval: 100 }, { restsUntil });
}

/** Exchanges heartbeats until `ms`, and returns the times at which node 0 resets its link or sees node 1 as down. */
function exchange(ms: number, arrives: (from: number, now: number) => boolean, primaryTimeout?: number) {
  const nodes = [create(primaryTimeout), create(primaryTimeout)];
  const [resets, down]: [number[], number[]] = [[], []];
  for (let now = 0; now <= ms; now += 100) {
    for (const [from, sender] of nodes.entries()) {
      const echo = sender.echoFor(1 - from, now);
      if (!arrives(from, now)) continue;
      nodes[1 - from]!.heard(from, now);
      nodes[1 - from]!.receive(from, true, echo, now);
    }
    if (nodes[0]!.takeReset(1, now, false) !== undefined) resets.push(now);
    if (nodes[0]!.isDown(1, now)) down.push(now);
  }
  return { resets, down: [down[0], down.at(-1)] };
}

Deno.test("Contacts counts a peer as down while either direction fails", () => {
  const failing = (node: number) => exchange(5000, (from, now) => from !== node || now === 0 || now > 3000);
  assertEquals(failing(0), { resets: [600, 2700], down: [1100, 3000] });
  assertEquals(failing(1), { resets: [2100], down: [1100, 3000] });
});

Deno.test("Contacts derives its timeouts from primary_timeout", () => {
  assertEquals(exchange(61_000, (_, now) => now === 0, 30_000), { resets: [60_100], down: [30_100, 61_000] });
});

Deno.test("Contacts doesn't blame a peer for having heard nothing during this node's stall", () => {
  const contacts = create();
  contacts.expectTick(0, 100);
  contacts.echoFor(1, 0);
  contacts.expectTick(3000, 100);
  // The report has been queued.
  for (let now = 3100; now <= 4500; now += 100) contacts.expectTick(now, 100);
  contacts.heard(1, 4500);
  contacts.receive(1, true, { sentAt: 2900, receiverTime: 2900, silentMs: 2900 }, 4500);
  assertEquals([contacts.isDown(1, 4500), contacts.takeReset(1, 4500, false)], [false, undefined]);
});

Deno.test("Contacts takes no outbound connection for a sign of life", () => {
  const contacts = create();
  contacts.heard(1, 0);
  contacts.opened(1, 2000, false);
  assertEquals(contacts.isDown(1, 2000), true);
});

Deno.test("a node that has said that it will be silent counts as up until then", () => {
  const contacts = create();
  const isDown = (...times: number[]) => times.map((now) => contacts.isDown(1, now));
  contacts.heard(1, 0);
  assertEquals(isDown(1000, 1001), [false, true]);
  contacts.pauses(1, 0, 5000);
  // It was sent before the pause.
  contacts.heard(1, 10);
  assertEquals(isDown(6000, 6001), [false, true]);
  contacts.pauses(1, 3000, 0);
  assertEquals(isDown(4000, 4001), [false, true]);
  contacts.pauses(1, 4000, 5000);
  contacts.refused(1, 4000);
  assertEquals(isDown(4000), [true]);
});

Deno.test("a node that is always late still notices that another one is silent", () => {
  const contacts = create(1000, (peer) => peer === 2 ? 500 : -Infinity);
  for (const peer of [1, 2]) contacts.heard(peer, 0);
  const down = Array.from({ length: 9 }, (_, turn) => {
    contacts.expectTick(turn * 5000, 100);
    return [1, 2].filter((peer) => contacts.isDown(peer, (turn + 1) * 5000)).join();
  });
  assertEquals(down, ["", "", "", "", "1", "1,2", "1,2", "1,2", "1,2"]);
});
