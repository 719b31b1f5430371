import { assertEquals } from "@std/assert";
import { Contacts } from "../../../../../core/replication/health/contacts.ts";
import type { Echo } from "../../../../../core/replication/messages/messages.ts";
import { HEARTBEAT } from "../../../../support/heartbeat.ts";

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
    if (nodes[0]!.takeReset(1, now, nodes[0]!.isUnheard(1)) !== undefined) resets.push(now);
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

/** Peer 1 was heard, and was sent a heartbeat, at the time 0. */
function inContact(restsUntil = -Infinity): Contacts {
  const contacts = create(1000, () => restsUntil);
  contacts.heard(1, 0);
  contacts.echoFor(1, 0);
  return contacts;
}
/** A heartbeat of peer 1 arrives without delay. */
function receive(contacts: Contacts, now: number, echo: Partial<Echo> = {}): number | undefined {
  contacts.heard(1, now);
  return contacts.receive(1, true, { sentAt: now, receiverTime: now, silentMs: 0, ...echo }, now);
}
function stateOf(contacts: Contacts, now: number): string {
  return Object.entries({
    down: contacts.isDown(1, now),
    silent: contacts.isSilent(1, now),
    unreachable: contacts.isUnreachable(1, now),
    stopped: contacts.hasStopped(1),
    paused: contacts.isPaused(1, now),
  }).flatMap(([name, holds]) => holds ? [name] : []).join(", ");
}
const LOST = "down, silent, unreachable";

Deno.test("Contacts tells the ways apart in which a peer can fail", () => {
  const deaf = (c: Contacts) => receive(c, 2000, { silentMs: 1001 });
  const cases: [name: string, events: (c: Contacts) => void, now: number, state: string][] = [
    ["silent for the timeout", () => {}, 1000, ""],
    ["silent for longer", () => {}, 1001, LOST],
    ["heard after a timeout", (c) => (c.echoFor(1, 1500), c.heard(1, 1600)), 1600, ""],
    ["refuses connections", (c) => c.refused(1, 10), 10, `${LOST}, stopped`],
    ["heard after a refusal", (c) => (c.refused(1, 10), c.heard(1, 20)), 20, ""],
    ["refuses after a timeout", (c) => (c.echoFor(1, 1500), c.refused(1, 1600)), 1600, LOST],
    ["reports a failed datastore", (c) => c.receive(1, false, HEARTBEAT.echo, 0), 0, "down"],
    ["hears nothing for the timeout", (c) => receive(c, 2000, { silentMs: 1000 }), 2000, ""],
    ["hears nothing for longer", deaf, 2000, "down, unreachable"],
    ["hears nothing, and refuses", (c) => (deaf(c), c.refused(1, 2000)), 2000, "down, unreachable"],
    ["hears again", (c) => (deaf(c), receive(c, 2100)), 2100, ""],
    ["stopped hearing before it fell silent", (c) => receive(c, 2000, { silentMs: 800 }), 2501, "down"],
    ["has just announced a pause", (c) => c.pauses(1, 100, 5000), 400, ""],
    ["doesn't repeat the announcement", (c) => c.pauses(1, 100, 5000), 500, "paused"],
    ["has used up its pause", (c) => c.pauses(1, 100, 5000), 5100, ""],
    ["connects during its pause", (c) => (c.pauses(1, 0, 5000), c.opened(1, 100, true)), 1101, LOST],
    ["restarts during its pause", (c) => (c.pauses(1, 0, 5000), c.refused(1, 50), c.heard(1, 100)), 1101, LOST],
    ["is busy with this node's work", (c) => c.expectSilence(1, 1000, 3000), 5000, ""],
    ["takes too long for that work", (c) => c.expectSilence(1, 1000, 3000), 5001, LOST],
    ["gets less work later", (c) => (c.expectSilence(1, 0, 3000), c.expectSilence(1, 10, 0)), 4000, ""],
    ["gets work when it is overdue", (c) => c.expectSilence(1, 1001, 3000), 1001, LOST],
    ["is added again", (c) => c.add(1, 1001), 1001, LOST],
    ["this process was paused", (c) => c.paused(5000), 6000, ""],
    ["stays silent after that", (c) => c.paused(5000), 6001, LOST],
  ];
  for (const [name, events, now, state] of cases) {
    const contacts = inContact();
    events(contacts);
    assertEquals(stateOf(contacts, now), state, name);
  }
});

Deno.test("Contacts counts a peer as up from when it is added", () => {
  const contacts = create();
  contacts.expectSilence(1, 500, 9000);
  assertEquals([stateOf(contacts, 500), contacts.resetAt(1)], [LOST, -Infinity]);
  contacts.add(1, 500);
  assertEquals([stateOf(contacts, 1500), stateOf(contacts, 1501)], ["", LOST]);
});

