/** Machines with workers in a cluster. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { Machine, type Options } from "../support/cluster/machine.ts";
import { killWorker } from "../support/cluster/workers.ts";
import { freePorts, until } from "../support/program.ts";
import { seed } from "../support/seed.ts";

const ignore = Deno.build.os !== "linux";
const KILLS = Number(Deno.env.get("WORKER_KILLS") ?? 5);

/** The options of machines with these numbers of workers, one in each rack. `ports`: the first peer port of each. */
function racksOf(counts: readonly number[], ports: readonly number[]): Options[] {
  const seeds = counts.map((count, i) => `127.0.0.1:${ports[i]}-${ports[i]! + count - 1}:rack${i}:localdc:0`);
  return counts.map((workers, i) => ({
    workers,
    dyn_listen: `127.0.0.1:${ports[i]}`,
    rack: `rack${i}`,
    tokens: 0,
    dyn_seeds: `[${seeds.join(", ")}]`,
  }));
}

Deno.test("killed workers lose no write that was acknowledged at dc_quorum", { ignore }, async () => {
  await using a = new Machine();
  await using b = new Machine();
  await using c = new Machine();
  const machines = [a, b, c];
  const racks = racksOf([2, 2, 1], machines.map(() => freePorts(2)));
  const shared = { servers: "embedded:node.db", read_consistency: "dc_quorum", write_consistency: "dc_quorum" };
  await Promise.all(machines.map((machine, i) => machine.startWith({ ...racks[i], ...shared })));
  await until("all workers share logs", () => {
    const counts = machines.map(({ log }) => log.match(/writes go through the primary/g)?.length ?? 0);
    return counts[0]! >= 2 && counts[1]! >= 2 && counts[2]! >= 1;
  });

  // The machine without workers keeps its client.
  using client = await c.connect();
  const acknowledged: string[] = [];
  let isWriting = true;
  const writing = (async () => {
    for (let round = 0; isWriting; round++) {
      const keys = Array.from({ length: 16 }, (_, i) => `key${round}:${i}`);
      const replies = await client.pipeline(keys.map((key) => ["SET", key, key]));
      acknowledged.push(...keys.filter((_, i) => replies[i]!.text === "OK"));
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  })();
  try {
    const random = new SeededRandom(seed);
    for (let kill = 0; kill < KILLS; kill++) {
      const count = acknowledged.length + 1 + random.below(400);
      await until("writes succeed", () => acknowledged.length > count);
      await killWorker(machines[random.below(2)]!, 1 + random.below(2));
    }
  } finally {
    isWriting = false;
    await writing;
  }
  for (const machine of machines) {
    using reader = await machine.connect();
    let values: string[] | undefined;
    await until("all keys are read", async () => {
      values = (await reader.call("MGET", ...acknowledged)).items?.map(({ text }) => text);
      return values !== undefined;
    });
    assertEquals(acknowledged.filter((key, i) => values![i] !== key), []);
  }

  await a.stop();
  const { code, stderr } = await a.runWith({
    ...racksOf([1, 2, 1], [freePorts(1), freePorts(2), freePorts(1)])[0],
    ...shared,
  });
  assertEquals(code, 1);
  assertStringIncludes(stderr, "it was written with workers: 2, and its keys can't be redistributed while");
});

Deno.test("a machine doesn't start if another node expects other workers", { ignore }, async () => {
  await using a = new Machine();
  await using b = new Machine();
  const ports = [freePorts(2), freePorts(2)];
  const replication = "leaderless";
  await a.startWith({ ...racksOf([1, 1], ports)[0], replication });
  const problem = "workers and dyn_seeds: expected no node with several workers";
  const outcome = await b.startWith({ ...racksOf([1, 2], ports)[1], replication }).then(() => "", String);
  // On a busy machine the report of the other node can come after the start. Then it is only logged.
  if (outcome === "") await until("it is logged", () => b.log.includes(problem));
  else assert(outcome.includes(`failed to start: worker 1: ${problem}`), outcome);
});
