import { assertEquals } from "@std/assert";
import { CommandKind } from "../../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../../core/effects/effect_list.ts";
import { DatastoreCall } from "../../../../../../core/replication/replica/base/datastore_link.ts";
import { GuardedLink } from "../../../../../../core/replication/replica/base/guarded_link.ts";
import type { ApplyTask, ExecuteTask } from "../../../../../../core/effects/replica_datastore.ts";
import { Reply } from "../../../../../../core/pipeline/reply.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";

/** Answers when the test says so. */
class SlowDatastore extends MemoryDatastore {
  readonly waiting: (() => void)[] = [];
  override execute = ((_command: unknown, task: ExecuteTask) => {
    this.waiting.push(() => task.executed(new Reply(), new EffectList()));
  }) as never;
  override read = this.execute;
  override apply = ((_effects: EffectList, task: ApplyTask) => {
    this.waiting.push(() => task.applied(false));
  }) as never;
  answer(): void {
    this.waiting.shift()!();
  }
}

const command = {
  kind: CommandKind.Write,
  bytes: new Uint8Array(0),
  start: 0,
  end: 0,
  database: 0,
  replyFormat: 0,
  awaited: [],
  watched: undefined,
};

function setUp() {
  const datastore = new SlowDatastore();
  const clock = { now: 100 };
  const link = new GuardedLink(datastore, () => clock.now, { damaged() {}, halt() {} });
  const events: string[] = [];
  class Call extends DatastoreCall {
    constructor(readonly name: string) {
      super();
    }
    override executed(): void {
      events.push(`${this.name}${this.isLate ? " late" : ""}`);
    }
    override applied = this.executed;
    failed(): void {
      events.push(`${this.name} failed`);
    }
  }
  return { datastore, clock, link, events, call: (name: string) => new Call(name) };
}

Deno.test("DatastoreLink.whenAnswered() waits for earlier calls, and later tasks wait for it", () => {
  const { datastore, link, events, call } = setUp();
  link.execute(command, call("a"));
  link.whenAnswered(() => events.push("all answered"));
  assertEquals(link.isDeferring, true);
  link.inOrder(() => link.execute(command, call("b")));
  assertEquals(datastore.waiting.length, 1);
  datastore.answer();
  datastore.answer();
  assertEquals(events, ["a", "all answered", "b"]);
});

Deno.test("DatastoreLink makes later tasks wait until effects are applied", () => {
  const { datastore, link, events, call } = setUp();
  link.apply(new EffectList(), call("effects"));
  link.inOrder(() => events.push("next"));
  assertEquals(events, []);
  datastore.answer();
  assertEquals(events, ["effects", "next"]);
});

Deno.test("DatastoreLink.setDown() fails what waits, and tells which answers are late", () => {
  const { datastore, clock, link, events, call } = setUp();
  link.execute(command, call("a"));
  link.whenAnswered(() => events.push("never"), () => events.push("task failed"));
  clock.now += 150;
  assertEquals([link.silence, link.isLate], [150, false]);
  link.setDown(true);
  assertEquals(events, ["a failed", "task failed"]);
  link.inOrder(() => events.push("never"), () => events.push("refused"));
  assertEquals(link.isLate, true);
  datastore.answer();
  assertEquals(events.slice(2), ["refused", "a late"]);
  assertEquals([link.silence, link.isLate], [0, false]);
});

Deno.test("DatastoreLink.silence counts from the last answer, or from a pause of the process", () => {
  const { datastore, clock, link, call } = setUp();
  for (const name of ["a", "b"]) link.execute(command, call(name));
  clock.now += 100;
  datastore.answer();
  assertEquals([link.silence, link.isBusy], [0, true]);
  clock.now += 100;
  assertEquals(link.silence, 100);
  link.paused();
  clock.now += 10;
  assertEquals(link.silence, 10);
});

Deno.test("DatastoreLink.hold() defers tasks until they are released, or a barrier or a client needs them", () => {
  const { link, events, clock } = setUp();
  for (const end of [() => link.release(), () => link.whenAnswered(() => {}), () => link.hurry()]) {
    assertEquals([link.hold(), link.hold()], [true, false]);
    link.inOrder(() => events.push("ran"));
    assertEquals(events, []);
    end();
    assertEquals([events.splice(0), link.isDeferring], [["ran"], false]);
  }
  assertEquals(link.hold(), false);
  clock.now += 1000;
  assertEquals(link.hold(), true);
});

Deno.test("DatastoreLink.read() defers later tasks until its answer, if it is exclusive", () => {
  for (const isExclusive of [false, true]) {
    const { datastore, link, events, call } = setUp();
    link.read(command, call("read"), isExclusive);
    link.inOrder(() => events.push("write"));
    datastore.answer();
    assertEquals(events, isExclusive ? ["read", "write"] : ["write", "read"]);
  }
});
