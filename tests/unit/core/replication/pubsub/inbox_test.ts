import { assertEquals } from "@std/assert";
import { Inbox, type InboxNode } from "../../../../../core/replication/pubsub/inbox.ts";

/** A node whose subscribers arrived at 10 s. It is now 20 s. */
function create() {
  const seen: (number | "gap")[] = [];
  const times = { subscribedAt: 10_000, now: 20_000 };
  const node = {
    clock: { now: () => times.now },
    get listenedMs() {
      return times.now - times.subscribedAt;
    },
    cluster: { schedule() {} },
    codec: { read: ([number]: Uint8Array) => number },
    subscribers: { deliver: (number: number) => seen.push(number) },
    onGap: (_peer: number, hasMessages: boolean) => hasMessages && seen.push("gap"),
  };
  const inbox = new Inbox(1, 1, node as unknown as InboxNode);
  /** The sender has dropped the messages between the last one and this one. */
  const receive = (number: number, ageMs: number) => {
    const after = number - 1;
    const records = [{ type: "message", frame: Uint8Array.of(number), ageMs } as const];
    inbox.receive({ base: after, lost: { number: after, ageMs }, after, records, probe: 0 }, 1);
  };
  return { seen, times, receive };
}

Deno.test("Inbox ignores messages that are older than all subscriptions", () => {
  const { seen, times, receive } = create();
  receive(1, 19_000);
  receive(3, 18_000);
  receive(4, 9_000);
  Object.assign(times, { subscribedAt: 21_000, now: 22_000 });
  receive(5, 8_000);
  assertEquals(seen, [4]);
});

Deno.test("Inbox hides no gap behind an old message that the network has held back", () => {
  const { seen, receive } = create();
  receive(1, 0);
  receive(2, 19_000);
  receive(4, 18_000);
  assertEquals(seen, [1, 2, "gap", 4]);
});
