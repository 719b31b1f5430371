import { assertMatch } from "@std/assert";
import { defaultConf } from "../../conf/options/mod.ts";
import { startNode } from "../../mod.ts";
import { LineClient } from "../support/line_client.ts";
import { MemoryNetwork } from "../support/memory_transport.ts";
import { settled } from "../support/settled.ts";

Deno.test("the stats port responds although all its connections wait for clients that don't read", async () => {
  const network = new MemoryNetwork();
  const address = { kind: "tcp", host: "127.0.0.1", port: 22222 } as const;
  await using _node = await startNode({ ...defaultConf(), statsListen: address }, { transport: network });
  for (let i = 0; i < 64; i++) {
    const client = new LineClient(await network.connect(address, 1000));
    client.hold();
    await client.send("GET /metrics HTTP/1.1\r\n\r\n".repeat(5));
  }
  await settled();
  const client = new LineClient(await network.connect(address, 1000));
  await client.send("GET /ping HTTP/1.1\r\n\r\n");
  await settled();
  assertMatch(client.received, /^HTTP\/1.1 200 OK\r\n.*\r\n\r\nOK\r\n$/s);
  client.connection.close();
});
