import { assert, assertEquals, assertThrows } from "@std/assert";
import { BinaryError } from "../../../../../core/lib/binary_codec.ts";
import { abridge, isRepetition, restore } from "../../../../../core/replication/cluster/abridged.ts";
import { NO_CONFIG } from "../../../../../core/replication/cluster/cluster_config.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { RandomMessages } from "../../../../support/random_messages.ts";

const messages = new RandomMessages(new SeededRandom(1));

Deno.test("restore() returns what abridge() got, whichever modes the last announcement had", () => {
  for (let i = 0; i < 500; i++) {
    const [last, other] = [messages.announcement(), messages.announcement()];
    const config = structuredClone(last.membership?.prepare?.config ?? last.config);
    for (const value of [other, last, { ...other, config }]) assertEquals(restore(abridge(value, last), last), value);
    assertEquals(abridge({ ...other, config }, last).value.config, NO_CONFIG);
  }
});

Deno.test("restore() throws if there was no announcement before", () => {
  const value = messages.announcement();
  assertThrows(() => restore(abridge(value, value), undefined), BinaryError);
});

Deno.test("isRepetition() notices another address in a ring", () => {
  const node = { host: "a", port: 1, datacenter: "d", rack: "r", tokens: [0] };
  const last = { ...messages.announcement(), config: { ...NO_CONFIG, ring: [node] } };
  assert(isRepetition(structuredClone(last), last));
  assert(!isRepetition({ ...last, config: { ...NO_CONFIG, ring: [{ ...node, host: "b" }] } }, last));
});
