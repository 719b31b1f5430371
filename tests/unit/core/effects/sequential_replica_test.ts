import { assertEquals } from "@std/assert";
import type { ClientCommand } from "../../../../core/effects/effect.ts";
import { EffectList } from "../../../../core/effects/effect_list.ts";
import type { ExecuteTask } from "../../../../core/effects/replica_datastore.ts";
import { SequentialReplica } from "../../../../core/effects/sequential_replica.ts";
import { decode, encode } from "../../../../core/lib/bytes.ts";
import { asWrite, deletionOf } from "../../../../protocols/redis/effects/key_commands.ts";

/** Notes its calls. A command that begins with `slow` is answered by `finish`. */
class Replica extends SequentialReplica {
  readonly calls: string[] = [];
  finish = () => {};

  protected executeNow({ bytes, start, end }: ClientCommand, task: ExecuteTask): void {
    const name = decode(bytes, start, end);
    const answer = () => task.executed(undefined, new EffectList());
    this.calls.push(name);
    if (!name.startsWith("slow")) return answer();
    this.deferCalls();
    this.finish = () => this.resumeCalls(answer);
  }
  protected readNow = () => void this.calls.push("read");
  protected applyNow = () => void this.calls.push("apply");
  protected copyKeysNow = () => void this.calls.push("copyKeys");
  protected copyNextNow = () => void this.calls.push("copyNext");
  protected clearNow = () => void this.calls.push("clear");
}

function commandOf(name: string): ClientCommand {
  return asWrite({ ...deletionOf({ database: 0, key: name }), bytes: encode(name) });
}
function taskOf(executed = () => {}) {
  return { executed, applied() {}, copied() {}, failed() {} };
}

Deno.test("SequentialReplica defers calls of every kind behind a slow one, and keeps their borrowed bytes", () => {
  const replica = new Replica();
  const borrowed = commandOf("b");
  replica.execute(commandOf("slow"), taskOf());
  replica.execute(borrowed, taskOf());
  borrowed.bytes.fill(0);
  replica.read(commandOf("c"), taskOf());
  replica.apply(new EffectList(), taskOf());
  replica.copyKeys([], taskOf());
  replica.copyNext(undefined, 1, taskOf());
  replica.clear(taskOf());
  assertEquals(replica.calls, ["slow"]);
  replica.finish();
  replica.execute(commandOf("d"), taskOf());
  assertEquals(replica.calls, ["slow", "b", "read", "apply", "copyKeys", "copyNext", "clear", "d"]);
});

Deno.test("SequentialReplica puts a call that an answer makes behind those that wait, also behind a slow one", () => {
  const replica = new Replica();
  const calling = (name: string) => taskOf(() => replica.execute(commandOf(name), taskOf()));
  replica.execute(commandOf("slow 1"), calling("c"));
  replica.execute(commandOf("a"), calling("d"));
  replica.execute(commandOf("slow 2"), taskOf());
  replica.execute(commandOf("b"), taskOf());
  replica.finish();
  assertEquals(replica.calls, ["slow 1", "a", "slow 2"]);
  replica.finish();
  assertEquals(replica.calls, ["slow 1", "a", "slow 2", "b", "c", "d"]);
});
