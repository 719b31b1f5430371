import { assertEquals, assertNotEquals } from "@std/assert";
import { checkSharedForms, forms } from "../../../../support/examples/shared_forms.ts";
import { TestReplica } from "../../../../support/replica.ts";

for (const [name, form] of Object.entries(forms)) {
  Deno.test(`addEffects() names the members and messages for other datacenters (${name})`, async () => {
    using primary = new TestReplica();
    using follower = new TestReplica();
    primary.effects.logsAbsent = true;
    await checkSharedForms(primary, follower, form);
  });
}

const SETUP = ["SADD a m", "ZADD z 1 m 2 n", "XADD s 1-0 f v", "XGROUP CREATE s g 0", "SET n 1"];
const WRITES = [
  "SADD a m",
  "PERSIST a",
  "INCR n",
  "SMOVE a b m",
  "ZREMRANGEBYSCORE z 0 1",
  "XREADGROUP GROUP g c STREAMS s >",
  "XGROUP CREATE s h $",
];

for (const [name, form] of Object.entries(forms)) {
  Deno.test(`addEffects() logs effects for merging by parts only with other datacenters (${name})`, () => {
    const effectsOf = (write: string, logsAbsent: boolean) => {
      using primary = new TestReplica();
      primary.effects.logsAbsent = logsAbsent;
      for (const line of SETUP) primary.execute(line.split(" "));
      return primary.execute(form(write.split(" "))).effects;
    };
    for (const write of WRITES) assertNotEquals(effectsOf(write, true), effectsOf(write, false), write);
    assertEquals(effectsOf("SREM a absent", true).length, 1);
  });
}
