/** What waits for another region holds up no other request of its connection. */
import { assertEquals } from "@std/assert";
import { MERGED } from "../../core/contracts/homes.ts";
import { call, callAll, ROUND_TRIP_MS, testInRegions, textOf } from "./homes/regions.ts";

const COUNT = 20;
/** Each is sent several times per round trip. `%` stands for its number, which spreads the keys over the shards. */
const WORK = [
  "SET item% 1;PUBLISH news 1;GET local",
  "SET far:a% 1;PUBLISH news 1;SET item% 1",
  "SET far:a% 1;SET item% 1;SET other% 1;GET local",
  "GET far:a%;GET local;SET local 1",
  "PUBLISH news 1;MSET item% 1 other% 1 third% 1",
  "MULTI;SET item% 1;SET other% 1;PUBLISH news 1;EXEC;GET local",
];

for (const nodes of [{ eu: 3, us: 1 }, { eu: 4, us: 1 }]) {
  testInRegions(`distant requests build up no queue (${nodes.eu} nodes)`, { nodes, fsyncMs: 1 }, async (world) => {
    const [eu, us] = [world.in("eu")[1]!, world.in("us")[0]!];
    await world.mustHome(eu, "all", MERGED);
    await world.mustHome(eu, "prefix far:", "us");
    using subscriber = (await us.connect())!;
    await subscriber.call("SUBSCRIBE", "news");
    await callAll(eu, "MSET a 1 b 1 c 1 d 1");
    const slow: string[] = [];
    for (const work of WORK) {
      using client = (await eu.connect())!;
      await client.pipeline([["SET", "local", "1"]]);
      const commandsOf = (i: number) => work.replaceAll("%", `${i}`).split(";").map((line) => line.split(" "));
      const replies = client.receive(COUNT * commandsOf(0).length, 60_000);
      for (let i = 0; i < COUNT; i++) {
        await world.sleep(ROUND_TRIP_MS / 3);
        await client.send(commandsOf(i));
      }
      const [texts, trips] = await world.timed(async () => (await replies).map(textOf));
      assertEquals(texts.filter((text) => !/^(OK|QUEUED|1|null|\[.*1\])$/.test(text)), []);
      // A message after a distant write takes two round trips. With shards, distant writes wait for each other.
      const tripsMax = work.startsWith("SET far") ? (nodes.eu > 3 ? 8 : 2.5) : 1.5;
      if (trips > tripsMax) slow.push(`${work}: ${trips} round trips`);
    }
    assertEquals(slow, []);

    // The local writes take effect while the distant ones are still deferred or in flight.
    const far = Array.from({ length: 3 }, (_, i) => `SET far:b${i} 1`);
    using client = (await eu.connect())!;
    await client.call("GET", "local");
    const lines = [...far, "PUBLISH news 1", "SET near1 1", "SET near2 1", "SET near3 1"];
    const pipeline = client.pipeline(lines.map((line) => line.split(" ")));
    await world.sleep(ROUND_TRIP_MS / 2);
    assertEquals(await call(eu, "GET near3"), "1");
    assertEquals((await pipeline).map(textOf), lines.map((line) => line.startsWith("SET") ? "OK" : "1"));
  });
}

testInRegions("transactions that publish at a distant home stay pipelined", {}, async (world) => {
  const [eu, us] = [world.in("eu")[0]!, world.in("us")[0]!];
  await world.mustHome(eu, "all", "us");
  using subscriber = (await eu.connect())!;
  await subscriber.call("SUBSCRIBE", "news");
  const numbers = Array.from({ length: COUNT }, (_, i) => `${i}`);
  const lines = numbers.flatMap((i) => ["MULTI", "INCR count", `PUBLISH news ${i}`, "EXEC"]);
  const [, trips] = await world.timed(() => callAll(eu, ...lines));
  assertEquals((await subscriber.receive(COUNT) as string[][]).map((message) => message[2]), numbers);
  assertEquals([await call(us, "GET count"), trips < 3], [`${COUNT}`, true], `${trips} round trips`);
});

testInRegions("a held message is published as if in its turn", { nodes: { eu: 1, us: 1 } }, async (world) => {
  const [eu] = world.machines;
  await world.mustHome(eu!, "all", "us");
  const replies = await callAll(eu!, "SET a 1", "PUBLISH news 1", "MULTI", "INCR a", "EXEC");
  assertEquals(replies, ["OK", "0", "OK", "QUEUED", "[2]"]);
  assertEquals(await callAll(eu!, "SET a 1", "PUBLISH news 1", "SUBSCRIBE news"), [
    "OK",
    "0",
    '["subscribe","news",1]',
  ]);
});
