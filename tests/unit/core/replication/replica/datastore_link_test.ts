import { assertEquals } from "@std/assert";
import { CommandKind } from "../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../core/effects/effect_list.ts";
import { EngineCall, EngineLink } from "../../../../../core/replication/replica/datastore_link.ts";
import type { ApplyTask, ExecuteTask } from "../../../../../core/effects/replica_datastore.ts";
import { Reply } from "../../../../../core/reply.ts";
import { MemoryEngine } from "../../../../support/memory_engine.ts";

/** Answers when the test says so. */
class SlowEngine extends MemoryEngine {
  readonly waiting: (() => void)[] = [];
  override execute = ((_command: unknown, task: ExecuteTask) => {
    this.waiting.push(() => task.executed(new Reply(), new EffectList()));
  }) as never;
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
  const engine = new SlowEngine();
  const clock = { now: 100 };
  const link = new EngineLink(engine, () => clock.now);
  const events: string[] = [];
  class Call extends EngineCall {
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
  return { engine, clock, link, events, call: (name: string) => new Call(name) };
}

Deno.test("EngineLink.whenAnswered() waits for earlier calls, and later tasks wait for it", () => {
  const { engine, link, events, call } = setUp();
  link.execute(command, call("a"));
  link.whenAnswered(() => events.push("all answered"));
  assertEquals(link.isHolding, true);
  link.inOrder(() => link.execute(command, call("b")));
  assertEquals(engine.waiting.length, 1);
  engine.answer();
  engine.answer();
  assertEquals(events, ["a", "all answered", "b"]);
});

Deno.test("EngineLink makes later tasks wait until effects are applied", () => {
  const { engine, link, events, call } = setUp();
  link.apply(new EffectList(), call("effects"));
  link.inOrder(() => events.push("next"));
  assertEquals(events, []);
  engine.answer();
  assertEquals(events, ["effects", "next"]);
});

Deno.test("EngineLink.setDown() fails what waits, and tells which answers are late", () => {
  const { engine, clock, link, events, call } = setUp();
  link.execute(command, call("a"));
  link.whenAnswered(() => events.push("never"), () => events.push("task failed"));
  clock.now += 150;
  assertEquals([link.silence, link.isLate], [150, false]);
  link.setDown(true);
  assertEquals(events, ["a failed", "task failed"]);
  link.inOrder(() => events.push("never"), () => events.push("refused"));
  assertEquals(link.isLate, true);
  engine.answer();
  assertEquals(events.slice(2), ["refused", "a late"]);
  assertEquals([link.silence, link.isLate], [0, false]);
});

Deno.test("EngineLink.silence counts from the last answer, or from a pause of the process", () => {
  const { engine, clock, link, call } = setUp();
  for (const name of ["a", "b"]) link.execute(command, call(name));
  clock.now += 100;
  engine.answer();
  assertEquals([link.silence, link.isBusy], [0, true]);
  clock.now += 100;
  assertEquals(link.silence, 100);
  link.paused();
  clock.now += 10;
  assertEquals(link.silence, 10);
});
