import { assertEquals } from "@std/assert";
import type { EntryId } from "../../../../../core/effects/effect.ts";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { FollowedLog, type FollowingNode } from "../../../../../core/replication/pubsub/followed_log.ts";
import { Lanes } from "../../../../../core/replication/pubsub/lanes.ts";
import { ALL_NODES, type Cause } from "../../../../../core/replication/messages/packets.ts";

/** Two epochs of the same datacenter. */
const [OLD, NEW] = [2 ** 30, 2 ** 31];

Deno.test("two logs don't wait for each other because of an entry that a failover has discarded", () => {
  const delivered: string[] = [];
  const lanes: Lanes = new Lanes(1, (cause) => logs[cause.source]!.hasDelivered(cause));
  const node = {
    lanes,
    bytesMax: 1000,
    nextSession: () => 1,
    push() {},
    cluster: { readAfter() {} },
    codec: { read: decode },
    subscribers: { deliver: (message: string) => delivered.push(message) },
  } as unknown as FollowingNode;
  const logs = [0, 1, 2].map((id) => new FollowedLog(id, node));
  lanes.start([]);
  logs.forEach((each, log) => each.onOffer(0, { type: "offer", at: 0, log, epoch: NEW, isDegraded: false }));
  const at = (source: number, epoch: number, position: number) => ({ source, receiver: ALL_NODES, epoch, position });
  const receive = (text: string, id: Cause, ...causes: Cause[]) => {
    logs[id.source]!.receive({ type: "entry", log: id.source, session: 1, id, causes, frames: [encode(text)] });
    lanes.advance();
  };

  receive("committed", at(0, OLD, 1), at(2, NEW, 1));
  receive("after the discarded entry", at(1, NEW, 1), at(0, OLD, 2));
  receive("of the next primary", at(0, NEW, 2), at(1, NEW, 1));
  const version: EntryId[] = [at(0, OLD, 1), at(0, NEW, 2)];
  logs[0]!.receive({
    type: "progress",
    log: 0,
    session: 1,
    version,
    isCaughtUp: true,
    isFinal: false,
    lacksEvents: false,
  });
  lanes.advance();
  assertEquals(delivered, [], "the discarded entry also stands for those before it");
  receive("first", at(2, NEW, 1));
  assertEquals(delivered, ["first", "committed", "after the discarded entry", "of the next primary"]);
});
