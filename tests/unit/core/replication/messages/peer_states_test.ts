import { assertEquals } from "@std/assert";
import { PeerStates } from "../../../../../core/replication/messages/peer_states.ts";

Deno.test("a node that has said that it will be silent counts as up until then", () => {
  const states = new PeerStates(1000, { restsUntil: () => -Infinity });
  const isDown = (...times: number[]) => times.map((now) => states.isDown(1, now));
  states.heard(1, 0);
  assertEquals(isDown(1000, 1001), [false, true]);
  states.pauses(1, 0, 5000);
  // It was sent before the pause.
  states.heard(1, 10);
  assertEquals(isDown(6000, 6001), [false, true]);
  states.pauses(1, 3000, 0);
  assertEquals(isDown(4000, 4001), [false, true]);
  states.pauses(1, 4000, 5000);
  states.refused(1);
  assertEquals(isDown(4000), [true]);
});

Deno.test("a node that is always late still notices that another one is silent", () => {
  const states = new PeerStates(1000, { restsUntil: (peer) => peer === 2 ? 500 : -Infinity });
  for (const peer of [1, 2]) states.heard(peer, 0);
  const down = Array.from({ length: 9 }, (_, turn) => {
    states.expectTick(turn * 5000, 100);
    return [1, 2].filter((peer) => states.isDown(peer, (turn + 1) * 5000)).join();
  });
  assertEquals(down, ["", "", "", "", "1", "1,2", "1,2", "1,2", "1,2"]);
});
