import { assertEquals } from "@std/assert";
import { ReturnedRequests } from "../../../../core/replication/requests/returned_requests.ts";

const [PEER, ORIGIN] = [2, 41];

Deno.test("ReturnedRequests holds back a node's requests until it has had the outcome of the last returned one", () => {
  const returned = new ReturnedRequests();
  for (const number of [7, 5]) returned.add(PEER, { origin: ORIGIN, number });
  assertEquals(returned.isUnknownTo(PEER + 1, ORIGIN, 0), false);
  assertEquals([5, 7, 8, 0].map((oldest) => returned.isUnknownTo(PEER, ORIGIN, oldest)), [true, true, false, false]);
});

Deno.test("ReturnedRequests ignores requests that aren't batched, and those of a node's former process", () => {
  const returned = new ReturnedRequests();
  returned.add(PEER, { origin: ORIGIN - 1, number: 7 });
  assertEquals(returned.isUnknownTo(PEER, ORIGIN - 1, 0), false);
  returned.add(PEER, { origin: ORIGIN, number: 7 });
  assertEquals(returned.isUnknownTo(PEER, ORIGIN + 2, 0), false);
});
