import { assertEquals, assertStringIncludes } from "@std/assert";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { type LogInput, LogLinks, type PeerLink } from "../../../../../core/replication/messages/log_links.ts";
import { writeMessage } from "../../../../../core/replication/messages/message_codec.ts";
import { Tick } from "../../../../../core/system/clock.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { HEARTBEAT } from "../../../../support/heartbeat.ts";
import { RandomMessages } from "../../../../support/random_messages.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

/** A link whose payloads the test carries to the other node. */
class ManualLink implements PeerLink {
  isOpen = true;
  openedAt = 0;
  unsentBytes = 0;
  sentBytes = 0;
  readonly payload = new ByteWriter();
  readonly sent: Uint8Array[] = [];
  readonly resets: string[] = [];
  bulk: ManualLink | undefined;
  flush(): void {
    this.bulk?.flush();
    if (this.payload.length > 0) this.sent.push(this.payload.take());
    this.payload.clear();
  }
  endMessage(): void {}
  reset(reason: string): void {
    this.resets.push(reason);
  }
}

const address = { host: "10.0.0.1", port: 8101, datacenter: "dc" };
const announcement = new RandomMessages(new SeededRandom(1)).announcement();

function createNode(location: string, startedAt = 1, datacenter = "dc") {
  const clock = new SimClock();
  const tick = new Tick(clock);
  const events: string[] = [];
  const state = { isDurable: true, messageMs: 0, isOverdue: false };
  const links = new LogLinks({
    clock,
    tick,
    staging: {
      idPrefix: () => location,
      bytesMax: 2 ** 26,
      primaryTimeout: 1000,
      isDown: () => false,
      expectWrite() {},
      expectArgument() {},
    },
    handshake: () => ({ location, address: { ...address, datacenter }, startedAt, announcement }),
    isOverdue: () => state.isOverdue,
    commit() {
      events.push("commit");
      return state.isDurable;
    },
    observe: (peer) => ({
      opened: () => void events.push(`${peer} opened`),
      refused: () => void events.push(`${peer} refused`),
      onHandshake: (handshake) => void events.push(`${peer} is ${handshake.location}`),
      heardPart: () => void events.push(`${peer} sends`),
      heard: ({ type }) => void events.push(`${peer} ${type}`),
      receive: (replicaSet, { type }) => {
        events.push(`${peer} ${type} ${replicaSet}`);
        if (state.messageMs > 0) clock.advance(state.messageMs);
      },
    }),
  });
  return { links, clock, tick, events, state };
}

function handshakeOf(links: LogLinks): Uint8Array {
  const out = new ByteWriter();
  links.sendHandshake(out);
  return out.take();
}
const receive = (input: LogInput, bytes: Uint8Array) => input.receive(bytes, 0, bytes.length);
const prepare = { type: "prepare", epoch: 5, fullEpoch: 1 } as const;

Deno.test("LogLinks delivers what another node sends, with its number", async () => {
  const [a, b] = [createNode("dc/rack1/0"), createNode("dc/rack2/0")];
  const link = new ManualLink();
  const peer = a.links.numberOf("dc/rack2/0");
  a.links.setLink(peer, link);
  assertEquals([peer, a.links.numberOf("dc/rack3/0"), a.links.numberOf("dc/rack2/0")], [0, 1, 0]);
  const input = b.links.openInput();
  assertEquals(receive(input, handshakeOf(a.links)), undefined);
  a.links.send(peer, 77, prepare);
  a.links.sendHeartbeat(peer, { ...HEARTBEAT, isDatastoreDown: false });
  a.links.announce(announcement);
  await settled();
  assertEquals(link.sent.length, 1);
  assertEquals(receive(input, link.sent[0]!), undefined);
  assertEquals(b.events, ["0 opened", "0 is dc/rack1/0", "0 prepare 77", "0 heartbeat", "0 announcement"]);
});

