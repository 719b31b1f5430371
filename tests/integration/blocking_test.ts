/** Clients that wait for elements: each sequence must get the same replies as from a Redis server without a node. */
import { assertEquals, assertMatch } from "@std/assert";
import {
  listSequences,
  play,
  type Server,
  sortedSetSequences,
  streamSequences,
} from "../support/blocking_sequences.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { LOOPBACK_ADDRESSES, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { startEmbeddedCluster, startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

/** Plays all sequences on both servers. `change` changes each first. */
async function compare(
  server: Server,
  redis: Server,
  sequences: Readonly<Record<string, string>>,
  change = (sequence: string) => sequence,
): Promise<void> {
  for (const [name, original] of Object.entries(sequences)) {
    const sequence = change(original);
    for (const protocol of [2, 3] as const) {
      const expected = await play(redis, protocol, sequence);
      assertEquals(await play(server, protocol, sequence), expected, `${name}: ${sequence}`);
    }
  }
}

testWith([REFERENCE], "blocked clients get the same replies as from Redis", async () => {
  await using redis = await startRedis(REDIS_8_8);
  await using engine = await startRedis(REDIS_8_8);
  await using node = await startEngineNode(engine);
  await using embedded = await startEmbeddedNode();
  for (const server of [node, embedded]) {
    await compare(server, redis, streamSequences);
    await compare(server, redis, listSequences);
    await compare(server, redis, sortedSetSequences);
  }
});

testWith([REFERENCE], "the same at the second of three racks", async () => {
  await using redis = await startRedis(REDIS_8_8);
  const [first, second, third] = await startEmbeddedCluster(3);
  await using _first = first!;
  await using _second = second!;
  await using _third = third!;
  for (const sequences of [streamSequences, listSequences, sortedSetSequences]) {
    await compare(second!, redis, sequences);
  }
});

testWith(
  [REFERENCE, LOOPBACK_ADDRESSES],
  "the same through the owner of the keys and through another node",
  async () => {
    await using redis = await startRedis(REDIS_8_8);
    await using first = await startRedis(REDIS_8_8);
    await using second = await startRedis(REDIS_8_8);
    const locations = [first, second].map(({ port }, i) => ({ rack: "r1", tokens: [i * 2 ** 31], redisPort: port }));
    await using cluster = await startConfiguredCluster(locations, ["hash_tag: '{}'"]);
    const change = (sequence: string) => sequence.replaceAll(/ ([k-n])\b/g, " {t}$1");
    for (const node of cluster.nodes) {
      await compare(node, redis, listSequences, change);
      await compare(node, redis, sortedSetSequences, change);
      await compare(node, redis, streamSequences, change);
    }
  },
);

testWith([REFERENCE], "a reader that is blocked on a stream learns that its group is gone", async () => {
  await using engine = await startRedis(REDIS_8_8);
  await using node = await startEngineNode(engine);
  for (const end of ["DEL k", "XGROUP DESTROY k g"]) {
    const sequence = `a XGROUP CREATE k g $ MKSTREAM \n a? XREADGROUP GROUP g a BLOCK 0 STREAMS k > \n b ${end} \n a!`;
    assertMatch((await play(node, 2, sequence)).at(-1)!, /^a: -NOGROUP No such key/);
  }
});
