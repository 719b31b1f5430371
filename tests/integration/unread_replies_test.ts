/** Clients that don't read their replies, over real sockets. */
import { assertEquals } from "@std/assert";
import { defaultConf, startNode } from "../../mod.ts";
import { encodeCommand, joined, RespClient } from "../support/resp_client.ts";
import { answerTo } from "../support/until.ts";

const anyPort = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
const NEVER_READING = 40;
const REQUESTS = 1000;
const VALUE_BYTES = 20_000;

Deno.test("clients that don't read their replies don't block the others", async () => {
  const node = await startNode({ ...defaultConf(), listen: anyPort, dynListen: anyPort, statsListen: anyPort });
  const port = Number(node.addresses.listen.split(":")[1]);
  using client = await RespClient.connect(port);
  for (const [key, value] of [["large", "x".repeat(VALUE_BYTES)], ["small", "x"]]) {
    assertEquals((await client.call("SET", key!, value!)).text, "OK");
  }

  const requests = joined(new Array(REQUESTS).fill(["GET", "large"]).flatMap(encodeCommand));
  const silent = await Promise.all(Array.from({ length: NEVER_READING }, async () => {
    const connection = await Deno.connect({ hostname: "127.0.0.1", port });
    const writing = connection.write(requests).catch(() => {});
    return { connection, writing };
  }));

  // tests/sim/unread_replies_test.ts checks how long they wait.
  for (let i = 0; i < 200; i++) assertEquals((await answerTo("GET", client.call("GET", "small"))).text, "x");

  for (const { connection, writing } of silent) {
    connection.close();
    await writing;
  }
  await node.stop();
});
