import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../core/system/random.ts";
import type { GossipMessage } from "../../../gossip/messages.ts";
import { type PeerLists, PeerSelector } from "../../../gossip/peer_selector.ts";

const message: GossipMessage = {
  kind: 1,
  cluster: "c",
  from: "self",
  knownNodes: 1,
  range: undefined,
  digests: [],
  deltas: [],
  down: [],
};

/** `takeSent` returns the addresses since its last call. No link to those in `unreachable` is up. */
function setUp(unreachable: ReadonlySet<string> = new Set()) {
  let sent: string[] = [];
  const links = {
    send(address: string): boolean {
      if (!unreachable.has(address)) sent.push(address);
      return !unreachable.has(address);
    },
  };
  return {
    selector: new PeerSelector(links, new SeededRandom(1)),
    takeSent: () => {
      const all = sent;
      sent = [];
      return all.sort();
    },
  };
}
function peers(liveCount: number, others: Partial<PeerLists> = {}): PeerLists {
  return { live: Array.from({ length: liveCount }, (_, i) => `n${i}`), suspect: [], down: [], ...others };
}

Deno.test("PeerSelector.sendHeartbeats() sends to the same five monitors and replaces one that is down or unreachable", () => {
  const unreachable = new Set<string>();
  const { selector, takeSent } = setUp(unreachable);
  const lists = peers(50);
  const down = new Set<string>();
  const sendHeartbeats = () => {
    selector.sendHeartbeats(lists, (address) => !down.has(address), message);
    return takeSent();
  };
  const first = sendHeartbeats();
  assertEquals(new Set(first).size, 5);
  for (let i = 0; i < 20; i++) assertEquals(sendHeartbeats(), first);
  down.add(first[0]!);
  const second = sendHeartbeats();
  assertEquals([second.length, second.includes(first[0]!), second.includes(first[1]!)], [5, false, true]);
  unreachable.add(first[1]!);
  assertEquals(sendHeartbeats().length, 4);
  const third = sendHeartbeats();
  assertEquals([third.length, third.includes(first[1]!), third.includes(first[2]!)], [5, false, true]);
});

Deno.test("PeerSelector.sendHeartbeats() works with fewer than five live peers", () => {
  const { selector, takeSent } = setUp();
  selector.sendHeartbeats(peers(0), () => true, message);
  assertEquals(takeSent(), []);
  for (let i = 0; i < 20; i++) selector.sendHeartbeats(peers(2), () => true, message);
  assertEquals(new Set(takeSent()), new Set(["n0", "n1"]));
});

Deno.test("PeerSelector.gossip() sends to one live peer, sometimes to one that is down, and to a seed if it has no peer", () => {
  const { selector, takeSent } = setUp();
  for (let i = 0; i < 1000; i++) selector.gossip(peers(9, { down: ["d0"] }), [], message);
  const sent = takeSent();
  const toDown = sent.filter((address) => address === "d0").length;
  assertEquals(sent.length - toDown, 1000);
  assert(toDown > 50 && toDown < 150, `${toDown} of 1000 rounds, expected about 100`);
  selector.gossip(peers(0), ["seed"], message);
  assertEquals(takeSent(), ["seed"]);
});

Deno.test("PeerSelector.probeSuspects() sends to at most three suspects", () => {
  const { selector, takeSent } = setUp();
  selector.probeSuspects(peers(9, { suspect: ["n1", "n2"] }), () => message);
  assertEquals(takeSent(), ["n1", "n2"]);
  selector.probeSuspects(peers(9, { suspect: peers(9).live }), () => message);
  assertEquals(new Set(takeSent()).size, 3);
});

Deno.test("PeerSelector.gossip() also sends to a seed that is unknown, although all live peers are seeds", () => {
  const { selector, takeSent } = setUp();
  selector.gossip(peers(1), ["n0", "other"], message);
  assertEquals(takeSent(), ["n0", "other"]);
});
