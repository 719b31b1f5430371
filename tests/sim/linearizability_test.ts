/** The clients and the checker of `dynomite torture`, with three simulated racks that are cut off one after another. */
import { assert, assertEquals } from "@std/assert";
import { decodeReply, type Reply } from "../../conf/tools/torture/client.ts";
import { Histories, type HistoryResults } from "../../conf/tools/torture/histories.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Connection } from "../../core/system/transport.ts";
import { commandOf } from "../../protocols/redis/wire/build_request.ts";
import { RespParser } from "../../protocols/redis/wire/client/resp.ts";
import { Input } from "../../protocols/redis/wire/input.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";

const NODES = [0, 1, 2];
const TIMEOUT_MS = 500;
const PAUSE_MS = 40;

/** Returns undefined after a timeout. */
async function call(cluster: SimCluster, connection: Connection, command: readonly string[]) {
  const cancel = cluster.clock.after(TIMEOUT_MS, () => connection.close());
  const input = new Input(connection);
  const parser = new RespParser(input);
  let reply: Reply | undefined;
  try {
    const bytes = commandOf(...command);
    for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
    while (reply === undefined && await input.fill()) {
      const value = parser.next();
      if (value !== undefined) reply = decodeReply(value);
    }
  } catch {
    // The timer has closed the connection.
  }
  cancel();
  return reply;
}

async function runWithPartitions(level: Consistency, seed: number): Promise<HistoryResults> {
  await using cluster = await SimCluster.start(racks(NODES.length), {
    seed,
    delayMs: 1,
    jitterMs: 2,
    conf: { replication: "ordered", readConsistency: level, writeConsistency: level },
  });
  const { clock, network } = cluster;
  await clock.run(3_000);
  const histories = new Histories(() => clock.now());
  let isRunning = true;
  const runClient = async (index: number, onlyReads: boolean, random: SeededRandom) => {
    let connection: Connection | undefined;
    while (isRunning) {
      connection ??= await network.connect(cluster.nodes[index]!.conf.listen!, TIMEOUT_MS);
      const send = call.bind(undefined, cluster, connection);
      const outcome = await histories.run({ datacenter: "dc1", node: `rack${index + 1}`, onlyReads, random, send });
      if (outcome !== undefined && outcome !== "acknowledged") {
        connection.close();
        connection = undefined;
      }
      await new Promise<void>((resolve) => clock.after(random.below(2 * PAUSE_MS), resolve));
    }
    connection?.close();
  };
  const clients = NODES.flatMap((index) =>
    [false, false, true].map((onlyReads, i) =>
      runClient(index, onlyReads, new SeededRandom(100 * seed + 3 * index + i))
    )
  );
  for (const index of NODES) {
    const others = NODES.filter((other) => other !== index);
    for (const other of others) cluster.cut(index, other);
    await clock.run(3_000);
    for (const other of others) cluster.heal(index, other);
    await clock.run(2_000);
  }
  isRunning = false;
  let hasEnded = false;
  const ending = Promise.all(clients).finally(() => hasEnded = true);
  await clock.until(() => hasEnded);
  await ending;
  return histories.finish();
}

Deno.test("registers, locks and transactions are linearizable at dc_quorum during partitions", async () => {
  const { operations, examples } = await runWithPartitions(Consistency.Quorum, 1);
  assertEquals(examples, []);
  assert(operations > 1_000, `got ${operations} operations`);
});

Deno.test("the same check fails at dc_one, and names a few operations", async () => {
  const { violations, examples } = await runWithPartitions(Consistency.One, 1);
  assert(violations >= 3, `got ${violations} violations`);
  assertEquals(examples.length, 3);
  for (const { operations } of examples) {
    const texts = operations.map(({ node, text }) => `${node}: ${text}`).join("\n");
    assert(operations.length >= 2 && operations.length <= 6, texts);
    assert(new Set(operations.map(({ node }) => node)).size > 1, texts);
  }
});
