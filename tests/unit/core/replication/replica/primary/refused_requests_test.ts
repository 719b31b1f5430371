import { assertEquals } from "@std/assert";
import { Consistency } from "../../../../../../core/pipeline/consistency.ts";
import { RefusedRequests } from "../../../../../../core/replication/replica/primary/refused_requests.ts";

const quorum = Consistency.Quorum;
const request = (number: number, origin = 1) => ({ origin, number });

Deno.test("a request waits for refused ones that its node has sent before", () => {
  const refused = new RefusedRequests();
  for (const number of [5, 6, 7]) refused.add(request(number), quorum, 100);
  assertEquals(refused.mustWait(request(8), quorum, 100), true);
  assertEquals(refused.mustWait(request(6), quorum, 100), true);
  assertEquals([5, 6, 7, 8].map((number) => refused.mustWait(request(number), quorum, 100)), [
    false,
    false,
    false,
    false,
  ]);
});

Deno.test("requests of other nodes, of other levels and earlier ones don't wait", () => {
  const refused = new RefusedRequests();
  refused.add(request(5), quorum, 100);
  assertEquals(refused.mustWait(request(8, 2), quorum, 100), false);
  assertEquals(refused.mustWait(request(8), Consistency.One, 100), false);
  assertEquals(refused.mustWait(request(4), quorum, 100), false);
  assertEquals(refused.mustWait(request(8), quorum, 100), true);
});

Deno.test("a refused request that doesn't come back is forgotten", () => {
  const refused = new RefusedRequests();
  refused.add(request(5), quorum, 100);
  refused.add(request(6), quorum, 190);
  refused.noteArrival(request(8), quorum, 200);
  assertEquals(refused.mustWait(request(8), quorum, 100), true);
  refused.noteArrival(request(8), quorum, 201);
  assertEquals(refused.mustWait(request(8), quorum, 100), false);
});

Deno.test("the time that a request waits at the primary doesn't let it pass a refused one", () => {
  const refused = new RefusedRequests();
  refused.add(request(5), quorum, 100);
  refused.noteArrival(request(6), quorum, 100);
  refused.noteArrival(request(6, 2), quorum, 5_000);
  assertEquals(refused.mustWait(request(6), quorum, 100), true);
});
