import { assert, assertEquals, assertThrows } from "@std/assert";
import { BinaryError } from "../../../../../core/lib/binary_codec.ts";
import { abridge, isRepetition, restore } from "../../../../../core/replication/membership/abridged.ts";
import { NO_MODE } from "../../../../../core/replication/membership/mode.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { RandomMessages } from "../../../../support/random_messages.ts";

const messages = new RandomMessages(new SeededRandom(1));

Deno.test("restore() returns what abridge() got, whichever modes the last announcement had", () => {
  for (let i = 0; i < 500; i++) {
    const [last, other] = [messages.announcement(), messages.announcement()];
    const mode = structuredClone(last.membership?.call?.mode ?? last.mode);
    for (const value of [other, last, { ...other, mode }]) assertEquals(restore(abridge(value, last), last), value);
    assertEquals(abridge({ ...other, mode }, last).value.mode, NO_MODE);
  }
});

Deno.test("restore() throws if there was no announcement before", () => {
  const value = messages.announcement();
  assertThrows(() => restore(abridge(value, value), undefined), BinaryError);
});

Deno.test("isRepetition() notices another address in a ring", () => {
  const node = { host: "a", port: 1, datacenter: "d", rack: "r", tokens: [0] };
  const last = { ...messages.announcement(), mode: { ...NO_MODE, ring: [node] } };
  assert(isRepetition(structuredClone(last), last));
  assert(!isRepetition({ ...last, mode: { ...NO_MODE, ring: [{ ...node, host: "b" }] } }, last));
});
