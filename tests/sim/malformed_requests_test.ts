/**
 * Malformed peer messages, with the recorded reaction of a C Dynomite node. This program must react in the same way,
 * except in the cases below, where C closed the link, hung or crashed.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { malformedRequests } from "../support/malformed_peer_requests.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { message, SimPeerLink } from "../support/sim_peer_link.ts";

const get = (id: number, type = 3) => message(id, type, "*2\r\n$3\r\nGET\r\n$5\r\nprobe\r\n");
/** Messages of this program have version 2. */
const own = { version: 2 };
const value = (id: number, sameDatacenter = true) => message(id, 5, "$2\r\npv\r\n", { ...own, sameDatacenter });
const error = (id: number, text: string) => message(id, 5, `-ERR ${text}\r\n`, own);

/** A link carries the requests of many clients, so a refused request must not close it. */
const closesLink = "C closes the link, and all requests in flight on it are lost";

/** Cases in which this program behaves differently. */
const exceptions: Readonly<Record<string, { readonly answer: string | RegExp; readonly why: string }>> = {
  "same_dc 0 then 1 pipelined: echoed flag": {
    answer: value(7, false) + value(8),
    why: "C returns the flag of the last parsed request for both",
  },
  "data len 0": { answer: value(7), why: "the link to C hangs forever" },
  "header only then valid message": {
    answer: value(8),
    why: "C closes the link; this program skips the incomplete message",
  },
  "unknown command FOO": {
    answer: error(7, "unknown command 'FOO', with args beginning with: 'probe' "),
    why: closesLink,
  },
  "known to redis, unknown to C: UNLINK": { answer: message(7, 5, ":1\r\n", own), why: closesLink },
  "GETDEL": { answer: message(7, 5, "$-1\r\n", own), why: closesLink },
  "wrong arity GET a b": { answer: error(7, "wrong number of arguments for 'get' command"), why: closesLink },
  "empty key": { answer: message(7, 5, "$-1\r\n", own), why: closesLink },
  "SELECT 1": { answer: error(7, "DB index is out of range"), why: closesLink },
  "EVAL 0 keys": { answer: message(7, 5, ":1\r\n", own), why: closesLink },
  "bad RESP while another request is in flight": {
    answer: value(7) + error(8, "unknown command 'FOO'"),
    why: closesLink,
  },
  "INFO": {
    answer: /^ {3}\$2014\$ 7 5 0 2 1 \*1 d \*\d+\r\n\$\d+\r\n# Server\r\nredis_version:/,
    why: "the node answers INFO itself",
  },
};

Deno.test("a node reacts to malformed peer messages like C Dynomite or better, and keeps running", async (test) => {
  await using cluster = await SimCluster.leaderless(racks(1));
  await cluster.call(0, "SET", "probe", "pv");
  assertEquals(malformedRequests.length, 125);
  const names = malformedRequests.map(({ name }) => name);
  assertEquals(Object.keys(exceptions).filter((name) => !names.includes(name)), [], "an exception has no test case");

  for (const { name, pieces, received, open, served, ends } of malformedRequests) {
    await test.step(name, async () => {
      using link = await SimPeerLink.open(cluster, 0);
      for (const piece of pieces) await link.send(piece);
      if (ends) await link.end();
      const answer = exceptions[name]?.answer ?? received.replace(/(\$2014\$ \d+ 5 0) 1 /g, "$1 2 ");
      if (typeof answer === "string") assertEquals(link.received, answer);
      else assertMatch(link.received, answer);
      if (open) assert(!link.ended, "the link was closed, but C kept it open");
      if (ends) assert(link.ended, "the link is open after both sides ended it");
      if (served) assertEquals(await link.send(get(99999)), value(99999), "on the same link");
      using newLink = await SimPeerLink.open(cluster, 0);
      assertEquals(await newLink.send(get(99999)), value(99999), "on a new link");
    });
  }
});

Deno.test("a node without a key logs an encrypted message and closes the link", async () => {
  await using cluster = await SimCluster.leaderless(racks(1));
  using link = await SimPeerLink.open(cluster, 0);
  await link.send(get(1));
  await link.send("   $2014$ 7 3 1 1 1 *1 d *24\r\nxxxxxxxxxxxxxxxxxxxxxxxx");
  assert(link.ended);
  assertMatch(
    cluster.logger.lines.join("\n"),
    /peer .* closed: protocol error: an encrypted message, but this node has no key/,
  );
});

Deno.test("a node doesn't allocate memory for a length that a peer only announces", async () => {
  await using cluster = await SimCluster.leaderless(racks(1));
  const { backpressure } = cluster.nodes[0]!.running.node.parts;
  for (const claim of ["$536870912", "$4294967295", "$99999999999999"]) {
    for (const announced of [24, 536_870_912, 2 ** 53]) {
      using link = await SimPeerLink.open(cluster, 0);
      await link.send(
        `   $2014$ 7 3 0 1 1 *1 d *${announced}\r\n*3\r\n$3\r\nSET\r\n$5\r\nprobe\r\n${claim}\r\n${
          "x".repeat(100_000)
        }`,
      );
      assert(backpressure.usedBytes <= 1_000_000, `${backpressure.usedBytes} bytes for ${claim}`);
    }
  }
  await cluster.clock.run(1000);
  assertEquals(backpressure.usedBytes, 0);
});

Deno.test("a node skips junk at its peer port without buffering it", async () => {
  await using cluster = await SimCluster.leaderless(racks(1));
  await cluster.call(0, "SET", "probe", "pv");
  const { backpressure } = cluster.nodes[0]!.running.node.parts;
  const junk = ["j", " ", "$2014$ ", "   $2014$ 1 3 0 1 1 *2048 ", "9", "   $2014$ 7 6 0 1 1 *1 d *9\r\n"];
  for (const piece of junk) {
    using link = await SimPeerLink.open(cluster, 0);
    for (let i = 0; i < 20; i++) await link.send(piece.repeat(10_000));
    assertEquals(backpressure.usedBytes, 0, JSON.stringify(piece));
    // The end of the junk may look like the start of a message.
    await link.send("*".repeat(4096));
    assertEquals(await link.send(get(5)), value(5), JSON.stringify(piece));
  }
});
