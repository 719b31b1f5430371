import { assertEquals } from "@std/assert";
import { Transfers } from "../../../../../core/replication/messages/large_messages.ts";

Deno.test("Transfers tells a large message from steady traffic, and from a link that is stuck", () => {
  let [sent, unsent] = [0, 0];
  const transfers = new Transfers({ sentBytes: () => sent, unsentBytes: () => unsent });
  const isActiveAfter = (taken: number, left: number) => {
    [sent, unsent] = [sent + taken, left];
    transfers.tick([1], 0, 100);
    return transfers.has(1);
  };
  const heartbeat = 40;
  assertEquals([isActiveAfter(1e5, heartbeat), isActiveAfter(1e5, 1e6), isActiveAfter(0, 1e6)], [false, true, false]);
});