Deno.test("Contacts excuses a peer until the end of its pause or rest", () => {
  const [paused, resting] = [inContact(), inContact(2000)];
  paused.pauses(1, 0, 500);
  assertEquals([499, 500].map((now) => paused.pausedUntil(1, now)), [500, -Infinity]);
  assertEquals([stateOf(resting, 3000), stateOf(resting, 3001)], ["", LOST]);
});

Deno.test("Contacts leaves this node's stall out of a peer's silence", () => {
  const contacts = inContact();
  // A timer may be late by an eighth of the timeout.
  assertEquals([0, 225, 3450].map((now) => contacts.expectTick(now, 100)), [0, 0, 3000]);
  contacts.expectTick(3500, 1000);
  assertEquals([stateOf(contacts, 4000), stateOf(contacts, 4001)], ["", LOST]);
});

Deno.test("Contacts echoes the peer's time, and for how long it has heard nothing", () => {
  const contacts = inContact();
  assertEquals(contacts.echoFor(1, 50), { sentAt: 50, receiverTime: undefined, silentMs: 50 });
  receive(contacts, 100, { sentAt: 7000 });
  assertEquals(contacts.echoFor(1, 130), { sentAt: 130, receiverTime: 7030, silentMs: 30 });
  assertEquals(contacts.echoFor(1, 1200).silentMs, 1100);
  // After a timeout, only a byte from the peer ends the silence.
  contacts.opened(1, 1300, true);
  assertEquals(contacts.echoFor(1, 1400), { sentAt: 1400, receiverTime: undefined, silentMs: 1001 });
  assertEquals([contacts.heard(1, 1500), contacts.heard(1, 1500)], [true, false]);
});

Deno.test("Contacts measures a round trip only if the echo shows one", () => {
  const stall = (c: Contacts) => c.expectTick(0, 100);
  const cases: [name: string, echo: Partial<Echo>, ms: number | undefined, events?: (c: Contacts) => void][] = [
    ["a recent echo", { receiverTime: 1970 }, 30],
    ["a time that was rounded up", { receiverTime: 2001 }, 0],
    ["a time in the future", { receiverTime: 2002 }, undefined],
    ["no time", { receiverTime: undefined }, undefined],
    ["a time before the first heartbeat", { receiverTime: -2 }, undefined],
    ["the peer hears nothing", { silentMs: 1001 }, undefined],
    ["this node is stalled", { receiverTime: 1970 }, undefined, stall],
    ["sent during a stall", { receiverTime: 1900 }, undefined, (c) => (stall(c), c.expectTick(1950, 100))],
    ["sent after a stall", { receiverTime: 1960 }, 40, (c) => (stall(c), c.expectTick(1950, 100))],
  ];
  for (const [name, echo, ms, events] of cases) {
    const contacts = inContact();
    events?.(contacts);
    assertEquals(receive(contacts, 2000, echo), ms, name);
  }
});

Deno.test("Contacts replaces a dead link, and says why", () => {
  const silent = (ms: number) => `the other node was silent for ${ms} ms`;
  const unheard = (ms: number) => `the other node received nothing on it for ${ms} ms`;
  const deaf = (silentMs: number) => (c: Contacts) => receive(c, 3000, { silentMs });
  const cases: [name: string, events: (c: Contacts) => void, now: number, isPatient: boolean, reason?: string][] = [
    ["silent for two timeouts", () => {}, 2000, false],
    ["silent for longer", () => {}, 2001, false, silent(2001)],
    ["a new link", (c) => c.opened(1, 1000, false), 3000, false],
    ["unheard for half a timeout", deaf(500), 3000, false],
    ["unheard for longer", deaf(501), 3000, false, unheard(501)],
    ["patient", deaf(2000), 3000, true],
    ["patient, but unheard for over two timeouts", deaf(2001), 3000, true, unheard(2001)],
    ["unheard on the previous link", (c) => (c.opened(1, 2900, false), deaf(900)(c)), 3000, false],
    ["a report that was stuck during a timeout", (c) => (c.echoFor(1, 1500), deaf(2500)(c)), 3000, false],
  ];
  for (const [name, events, now, isPatient, reason] of cases) {
    const contacts = inContact();
    events(contacts);
    const takeReset = () => contacts.takeReset(1, now, !isPatient && contacts.isUnheard(1));
    assertEquals(takeReset(), reason, name);
    assertEquals(contacts.resetAt(1), reason === undefined ? -Infinity : now, name);
    assertEquals(takeReset(), undefined, name);
  }
});

Deno.test("Contacts replaces a link early at most once in 30 timeouts", () => {
  const contacts = inContact();
  const isReset = [1000, 5000, 31_000, 31_001].map((now) => {
    receive(contacts, now, { silentMs: 600 });
    return contacts.takeReset(1, now, true) !== undefined;
  });
  assertEquals(isReset, [true, false, false, true]);
});