Deno.test("LogLinks sends after the logs have prepared their messages and the datastore has committed", async () => {
  const { links, tick, events, state } = createNode("a");
  const link = new ManualLink();
  const peer = links.numberOf("b");
  links.setLink(peer, link);
  tick.schedule({ flush: () => void events.push(`client ${link.sent.length}`) });
  links.schedule({ flush: () => links.send(peer, 1, prepare) });
  await settled();
  assertEquals(events, ["commit", "client 1"]);
  state.isDurable = false;
  links.send(peer, 1, prepare);
  await settled();
  assertEquals([link.sent.length, link.resets.length], [1, 1]);
});

Deno.test("LogLinks accepts a process with an earlier start once the later one is silent", async () => {
  const { links, clock } = createNode("b");
  const [fast, corrected] = [2, 1].map((startedAt) => handshakeOf(createNode("a", startedAt).links));
  assertEquals(receive(links.openInput(), fast!), undefined);
  assertEquals(receive(links.openInput(), corrected!), "the same node has a later connection");
  await clock.run(10_001);
  assertEquals([receive(links.openInput(), corrected!), links.handshakeOf(0)?.startedAt], [undefined, 1]);
});

Deno.test("LogLinks drops what arrives on an earlier connection of the same node", () => {
  const { links, events } = createNode("b");
  const sender = createNode("a").links;
  const handshakes = [handshakeOf(sender), handshakeOf(sender), handshakeOf(createNode("a", 2).links)];
  const inputs = handshakes.map(() => links.openInput());
  assertEquals(receive(inputs[1]!, handshakes[1]!), undefined);
  assertEquals(receive(inputs[0]!, handshakes[0]!), "the same node has a later connection");
  assertEquals(receive(inputs[2]!, handshakes[2]!), undefined);
  assertEquals(receive(inputs[1]!, new Uint8Array(0)), "the same node has a new connection");
  assertEquals(events, ["0 opened", "0 is a", "0 opened", "0 is a"]);
  inputs[1]!.close();
  assertEquals(links.handshakeOf(0)?.startedAt, 2);
  inputs[2]!.close();
  assertEquals(links.handshakeOf(0), undefined);
});

Deno.test("LogLinks names what is wrong with a malformed payload", () => {
  const { links } = createNode("b");
  assertStringIncludes(receive(links.openInput(), Uint8Array.of(5, 1))!, "malformed replication message");
  const input = links.openInput();
  receive(input, handshakeOf(createNode("a").links));
  assertStringIncludes(
    receive(input, Uint8Array.of(1, 2, 3))!,
    "malformed replication message: a message with a wrong length",
  );
});

Deno.test("LogLinks sends heartbeats, but no votes, while the disk fails", async () => {
  const [{ links, state }, other] = [createNode("a"), createNode("b")];
  const link = new ManualLink();
  const peer = links.numberOf("b");
  links.setLink(peer, link);
  state.isDurable = false;
  links.flush();
  link.isOpen = true;
  links.send(peer, 1, prepare);
  links.announce(announcement);
  links.sendHeartbeat(peer, { ...HEARTBEAT, isDatastoreDown: true });
  await settled();
  const input = other.links.openInput();
  for (const payload of [handshakeOf(links), ...link.sent]) receive(input, payload);
  assertEquals(other.events, ["0 opened", "0 is a", "0 heartbeat"]);
  state.isDurable = true;
  links.flush();
  assertEquals(link.resets, ["the datastore can't write its changes to the disk", "the disk works again"]);
});

Deno.test("LogInput lets other connections be served after much data, and earlier if it is from another datacenter", async () => {
  const { links, clock } = createNode("a");
  const inputFrom = (location: string, datacenter: string) => {
    const input = links.openInput();
    assertEquals(receive(input, handshakeOf(createNode(location, 1, datacenter).links)), undefined);
    return input;
  };
  const payload = new ByteWriter();
  while (payload.length < 2 ** 16) writeMessage(1, prepare, payload);
  const bytes = payload.take();
  const [near, far] = [inputFrom("b", "dc"), inputFrom("c", "other")];
  for (const input of [near, far]) {
    assertEquals(input.pause(), undefined);
    receive(input, bytes);
  }
  assertEquals(near.pause(), undefined);
  for (let i = 1; i < 16; i++) receive(near, bytes);
  for (const input of [near, far]) {
    let isOver = false;
    input.pause()!.then(() => isOver = true);
    assertEquals(input.pause(), undefined);
    await settled();
    assertEquals(isOver, false);
    clock.advance(0);
    await settled();
    assertEquals(isOver, true);
  }
});

