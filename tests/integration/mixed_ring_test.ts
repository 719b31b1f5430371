/**
 * Rings with nodes of C Dynomite (2046b05) and of this program, "Deno nodes": requests to any node reach the replicas
 * on both kinds. Needs `DYNOMITE_C=/path/to/dynomite`.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { c, deno, type MixedLocation, RECONNECT_MS, startMixedRing } from "../support/cluster/mixed_ring.ts";
import {
  agreedContents,
  assertNoProtocolErrors,
  binary,
  runEveryCommand,
  show,
} from "../support/cluster/mixed_ring_checks.ts";
import { assertNoPrivateCopies } from "../support/private_copies.ts";
import { until } from "../support/program.ts";
import { testWithOriginal } from "../support/real_servers.ts";
import { type Args, RespClient } from "../support/resp_client.ts";

const redis = ["redis-server"];
const HALF = 2 ** 31;
const MEGABYTE = 1024 * 1024;

const layouts: Readonly<Record<string, readonly MixedLocation[]>> = {
  "two racks, a C node and a Deno node": [c("dc1", "rack1"), deno("dc1", "rack2")],
  "two racks with a C node and a Deno node each": [
    c("dc1", "rack1", 0),
    deno("dc1", "rack1", HALF),
    deno("dc1", "rack2", 0),
    c("dc1", "rack2", HALF),
  ],
  "two datacenters, two racks of C nodes and one of Deno nodes": [
    c("dc1", "rack1"),
    c("dc1", "rack2"),
    deno("dc2", "rack1"),
  ],
  "two datacenters, one rack of C nodes and two of Deno nodes": [
    c("dc1", "rack1"),
    deno("dc2", "rack1"),
    deno("dc2", "rack2"),
  ],
};

const rings = [
  ...Object.entries(layouts).map(([name, locations]) => ({ name, locations, security: undefined })),
  { name: "two encrypted racks", locations: [c("dc1", "rack1"), deno("dc1", "rack2")], security: "rack" },
  {
    name: "two datacenters with encrypted links between them",
    locations: [c("dc1", "rack1"), deno("dc2", "rack1"), deno("dc2", "rack2")],
    security: "datacenter",
  },
  {
    name: "encrypted links between all nodes",
    locations: [deno("dc1", "rack1"), deno("dc1", "rack2"), c("dc1", "rack3")],
    security: "all",
  },
];

for (const { name, locations, security } of rings) {
  testWithOriginal(redis, `mixed ring, ${name}: every node supports all commands, and all racks agree`, async () => {
    await using ring = await startMixedRing(locations, security === undefined ? {} : { security });
    for (const [i, node] of ring.nodes.entries()) await runEveryCommand(node, `${node.location.kind}${i}`);
    const contents = await agreedContents(ring);
    for (const [i, { location: { kind } }] of ring.nodes.entries()) {
      const mark = `${kind}${i}`;
      const own = [...contents].filter(([key]) => key.startsWith(mark));
      assertEquals(own.length, 13 + 7 + 25, `keys of ${mark}`);
      assertEquals(contents.get(`${mark}:n`), 'string 1 $"5"');
      assertEquals(contents.get(`${mark}:set`), "set a,b,c,d");
    }
    // Every node returns what was written through the others.
    for (const { port } of ring.nodes) {
      using client = await RespClient.connect(port);
      for (const [i, { location: { kind } }] of ring.nodes.entries()) {
        const mark = `${kind}${i}`;
        assertEquals(show(await client.call("GET", `${mark}:eval`)), '$"by eval"');
        assertEquals((await client.call("GET", `${mark}:large`)).text.length, MEGABYTE);
        assertEquals(
          (await client.call("MGET", `${mark}:n`, `${mark}:19`, `${mark}:0`)).items!.map(({ text }) => text),
          [
            "5",
            "again 19",
            "",
          ],
        );
      }
    }
    assertNoProtocolErrors(ring);
  });
}

const threeRacks: Readonly<Record<string, readonly MixedLocation[]>> = {
  "one C node and two Deno nodes": [c("dc1", "rack1"), deno("dc1", "rack2"), deno("dc1", "rack3")],
  "two C nodes and one Deno node": [c("dc1", "rack1"), c("dc1", "rack2"), deno("dc1", "rack3")],
};

for (const level of ["DC_QUORUM", "DC_SAFE_QUORUM"]) {
  for (const [name, locations] of Object.entries(threeRacks)) {
    testWithOriginal(redis, `mixed ring, ${name}: ${level} works through every node`, async () => {
      await using ring = await startMixedRing(locations, { level });
      for (const [i, { port, location: { kind } }] of ring.nodes.entries()) {
        using client = await RespClient.connect(port);
        const call = async (...args: Args) => show(await client.call(...args));
        const mark = `${kind}${i}`;
        for (let k = 0; k < 20; k++) {
          assertEquals(await call("SET", `${mark}:${k}`, k), "+OK");
          assertEquals(await call("GET", `${mark}:${k}`), `$"${k}"`);
        }
        for (let k = 1; k <= 5; k++) assertEquals(await call("INCR", `${mark}:n`), `:${k}`);
        assertEquals(await call("SADD", `${mark}:set`, "a", "b"), ":2");
        assertEquals(await call("SET", `${mark}:binary`, binary), "+OK");
        assertEquals((await client.call("GET", `${mark}:binary`)).raw.slice(7, -2), binary);
        assertEquals(await call("DEL", `${mark}:0`), ":1");
        assertEquals(await call("GET", `${mark}:0`), "$-1");
        // If the replicas don't agree, C closes the client's connection instead of replying to these commands.
        assertEquals(await call("MSET", `${mark}:a`, "1", `${mark}:b`, "2"), "+OK");
        assertEquals(await call("EXISTS", `${mark}:a`, `${mark}:b`, `${mark}:c`), ":2");
        assertEquals(await call("MGET", `${mark}:a`, `${mark}:b`, `${mark}:c`), '*[$"1" $"2" $-1]');
        const pipelined: Args[] = Array.from(
          { length: 1000 },
          (_, k) => k % 2 === 0 ? ["SET", `${mark}:p${k % 50}`, k] : ["GET", `${mark}:p${(k - 1) % 50}`],
        );
        const replies = await client.pipeline(pipelined);
        assertEquals(replies.map(show), pipelined.map(([word], k) => word === "SET" ? "+OK" : `$"${k - 1}"`));
      }
      assertEquals((await agreedContents(ring)).size > 100, true);
      assertNoProtocolErrors(ring);

      // One replica differs. Nodes of both kinds return the value of the other two.
      using engine = await RespClient.connect(ring.nodes[1]!.engine.port);
      await engine.call("SET", "differs", "stale");
      for (const node of [0, 2]) {
        using other = await RespClient.connect(ring.nodes[node]!.engine.port);
        await other.call("SET", "differs", "right");
      }
      for (const { port } of ring.nodes) {
        using client = await RespClient.connect(port);
        assertEquals(show(await client.call("GET", "differs")), '$"right"');
      }
      // Two of three racks are still a majority.
      await ring.node(1).crash();
      for (const [i, { port }] of ring.nodes.entries()) {
        if (i === 1) continue;
        using client = await RespClient.connect(port);
        await until(`node ${i} writes without rack2`, async () => show(await client.call("SET", "alone", i)) === "+OK");
        assertEquals(show(await client.call("GET", "alone")), `$"${i}"`);
      }
    });
  }
}

testWithOriginal(redis, "mixed ring: a Deno node tolerates the crash of a C node, and reconnects to it", async () => {
  await using ring = await startMixedRing([c("dc1", "rack1"), deno("dc1", "rack2")]);
  const [original, node] = ring.nodes;
  using client = await RespClient.connect(node!.port);
  let writes = 0;
  const write = async () => assertEquals(show(await client.call("SET", `w${writes++ % 100}`, writes)), "+OK");
  for (let i = 0; i < 100; i++) await write();
  // The node crashes in the middle of a pipeline.
  const pipelined = Array.from({ length: 2000 }, (_, i): Args => ["SET", `load${i % 100}`, i]);
  const loaded = client.pipeline(pipelined);
  await ring.node(0).crash();
  assertEquals(new Set((await loaded).map(show)), new Set(["+OK"]));
  for (let i = 0; i < 200; i++) await write();
  assertEquals(show(await client.call("GET", "load99")), '$"1999"');
  await ring.start(0);
  using engine = await RespClient.connect(original!.engine.port);
  await until("writes reach the engine of the restarted node", async () => {
    await client.call("SET", "back", "yes");
    return (await engine.call("GET", "back")).text === "yes";
  }, RECONNECT_MS);
  await ring.connected();
  using through = await RespClient.connect(original!.port);
  assertEquals(show(await through.call("INCR", "both")), ":1");
  await until("the write to C arrives", async () => (await client.call("GET", "both")).text === "1");
  assertNoProtocolErrors(ring);
});

testWithOriginal(redis, "mixed ring: a C node tolerates the crash of a Deno node, and reconnects to it", async () => {
  await using ring = await startMixedRing([c("dc1", "rack1"), deno("dc1", "rack2")]);
  using client = await RespClient.connect(ring.nodes[0]!.port);
  const pipelined = Array.from({ length: 2000 }, (_, i): Args => ["SET", `load${i % 100}`, i]);
  const loaded = client.pipeline(pipelined);
  await ring.node(1).crash();
  assertEquals(new Set((await loaded).map(show)), new Set(["+OK"]));
  assertEquals(show(await client.call("GET", "load99")), '$"1999"');
  await ring.start(1);
  await ring.connected();
  using through = await RespClient.connect(ring.nodes[1]!.port);
  assertEquals(show(await through.call("INCR", "both")), ":1");
  await until("the write to the Deno node arrives", async () => (await client.call("GET", "both")).text === "1");
});

testWithOriginal(
  redis,
  "mixed ring: commands that C doesn't support are not sent to it, and affect no other request",
  async () => {
    await using ring = await startMixedRing([
      c("dc1", "rack1", 0),
      deno("dc1", "rack1", HALF),
      deno("dc1", "rack2", 0),
      deno("dc1", "rack2", HALF),
    ]);
    using client = await RespClient.connect(ring.nodes[1]!.port);
    using other = await RespClient.connect(ring.nodes[1]!.port);
    const keys = Array.from({ length: 30 }, (_, i) => `k${i}`);
    await client.pipeline(keys.map((key) => ["SET", key, "v"]));
    const unsupported: ((key: string) => Args)[] = [
      (key) => ["GETDEL", key],
      (key) => ["HSET", `h:${key}`, "a", "1", "b", "2"],
      (key) => ["GETEX", key],
      (key) => ["LPOP", `l:${key}`, 2],
      () => ["EVAL", "return 1", 1, ""],
      () => ["GET", "k".repeat(16_400)],
      (key) => ["EXISTS", key, ""],
      (key) => ["DEL", "", key],
      (key) => ["MSET", key, "w", "", "x"],
      (key) => ["MGET", key, ""],
      (key) => ["COPY", key, key],
      (key) => ["OBJECT", "ENCODING", key],
      (key) => ["XADD", `x:${key}`, "*", "f", "v"],
      () => ["DBSIZE"],
      () => ["EVAL", "return 1", 0],
    ];
    for (let round = 0; round < 3; round++) {
      const supported = other.pipeline(
        Array.from(
          { length: 1000 },
          (_, i): Args => i % 2 === 0 ? ["SET", `q${i % 60}`, i] : ["GET", `q${(i - 1) % 60}`],
        ),
      );
      await client.pipeline(keys.flatMap((key) => unsupported.map((make) => make(key))));
      (await supported).forEach((reply, i) => assertEquals(show(reply), i % 2 === 0 ? "+OK" : `$"${i - 1}"`));
    }
    // The C node owns this key in its rack. The other replicas run the write, and the nearest one that supports the
    // command the read.
    const [written, read] = await client.pipeline([["HSET", "h:k0", "a", "1", "b", "2"], ["HGETALL", "h:k0"]]);
    assertEquals([written!.type, read!.type], [":", "*"]);
    assertNoProtocolErrors(ring);
    const closed = ring.node(0).output.split("\n").filter((line) =>
      /dnode_client_close|Closing.*DNODE_PEER_CLIENT|PEER_CLIENT.*err/i.test(line)
    );
    assertEquals(closed, []);
  },
);

testWithOriginal(redis, "mixed ring: a C node gets UNLINK as DEL, and TOUCH as EXISTS", async () => {
  await using ring = await startMixedRing([c("dc1", "rack1"), deno("dc1", "rack2")]);
  using original = await RespClient.connect(ring.nodes[0]!.port);
  using client = await RespClient.connect(ring.nodes[1]!.port);
  await client.call("DYNO_CONFIG:CONN_CONSISTENCY", "dc_safe_quorum");
  const replies = await client.pipeline([["SET", "a", "1"], ["TOUCH", "a"], ["UNLINK", "a"], ["EXISTS", "a"]]);
  assertEquals(replies.map(show), ["+OK", ":1", ":1", ":0"]);
  assertEquals(show(await original.call("EXISTS", "a")), ":0");
});

testWithOriginal(
  redis,
  "mixed ring: a RESP3 client gets RESP3 types from Deno nodes, and RESP2 types from C nodes",
  async () => {
    await using ring = await startMixedRing([c("dc1", "rack1", 0), deno("dc1", "rack1", HALF)]);
    using client = await RespClient.connect(ring.nodes[1]!.port, 3);
    const kinds = new Set<string>();
    for (let i = 0; i < 24; i++) {
      const [hset, hash, missing, , members, score] = await client.pipeline([
        ["HSET", `h${i}`, "f", "v"],
        ["HGETALL", `h${i}`],
        ["GET", `none${i}`],
        ["SADD", `s${i}`, "a"],
        ["SMEMBERS", `s${i}`],
        ["ZSCORE", `none${i}`, "m"],
      ]);
      assertEquals(hset!.type, ":");
      assertEquals(hash!.items!.map(({ text }) => text), ["f", "v"]);
      assert(["_", "$-1"].includes(missing!.type) && ["_", "$-1"].includes(score!.type));
      assert(["~", "*"].includes(members!.type));
      kinds.add(hash!.type);
    }
    assertEquals([...kinds].sort(), ["%", "*"], "both nodes must own keys");
    assertNoProtocolErrors(ring);
  },
);

testWithOriginal(redis, "mixed ring: SELECT of another database than 0 closes the connection", async () => {
  await using ring = await startMixedRing([c("dc1", "rack1"), deno("dc1", "rack2")]);
  using client = await RespClient.connect(ring.nodes[1]!.port);
  assertEquals(show(await client.call("SELECT", "0")), "+OK");
  const error = show(await client.call("SELECT", "1"));
  assert(error.startsWith("-ERR"), error);
  await assertRejects(() => client.call("SET", "k", "v"));
  using other = await RespClient.connect(ring.nodes[1]!.port);
  assertEquals(show(await other.call("GET", "k")), "$-1");
});

testWithOriginal(redis, "mixed ring: a script fails instead of making a private copy", async () => {
  await using ring = await startMixedRing([c("dc1", "rack1", 0), deno("dc1", "rack1", HALF)]);
  await assertNoPrivateCopies(ring.nodes[1]!.port);
});
