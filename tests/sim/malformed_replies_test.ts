/**
 * A peer that sends malformed replies. A reply must only reach the request with its number, and the link must recover.
 * The same replies crashed C Dynomite in two cases, and shifted later replies in others.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { FakePeer, type PeerRequest } from "../support/fake_peer.ts";
import { racks, type SimClient, SimCluster } from "../support/sim_cluster.ts";
import { message } from "../support/sim_peer_link.ts";

const OK = "$2\r\nok\r\n";
const LATE = /^-ERR Peer: Peer Node did not answer within 5200 ms \(10\.0\.0\.2:8101\)$/;
const LOST = /^-ERR Peer: Peer Node (closed the connection|is not connected) \(10\.0\.0\.2:8101\)$/;

/** Starts a rack of two nodes, the second of which is a fake. `keys` belong to the fake, `own` to the first node. */
async function setUp(): Promise<
  { cluster: SimCluster; peer: FakePeer; client: SimClient; keys: string[]; own: string }
> {
  const cluster = await SimCluster.leaderless(racks(1, 2));
  await cluster.crash(1);
  const peer = new FakePeer(cluster.network, "10.0.0.2");
  const all = Array.from({ length: 40 }, (_, i) => `key${i}`);
  const isRemote = (key: string) => cluster.ownerOf(key) !== 0;
  const client = await cluster.connect(0);
  await cluster.clock.until(() => cluster.nodes[0]!.running.node.peers.list()[0]!.up);
  return { cluster, peer, client, keys: all.filter(isRemote), own: all.find((key) => !isRemote(key))! };
}

const cases: Readonly<
  Record<string, readonly [answer: (request: PeerRequest) => string | "close", expected: string | RegExp]>
> = {
  "a normal reply": [({ id }) => message(id, 5, OK), "ok"],
  "no leading spaces": [({ id }) => message(id, 5, OK).trimStart(), "ok"],
  "junk before it": [({ id }) => `GARBAGE\r\n$20${message(id, 5, OK)}`, "ok"],
  "length 0": [({ id }) => `   $2014$ ${id} 5 0 1 1 *1 d *0\r\n${OK}`, "ok"],
  "a wrong length": [({ id }) => `   $2014$ ${id} 5 0 1 1 *1 d *4294967295\r\n${OK}`, "ok"],
  "20 bytes of data": [({ id }) => `   $2014$ ${id} 5 0 1 1 *20 ${"d".repeat(20)} *8\r\n${OK}`, "ok"],
  "version 9, flags 2": [({ id }) => `   $2014$ ${id} 5 2 9 1 *1 d *8\r\n${OK}`, "ok"],
  "the wrong datacenter flag": [({ id }) => message(id, 5, OK, { sameDatacenter: false }), "ok"],
  "another type before it": [({ id }) => message(id, 8, OK) + message(id, 5, OK), "ok"],
  "twice": [({ id }) => message(id, 5, OK) + message(id, 5, "$5\r\ntwice\r\n"), "ok"],
  "an error": [({ id }) => message(id, 5, "-FOO boom\r\n"), "-FOO boom"],
  "nil": [({ id }) => message(id, 5, "$-1\r\n"), "nil"],
  "an empty array": [({ id }) => message(id, 5, "*0\r\n"), "[]"],
  "arrays in an array": [({ id }) => message(id, 5, "*2\r\n*1\r\n$1\r\na\r\n*2\r\n:1\r\n:2\r\n"), "[[a] [1 2]]"],
  "a node's own error": [
    ({ id }) => message(id, 5, "-ERR Peer: Peer Node is not connected\r\n"),
    /^-ERR Peer: Peer Node is not connected \(at 10\.0\.0\.2:8101\)$/,
  ],
  "a request type": [({ id }) => message(id, 3, OK), LATE],
  "no envelope": [() => OK, LATE],
  "an earlier number": [({ id }) => message(id - 1, 5, "$5\r\nwrong\r\n"), LATE],
  "a future number": [({ id }) => message(id + 1000, 5, "$5\r\nwrong\r\n"), LATE],
  "the highest number": [() => message(2n ** 64n - 1n, 5, "$5\r\nwrong\r\n"), LATE],
  "nothing": [() => "", LATE],
  "an invalid payload": [({ id }) => message(id, 5, "garbage\r\n"), LOST],
  "a bulk length out of range": [({ id }) => message(id, 5, "$99999999999999\r\nx\r\n"), LOST],
  "an encrypted reply": [({ id }) => `   $2014$ ${id} 5 1 1 1 *1 d *8\r\nxxxxxxxx`, LOST],
  "a closed connection": [() => "close", LOST],
};

Deno.test("a malformed reply fails at most its own request, and the peer is used again", async (test) => {
  const { cluster, peer, client, keys, own } = await setUp();
  const normal = peer.answer;
  const { backpressure } = cluster.nodes[0]!.running.node.parts;
  for (const [name, [answer, expected]] of Object.entries(cases)) {
    await test.step(name, async () => {
      peer.answer = answer;
      const actual = await client.call("GET", keys[0]!);
      if (typeof expected === "string") assertEquals(actual, expected);
      else assertMatch(actual, expected);
      peer.answer = normal;
      await cluster.clock.until(() => cluster.nodes[0]!.running.node.peers.list()[0]!.up, 11_000);
      assertEquals(await client.call("GET", keys[1]!), "ok", "the next request failed");
      assertEquals(await client.call("SET", own, name), "OK");
      assertEquals(backpressure.usedBytes, 0);
    });
  }
  client.close();
  peer.close();
  await cluster[Symbol.asyncDispose]();
});

Deno.test("requests in flight on a peer link get their own replies in any order", async () => {
  const { cluster, peer, client, keys } = await setUp();
  const replies: string[] = [];
  const [first, second, third] = [keys[0]!, keys[1]!, keys[2]!];
  // After the third request, replies to the third and then to the first. The second gets none.
  peer.answer = ({ id, payload }) => {
    const key = payload.split("\r\n")[4]!;
    if (key !== second) replies.unshift(message(id, 5, `$${key.length}\r\n${key}\r\n`));
    return key === third ? replies.splice(0).join("") : "";
  };
  const other = await cluster.connect(0);
  client.send([["GET", first], ["GET", second]]);
  await cluster.clock.until(() => peer.requests.length === 2);
  assertEquals(await other.call("GET", third), third);
  const [one, two] = await client.pipeline([]).then(async () => {
    await cluster.clock.until(() => client.arrived.length === 2);
    return client.arrived.splice(0);
  });
  assertEquals(one!.text, first);
  assertMatch(`-${two!.text}`, LATE);
  client.close();
  other.close();
  peer.close();
  await cluster[Symbol.asyncDispose]();
});

Deno.test("unexpected replies use no memory", async () => {
  const { cluster, peer, client, keys } = await setUp();
  const { backpressure } = cluster.nodes[0]!.running.node.parts;
  for (
    const unexpected of [
      message(7, 5, OK),
      message(2n ** 64n - 1n, 5, OK),
      message(1, 3, OK),
      "j".repeat(30),
      "$2014$ ",
    ]
  ) {
    for (let i = 0; i < 10; i++) {
      await peer.send(unexpected.repeat(3000));
      await cluster.clock.run(10);
      assertEquals(backpressure.usedBytes, 0);
    }
  }
  await peer.send("*".repeat(4096));
  assertEquals(await client.call("GET", keys[0]!), "ok");
  assert(cluster.nodes[0]!.running.node.peers.list()[0]!.up);
  client.close();
  peer.close();
  await cluster[Symbol.asyncDispose]();
});
