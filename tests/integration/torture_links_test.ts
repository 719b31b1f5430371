/** The network of `dynomite torture`: what its proxies do to connections between nodes. */
import { assertEquals } from "@std/assert";
import { Links } from "../../conf/tools/torture/links.ts";
import { freePort, until } from "../support/program.ts";

/** Node 1 returns each byte that it gets. Connections come from node 0. */
class TwoNodes implements AsyncDisposable {
  readonly port = freePort();
  readonly #server: Deno.TcpListener;
  readonly #served: Promise<void>;
  readonly links: Links;
  readonly received: number[] = [];
  ended = 0;

  constructor() {
    const targetPort = freePort();
    this.#server = Deno.listen({ hostname: "127.0.0.1", port: targetPort });
    this.#served = this.#serve();
    this.links = new Links([{ from: 0, to: 1, port: this.port, targetPort }]);
    this.links.setListening(1, true);
  }
  async #serve(): Promise<void> {
    const echo = async (socket: Deno.TcpConn) => {
      const bytes = new Uint8Array(100);
      for (let count = await socket.read(bytes); count !== null; count = await socket.read(bytes)) {
        this.received.push(...bytes.subarray(0, count));
        await socket.write(bytes.subarray(0, count));
      }
      socket.close();
      this.ended++;
    };
    const all: Promise<void>[] = [];
    for await (const socket of this.#server) all.push(echo(socket));
    await Promise.all(all);
  }

  async connect(): Promise<{ send(byte: number): Promise<unknown>; read(): Promise<number | null>; close(): void }> {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: this.port });
    return {
      send: (byte) => socket.write(Uint8Array.of(byte)),
      async read() {
        const bytes = new Uint8Array(1);
        return await socket.read(bytes) === null ? null : bytes[0]!;
      },
      close: () => socket.close(),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.links.close();
    this.#server.close();
    await this.#served;
  }
}

Deno.test("Links delivers what was sent during a cut after it, also if the sender has left", async () => {
  await using nodes = new TwoNodes();
  const [staying, leaving] = [await nodes.connect(), await nodes.connect()];
  for (const client of [staying, leaving]) {
    await client.send(1);
    assertEquals(await client.read(), 1);
  }
  const heal = nodes.links.add({ from: [0], to: [1], effect: "cut" });
  await staying.send(2);
  await leaving.send(3);
  leaving.close();
  const late = await nodes.connect();
  await late.send(4);
  await new Promise((resolve) => setTimeout(resolve, 100));
  assertEquals([nodes.received, nodes.ended], [[1, 1], 0]);
  heal();
  assertEquals([await staying.read(), await late.read()], [2, 4]);
  await until("the bytes of the client that has left arrive", () => nodes.received.includes(3) && nodes.ended === 1);
  staying.close();
  late.close();
});

for (const [effect, passing] of [["forget", [1, 3]], ["block", [1]]] as const) {
  Deno.test(`Links holds back only the connections that a ${effect} rule covers`, async () => {
    await using nodes = new TwoNodes();
    const old = await nodes.connect();
    // Unlike a cut, this doesn't affect replies on the connections of node 0.
    nodes.links.add({ from: [1], to: [0], effect });
    await old.send(1);
    assertEquals(await old.read(), 1);
    const heal = nodes.links.add({ from: [0], to: [1], effect });
    await old.send(2);
    const late = await nodes.connect();
    await late.send(3);
    await until("the other bytes arrive", () => nodes.received.length >= passing.length);
    await new Promise((resolve) => setTimeout(resolve, 100));
    assertEquals(nodes.received, [...passing]);
    heal();
    assertEquals([await old.read(), await late.read()], [2, 3]);
    old.close();
    late.close();
    await until("both connections end", () => nodes.ended === 2);
  });
}

Deno.test("Links cuts one direction only", async () => {
  await using nodes = new TwoNodes();
  const client = await nodes.connect();
  await client.send(1);
  assertEquals(await client.read(), 1);
  const heal = nodes.links.add({ from: [1], to: [0], effect: "cut" });
  await client.send(2);
  await until("the request arrives", () => nodes.received.length === 2);
  let hasReply = false;
  const reply = client.read().finally(() => hasReply = true);
  await new Promise((resolve) => setTimeout(resolve, 100));
  assertEquals(hasReply, false);
  heal();
  assertEquals(await reply, 2);
  client.close();
});

Deno.test("Links closes connections and refuses new ones", async () => {
  await using nodes = new TwoNodes();
  const client = await nodes.connect();
  await client.send(1);
  assertEquals(await client.read(), 1);
  const heal = nodes.links.add({ from: [1], to: [0], effect: "refuse" });
  assertEquals(await client.read(), null);
  client.close();
  const refused = await nodes.connect();
  assertEquals(await refused.read(), null);
  refused.close();
  heal();
  const next = await nodes.connect();
  await next.send(2);
  assertEquals(await next.read(), 2);
  next.close();
});

Deno.test("Links delays each byte from when it was sent, and keeps the order when the delay ends", async () => {
  await using nodes = new TwoNodes();
  const client = await nodes.connect();
  await client.send(1);
  assertEquals(await client.read(), 1);
  const endDelay = nodes.links.add({ from: [0], to: [1], effect: 1_000 });
  const pause = () => new Promise((resolve) => setTimeout(resolve, 50));
  await client.send(2);
  await pause();
  await client.send(3);
  await pause();
  assertEquals(await client.read(), 2);
  const start = performance.now();
  assertEquals(await client.read(), 3);
  assertEquals(performance.now() - start < 900, true);
  await client.send(4);
  await pause();
  endDelay();
  await client.send(5);
  assertEquals([await client.read(), await client.read()], [4, 5]);
  client.close();
});

Deno.test("Links delays bytes, and refuses connections to a node that doesn't run", async () => {
  await using nodes = new TwoNodes();
  const client = await nodes.connect();
  const endDelay = nodes.links.add({ from: [0], to: [1], effect: 50 });
  const start = performance.now();
  await client.send(1);
  assertEquals(await client.read(), 1);
  assertEquals(performance.now() - start >= 49, true);
  endDelay();
  client.close();
  nodes.links.setListening(1, false);
  const isRefused = () =>
    nodes.connect().then((client) => client.close(), (error) => error).then(
      (error) => error instanceof Deno.errors.ConnectionRefused,
    );
  await until("connections are refused", isRefused);
  nodes.links.setListening(1, true);
  (await nodes.connect()).close();
});
