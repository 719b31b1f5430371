import { assertEquals, assertMatch } from "@std/assert";
import { HttpConnection } from "../../../../core/admin/http_connection.ts";
import { LineClient } from "../../../support/line_client.ts";
import { MemoryNetwork } from "../../../support/memory_transport.ts";
import { settled } from "../../../support/settled.ts";
import { SimClock } from "../../../support/sim_clock.ts";

/** A client of a server that answers with the method and path. */
async function setUp() {
  const clock = new SimClock(0, 0);
  const network = new MemoryNetwork({ capacityBytes: 100_000 });
  const listener = network.listen({ kind: "tcp", host: "127.0.0.1", port: 22222 });
  const client = new LineClient(await network.connect(listener.address, 1000));
  const served = new HttpConnection(await listener.accept(), {
    clock,
    respond: ({ method, url }) => {
      const path = new URL(url).pathname;
      if (path === "/moved") return Promise.resolve(new Response(null, { status: 302 }));
      return Promise.resolve(new Response(path === "/large" ? "a".repeat(200_000) : `${method} ${path}`));
    },
    onAnswered() {},
  });
  const run = served.run();
  const passed = async (ms: number) => {
    clock.advance(ms);
    await settled();
  };
  return { clock, client, run, passed };
}

const response = (body: string) =>
  "HTTP/1.1 200 OK\r\ncontent-type: text/plain;charset=UTF-8\r\ndate: Thu, 01 Jan 1970 00:00:00 GMT\r\n" +
  `content-length: ${body.length}\r\n\r\n${body}`;

Deno.test("HttpConnection answers pipelined requests, split at every byte", async () => {
  const requests = "\r\nGET /a HTTP/1.1\r\nHost: n\r\n\r\n\r\nGET /b HTTP/1.1\r\n\r\n";
  for (let cut = 1; cut < requests.length; cut++) {
    const { clock, client, run } = await setUp();
    await client.send(requests.slice(0, cut));
    await settled();
    await client.send(requests.slice(cut));
    await settled();
    assertEquals(client.received, response("GET /a") + response("GET /b"), `cut at ${cut}`);
    client.connection.close();
    await run;
    assertEquals(clock.timerCount, 0);
  }
});

Deno.test("HttpConnection closes after 10 s without a whole request", async () => {
  for (const part of ["", "GET /info HT", "GET /info HTTP/1.1\r\nHost: n\r\n"]) {
    const { client, run, passed } = await setUp();
    if (part !== "") await client.send(part);
    await settled();
    await passed(5_000);
    // A byte now and then doesn't help.
    if (part !== "") await client.send("a");
    await passed(4_999);
    assertEquals(client.ended, false);
    await passed(1);
    assertEquals([client.ended, client.received], [true, ""]);
    await run;
  }
});

Deno.test("HttpConnection keeps an idle client for 75 s, and gives its next request 10 s", async () => {
  const { client, run, passed } = await setUp();
  await client.send("GET /a HTTP/1.1\r\n\r\n");
  await settled();
  await passed(74_000);
  assertEquals(client.ended, false);
  await client.send("GET");
  await settled();
  await passed(9_999);
  assertEquals(client.ended, false);
  await passed(1);
  assertEquals(client.ended, true);
  await run;
});

Deno.test("HttpConnection closes after 30 s if the client doesn't read the response", async () => {
  const { client, run, passed } = await setUp();
  client.hold();
  await client.send("GET /large HTTP/1.1\r\n\r\n");
  await settled();
  await passed(29_999);
  assertEquals(client.connection.closed, false);
  await passed(1);
  client.release();
  await run;
});

Deno.test("HttpConnection refuses an endless head, and discards the rest so that the client can read why", async () => {
  const { client, run, passed } = await setUp();
  await client.send(`GET /${"a".repeat(100_000)}`);
  await settled();
  assertMatch(
    client.received,
    /^HTTP\/1\.1 431 .*connection: close\r\n\r\nexpected a request head of at most 65536 bytes\n$/s,
  );
  await client.send("a".repeat(500_000));
  await passed(2_000);
  await run;
});

Deno.test("HttpConnection sends the reason phrase of a redirect", async () => {
  const { client, run } = await setUp();
  await client.send("GET /moved HTTP/1.1\r\n\r\n");
  await settled();
  assertMatch(client.received, /^HTTP\/1\.1 302 Found\r\n/);
  client.connection.close();
  await run;
});