Deno.test("LogInput pauses after any read while the node's timer is overdue", () => {
  const { links, state } = createNode("a");
  const input = links.openInput();
  receive(input, handshakeOf(createNode("b").links));
  assertEquals(input.pause(), undefined);
  state.isOverdue = true;
  assertEquals([input.pause() instanceof Promise, input.readBytesMax], [true, Infinity]);
});

Deno.test("LogInput reads as much from another datacenter as it can merge in 10 ms", () => {
  const { links, state } = createNode("a");
  const input = links.openInput();
  receive(input, handshakeOf(createNode("b", 1, "other").links));
  const payload = new ByteWriter();
  writeMessage(1, { type: "pulled", epoch: 1, number: 1, entries: [] }, payload);
  const message = payload.take();
  const limitAfter = (count: number, messageMs: number) => {
    state.messageMs = messageMs;
    for (let i = 0; i < count; i++) receive(input, message);
    assertEquals(input.pause() instanceof Promise, true);
    return input.readBytesMax;
  };
  assertEquals(limitAfter(1, 30), 4096);
  assertEquals(limitAfter(2560, 1 / 128), 1280 * message.length);
});

/** A link from `a` to another datacenter. `inputs` are those of its two connections, whose handshakes have arrived. */
function connectWithBulk(isBulkFirst = false) {
  const [a, b] = [createNode("eu/a/0", 1, "eu"), createNode("us/b/0", 1, "us")];
  const link = Object.assign(new ManualLink(), { bulk: new ManualLink() });
  receive(a.links.openInput(), handshakeOf(b.links));
  a.links.setLink(0, link);
  const [outs, inputs] = [[new ByteWriter(), new ByteWriter()], [b.links.openInput(), b.links.openInput()]];
  a.links.sendHandshake(outs[0]!, 0, outs[1]);
  for (const i of isBulkFirst ? [1, 0] : [0, 1]) assertEquals(receive(inputs[i]!, outs[i]!.take()), undefined);
  /** Returns why the connection has to end. */
  const deliver = (i: 0 | 1) =>
    [link, link.bulk][i]!.sent.splice(0).map((bytes) => receive(inputs[i]!, bytes)).find(Boolean);
  return { a, b, inputs, deliver };
}
const pulled = { type: "pulled", epoch: 1, number: 1, entries: [] } as const;

for (const isBulkFirst of [false, true]) {
  Deno.test(`LogLinks lets other messages pass entries, whose connection is ${isBulkFirst ? "first" : "last"}`, async () => {
    const { a, b, inputs, deliver } = connectWithBulk(isBulkFirst);
    for (const message of [pulled, prepare, pulled]) a.links.send(0, 7, message);
    await settled();
    deliver(0);
    inputs[0]!.close();
    deliver(1);
    assertEquals(b.events, ["0 opened", "0 is eu/a/0", "0 prepare 7", "0 pulled 7", "0 pulled 7"]);
    inputs[1]!.close();
    assertEquals(b.links.handshakeOf(0), undefined);
  });
}

Deno.test("LogLinks drops the entries of a link that was replaced", async () => {
  const { a, b, deliver } = connectWithBulk();
  a.links.send(0, 7, pulled);
  await settled();
  receive(b.links.openInput(), handshakeOf(a.links));
  assertEquals(deliver(1), "the same node has a new connection");
});

Deno.test("LogLinks ends a link whose connection for bulk traffic is silent, but not after a pause", async () => {
  const { a, b, deliver } = connectWithBulk();
  const beat = async (ms: number) => {
    for (const { clock } of [a, b]) clock.advance(ms);
    a.links.sendHeartbeat(0, HEARTBEAT);
    await settled();
    return deliver(0);
  };
  for (const ms of [60_000, ...Array(30).fill(1000)]) {
    assertEquals([await beat(ms), deliver(1)], [undefined, undefined]);
  }
  let seconds = 1;
  while (seconds < 20 && await beat(1000) === undefined) seconds++;
  assertEquals(seconds <= 9, true, `${seconds} s`);
});
