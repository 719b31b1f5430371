/** What a plain replica gets while nodes fail, links are cut and the ring changes. */
import { assert, assertEquals } from "@std/assert";
import { ByteWriter, encode } from "../../core/lib/bytes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Address, Connection } from "../../core/system/transport.ts";
import { PayloadReader } from "../../protocols/redis/rdb/encoding.ts";
import { HEADER_BYTES, RdbParser, versionOfFile } from "../../protocols/redis/rdb/rdb_file.ts";
import { Faults } from "../support/cluster_faults.ts";
import type { Args } from "../support/resp_client.ts";
import { fromLatin1, latin1, parseReply } from "../support/resp_value.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { simSeeds } from "../support/sim_seeds.ts";

const KEYS = Array.from({ length: 24 }, (_, i) => `${i * 7919}:text`);
const STEPS = 30;

/** Keeps what its last connection has got. */
class Reader {
  readonly #received = new ByteWriter();
  #isConnected = false;

  get isConnected(): boolean {
    return this.#isConnected;
  }
  get text(): string {
    return latin1(this.#received.take());
  }

  async keepConnected({ network }: SimCluster, address: Address): Promise<void> {
    if (this.#isConnected) return;
    this.#isConnected = true;
    this.#received.clear();
    this.#read(await network.connect(address, 1000)).finally(() => this.#isConnected = false);
  }
  async #read(connection: Connection): Promise<void> {
    for (const byte of encode("SYNC\r\n")) await connection.write(Uint8Array.of(byte));
    const bytes = new Uint8Array(4096);
    for (let count; this.#received.length === 0 || !latin1(this.#received.take()).startsWith("-");) {
      if ((count = await connection.read(bytes).catch(() => null)) === null) break;
      this.#received.copy(bytes, 0, count);
    }
    connection.close();
  }

  /** The snapshot, whose values are strings, and the changes behind it. */
  get commands(): Args[] {
    const bytes = this.#received.take();
    const head = /^\n*\$(\d+)\r\n/.exec(latin1(bytes));
    assert(head !== null, `expected a snapshot, got "${latin1(bytes)}"`);
    let offset = head[0].length + Number(head[1]);
    const file = bytes.subarray(head[0].length, offset);
    const entries = new RdbParser(versionOfFile(file)!).readWhole(new PayloadReader(file.subarray(HEADER_BYTES)));
    const commands = [...entries].map(({ key, body }): Args => ["SET", key, new PayloadReader(body).string()]);
    for (let next; (next = parseReply(bytes, offset, bytes.length)); offset += next.raw.length) {
      commands.push(next.items!.map(({ text }) => fromLatin1(text)));
    }
    return commands;
  }
}

for (const seed of simSeeds(4)) {
  Deno.test(`a plain replica ends with the cluster's data, after faults and a join: seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const locations = racks(3, 2);
    const writeConsistency = seed % 2 === 0 ? Consistency.One : Consistency.Quorum;
    await using cluster = await SimCluster.start(locations, {
      seed,
      delayMs: 1,
      hasDisks: seed % 4 < 2,
      conf: { writeConsistency, readConsistency: Consistency.Quorum, enableGossip: true, gossipIntervalMs: 500 },
    });
    await cluster.ready();
    // The reader's node stays up. The other node of its rack can fail, and its links can be cut.
    const faults = new Faults(cluster, random.below(2) === 0 ? [1] : [2, 3], random);
    const writers = [await cluster.connect(0), await cluster.connect(4)];
    const reader = new Reader();
    const anyKey = () => KEYS[random.below(KEYS.length)]!;
    const run = async (ms: number) => {
      await reader.keepConnected(cluster, cluster.nodes[0]!.conf.listen!);
      await cluster.clock.run(ms);
    };
    const joinsAt = random.below(STEPS / 2);
    for (let step = 0; step < STEPS; step++) {
      for (const writer of writers) {
        writer.send([["APPEND", anyKey(), step], ["APPEND", anyKey(), "+"], ["RENAME", anyKey(), anyKey()]]);
      }
      await run(random.below(5));
      if (step === joinsAt) {
        await faults.repairAll();
        await cluster.add({ ...locations[2 * random.below(2)]!, tokens: [random.below(2 ** 32)] }, [
          ...locations.keys(),
        ]);
      } else if (random.below(3) === 0) await faults.inject();
      await run(random.below(random.below(5) === 0 ? 2_500 : 50));
    }
    await faults.repairAll();
    await cluster.ready();
    await cluster.clock.until(() => writers.every(({ arrived }) => arrived.length === 3 * STEPS));
    for (let i = 0; i < 8; i++) await run(1_000);

    await using replica = await SimCluster.start(racks(1));
    const replies = await (await replica.connect(0)).pipeline(reader.commands);
    assertEquals(replies.filter(({ type }) => type === "-").map(({ text }) => text), []);
    assertEquals(await replica.call(0, "MGET", ...KEYS), await cluster.call(0, "MGET", ...KEYS));
    assertEquals(await replica.call(0, "DBSIZE"), await cluster.call(0, "DBSIZE"));
  });
}

async function follow(cluster: SimCluster, node: number, reader: Reader, seconds: number): Promise<void> {
  for (let i = 0; i < seconds; i++) {
    await reader.keepConnected(cluster, cluster.nodes[node]!.conf.listen!);
    await cluster.clock.run(1_000);
  }
}

for (const [node, role] of ["primary", "follower"].entries()) {
  Deno.test(`a plain replica has no link while its source, a ${role}, is cut off`, async () => {
    await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
    await cluster.ready();
    const [reader, bystander] = [new Reader(), new Reader()];
    await follow(cluster, node, reader, 1);
    await follow(cluster, 2, bystander, 1);
    for (const other of [1 - node, 2]) cluster.cut(node, other);
    await cluster.clock.run(5_000);
    assertEquals([reader.isConnected, bystander.isConnected], [false, true]);
    await cluster.call(2, "SET", "k", "missed");
    await follow(cluster, node, reader, 20);
    assert(reader.text.startsWith("-"), reader.text);
    for (const other of [1 - node, 2]) cluster.heal(node, other);
    await follow(cluster, node, reader, 10);
    assert(reader.isConnected && reader.text.includes("missed"), "it has loaded the keys again");
  });
}

Deno.test("a plain replica continues if a node of its node's rack is cut off", async () => {
  await using cluster = await SimCluster.start(racks(3, 2), { delayMs: 1 });
  await cluster.ready();
  const reader = new Reader();
  await follow(cluster, 0, reader, 1);
  for (const other of [2, 3, 4, 5]) cluster.cut(1, other);
  await follow(cluster, 0, reader, 6);
  for (const key of KEYS) assertEquals(await cluster.call(4, "SET", key, 1), "OK");
  await cluster.clock.run(1_000);
  assertEquals(KEYS.filter((key) => !reader.text.includes(`\n${key}`)), []);
});

Deno.test("master_repl_offset and ROLE count the bytes that a plain replica gets", async () => {
  await using cluster = await SimCluster.start(racks(3), { delayMs: 1 });
  await cluster.ready();
  const reader = new Reader();
  await follow(cluster, 0, reader, 1);
  await cluster.call(1, "SET", "k", "v");
  await cluster.clock.run(100);
  const [head, length] = /^\n*\$(\d+)\r\n/.exec(reader.text)!;
  const offset = reader.text.length - head.length - Number(length);
  assertEquals(/master_repl_offset:(\d+)/.exec(await cluster.call(0, "INFO", "replication"))![1], String(offset));
  assert((await cluster.call(0, "ROLE")).startsWith(`[master ${offset} `));
});
