import { assertEquals, assertMatch } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { ChangeWriter } from "../../../../../protocols/redis/feed/change_writer.ts";
import { LibraryWatch } from "../../../../../protocols/redis/feed/library_watch.ts";
import { ManualReplica } from "../../../../support/manual_replica.ts";
import { table } from "../../../../support/redis_requests.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { librariesReply, textOf } from "./fakes.ts";

function setUp(isComplete = true) {
  const [clock, store, writer] = [new SimClock(), new ManualReplica("store"), new ChangeWriter("redis")];
  const watch = new LibraryWatch({ store, table, clock, isComplete: () => isComplete });
  const update = () => {
    watch.update(writer);
    return textOf(writer.take().commands);
  };
  const poll = (...codes: string[]) => {
    clock.advance(500);
    assertEquals(update(), "");
    store.reply(librariesReply(...codes));
    return update();
  };
  return { clock, store, watch, update, poll };
}

Deno.test("LibraryWatch writes all libraries when they change, whatever their order is", () => {
  const { watch, poll } = setUp();
  assertEquals(poll(), "");
  assertEquals(poll("b", "a"), "MULTI; FUNCTION FLUSH; FUNCTION LOAD a; FUNCTION LOAD b; EXEC");
  assertMatch(watch.digest, /^[0-9a-f]{40}$/);
  assertEquals(poll("a", "b"), "");
  assertEquals([poll(), watch.digest], ["FUNCTION FLUSH", ""]);
});

Deno.test("LibraryWatch uses each reply once", () => {
  const { watch, poll, update } = setUp();
  poll("a");
  watch.digest = "other";
  assertEquals(update(), "");
});

const outcomes: Readonly<Record<string, (store: ManualReplica) => void>> = {
  "a reply": (store) => store.reply(librariesReply()),
  "an error": (store) => store.reply(Reply.of(encode("-ERR unknown command\r\n"), ReplyKind.Error)),
  "a failure": (store) => store.fail(),
};
for (const [name, end] of Object.entries(outcomes)) {
  Deno.test(`LibraryWatch has one poll at a time, and polls again 500 ms after ${name}`, () => {
    const { clock, store, update } = setUp();
    const pollsAfter = (ms: number) => (clock.advance(ms), update(), store.sent.length);
    assertEquals([pollsAfter(0), pollsAfter(5_000)], [1, 1]);
    end(store);
    assertEquals([pollsAfter(499), pollsAfter(1)], [1, 2]);
  });
}

Deno.test("LibraryWatch doesn't poll a datastore that may lack libraries", () => {
  const { store, update } = setUp(false);
  assertEquals([update(), store.sent], ["", []]);
});
