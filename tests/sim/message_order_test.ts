/**
 * A subscriber that is told of a write finds it, however the writer sends the write and the message. And what the node
 * answers in a transaction stays in order with the requests behind it.
 */
import { assertEquals } from "@std/assert";
import type { Args } from "../support/resp_client.ts";
import { racks, show, SimCluster } from "../support/sim_cluster.ts";

const PUBLISH = "redis.call('PUBLISH', 'news', ARGV[1])";
const forms: Readonly<Record<string, (key: string) => readonly Args[]>> = {
  "PUBLISH behind the write": (key) => [["SET", key, 1], ["PUBLISH", "news", key]],
  "SPUBLISH behind the write": (key) => [["SET", key, 1], ["SPUBLISH", "news", key]],
  "a transaction with both": (key) => [["MULTI"], ["SET", key, 1], ["PUBLISH", "news", key], ["EXEC"]],
  "a transaction behind the write": (key) => [["SET", key, 1], ["MULTI"], ["PUBLISH", "news", key], ["EXEC"]],
  "PUBLISH behind a transaction": (key) => [["MULTI"], ["SET", key, 1], ["EXEC"], ["PUBLISH", "news", key]],
  "a script with both": (key) => [["EVAL", `redis.call('SET', KEYS[1], 1) ${PUBLISH}`, 1, key, key]],
  "a script behind the write": (key) => [["SET", key, 1], ["EVAL", PUBLISH, 1, "other", key]],
};

for (
  const { name, nodes, hasRedis = false } of [
    { name: "three racks", nodes: racks(3) },
    { name: "three racks of two nodes", nodes: racks(3, 2) },
    { name: "three racks with Redis servers", nodes: racks(3), hasRedis: true },
    { name: "a rack of three nodes", nodes: racks(1, 3) },
  ]
) {
  Deno.test(`a message leaves when the earlier writes of its connection are done: ${name}`, async () => {
    const options = { conf: { replication: "ordered" }, delayMs: 1, jitterMs: 20, hasRedis } as const;
    await using cluster = await SimCluster.start(nodes, options);
    const missing: string[] = [];
    for (const node of nodes.keys()) {
      const [writer, subscriber] = [await cluster.connect(node), await cluster.connect(node)];
      const reader = await cluster.connect(node);
      await subscriber.pipeline([["SUBSCRIBE", "news"], ["SSUBSCRIBE", "news"]]);
      for (const [form, commandsOf] of Object.entries(forms)) {
        // The simulated server doesn't pass on the messages of scripts.
        if (hasRedis && form.includes("script")) continue;
        for (let round = 0; round < 8; round++) {
          const key = `${form} ${node} ${round}`;
          const commands = commandsOf(key);
          writer.send(commands);
          await cluster.clock.until(() => subscriber.arrived.length > 0);
          assertEquals(show(subscriber.arrived.shift()!.items![2]!), key);
          if (await reader.call("GET", key) !== "1") missing.push(key);
          await cluster.clock.until(() => writer.arrived.length === commands.length);
          writer.arrived.length = 0;
        }
      }
    }
    assertEquals(missing, []);
  });

  Deno.test(`requests behind a transaction don't change what the node answers in it: ${name}`, async () => {
    await using cluster = await SimCluster.start(nodes, { delayMs: 1, hasRedis });
    const cases: readonly (readonly [inside: Args, behind: readonly Args[], replies: readonly string[]])[] = [
      [["PUBLISH", "news", 1], [["MULTI"], ["ECHO", "b"], ["EXEC"]], ["[OK 0]", "OK", "QUEUED", "[b]"]],
      [["ECHO", "a"], [["MULTI"], ["ECHO", "b"], ["EXEC"]], ["[OK a]", "OK", "QUEUED", "[b]"]],
      [["ECHO", "a"], [["SUBSCRIBE", "other"]], ["[OK a]", "[subscribe other 1]"]],
      [["CLIENT", "SETNAME", "a"], [["CLIENT", "GETNAME"]], ["[OK OK]", "a"]],
      [["CLIENT", "GETNAME"], [["CLIENT", "SETNAME", "b"]], ["[OK nil]", "OK"]],
    ];
    for (const node of nodes.keys()) {
      for (const [inside, behind, expected] of cases) {
        const client = await cluster.connect(node);
        client.send([["MULTI"], ["SET", "key", 1], inside, ["EXEC"], ...behind]);
        await cluster.clock.until(() => client.arrived.length === 4 + behind.length);
        assertEquals(client.arrived.slice(3).map((reply) => show(reply)), expected);
      }
    }
  });
}
