/**
 * Whole Memcached nodes under random faults, with the clients and checks of `dynomite torture`. The same seed gives the
 * same run.
 *
 *     clients write while nodes crash, stop, freeze and lose power or links --> all is repaired --> audit
 */
import { memcachedWire } from "../../../conf/cli/transfer/memcached/wire.ts";
import { auditKey } from "../../../conf/tools/torture/audit.ts";
import { decodeReply, type Reply } from "../../../conf/tools/torture/client.ts";
import { Histories } from "../../../conf/tools/torture/histories.ts";
import { outcomeOf } from "../../../conf/tools/torture/ledger.ts";
import { memcachedKinds } from "../../../conf/tools/torture/memcached/history_requests.ts";
import { MemcachedWorkload } from "../../../conf/tools/torture/memcached/workload.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import type { EmbeddedDataStore } from "../../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { Connection } from "../../../core/system/transport.ts";
import { Input } from "../../../protocols/redis/wire/input.ts";
import { Faults } from "../../support/cluster_faults.ts";
import { racks, SimCluster } from "../../support/sim_cluster.ts";

const TIMEOUT_MS = 1_500;
const PAUSE_MS_MAX = 120;
const CLIENTS = 6;
const STEPS = 14;
const SETTLE_MS = 5_000;

const layouts = [
  { name: "3 nodes with files", locations: racks(3), hasDisks: true },
  { name: "6 nodes with files", locations: racks(3, 2), hasDisks: true },
  { name: "3 nodes in memory", locations: racks(3), hasDisks: false },
  { name: "2 datacenters with files", locations: [...racks(3), ...racks(3, 1, "dc2")], hasDisks: true },
] as const;

export const layoutOf = (seed: number) => layouts[seed % layouts.length]!;

export interface Result {
  /** The acknowledged operations of the histories. */
  readonly operations: number;
  readonly violations: readonly string[];
}

export async function simulate(seed: number, level: Consistency = Consistency.Quorum): Promise<Result> {
  const random = new SeededRandom(seed);
  const { locations, hasDisks } = layoutOf(seed);
  await using cluster = await SimCluster.start(locations, {
    seed,
    delayMs: 1,
    jitterMs: random.below(6),
    remoteDelayMs: 30,
    splitsOnceIn: 8,
    hasDisks,
    hasBacklogFiles: hasDisks,
    conf: { dataStore: "memcached", replication: "ordered", readConsistency: level, writeConsistency: level },
  });
  const { clock } = cluster;
  await cluster.ready();
  await clock.run(2_000);
  const clients = new Clients(cluster);
  const running = Array.from({ length: CLIENTS }, (_, i) => clients.run(i, new SeededRandom(random.below(2 ** 32))));
  const nodes = [...locations.keys()];
  // A majority must keep what it has acknowledged, so only one rack loses its memory or its power.
  const losing = nodes.filter((node) => locations[node]!.rack === locations[0]!.rack);
  const faults = new Faults(cluster, hasDisks ? nodes : losing, random);
  for (let step = 0; step < STEPS; step++) {
    await clock.run(random.below(1_500));
    const [kind, node] = [random.below(10), random.below(nodes.length)];
    if (kind === 0) await faults.end(losing[random.below(losing.length)]!, "power");
    else if (kind === 1 && hasDisks) await faults.end(node, "stop");
    else if (kind === 2 && !faults.state.has(node)) faults.resetLinks(node);
    else if (kind === 3 || kind === 4) {
      await faults.repairAll();
      await cluster.ready();
    } else await faults.inject();
  }
  await faults.repairAll();
  await cluster.ready();
  await clock.run(1_000);
  clients.isStopping = true;
  await settle(cluster, Promise.all(running));
  await clock.run(SETTLE_MS);
  const { operations, examples } = clients.histories.finish();
  const unordered = examples.map(({ operations }) =>
    `not linearizable: ${operations.map(({ text }) => text).join(" | ")}`
  );
  return { operations, violations: [...unordered, ...audit(cluster, clients.workload)] };
}

async function settle(cluster: SimCluster, work: Promise<unknown>): Promise<void> {
  let hasEnded = false;
  work.finally(() => hasEnded = true).catch(() => {});
  await cluster.clock.until(() => hasEnded);
  await work;
}

class Clients {
  readonly histories: Histories;
  readonly workload = new MemcachedWorkload();
  isStopping = false;

  constructor(readonly cluster: SimCluster) {
    this.histories = new Histories(() => cluster.clock.now(), memcachedKinds(true));
  }

  /** Each client stays at one node, so that it also meets a primary that has been replaced without knowing it. */
  async run(index: number, random: SeededRandom): Promise<void> {
    const { clock, network, nodes } = this.cluster;
    const { datacenter, listen } = nodes[index % nodes.length]!.conf;
    const operations = this.workload.createClient(datacenter, `${datacenter}.${index + 1}`, random);
    let connection: Connection | undefined;
    while (!this.isStopping) {
      await new Promise<void>((resolve) => clock.after(random.below(PAUSE_MS_MAX), resolve));
      connection ??= await network.connect(listen!, TIMEOUT_MS).catch(() => undefined);
      if (connection === undefined) continue;
      const send = this.#call.bind(this, connection);
      const client = { datacenter, node: `node${index % nodes.length}`, onlyReads: false, random, send };
      let outcome = random.below(2) === 0 ? await this.histories.run(client) : undefined;
      if (outcome === undefined) {
        const { command, settle } = operations.next();
        const reply = await send(command);
        outcome = outcomeOf(reply);
        settle(outcome, outcome === "acknowledged" ? reply : undefined, clock.now());
      }
      if (outcome === "acknowledged") continue;
      connection.close();
      connection = undefined;
    }
    connection?.close();
  }

  /** Returns undefined after a timeout, or if the connection is lost. */
  async #call(connection: Connection, command: readonly string[]): Promise<Reply | undefined> {
    const cancel = this.cluster.clock.after(TIMEOUT_MS, () => connection.close());
    const input = new Input(connection);
    const parser = memcachedWire.createParser(input);
    const bytes = memcachedWire.encode([command]);
    const write = async () => {
      for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
      return true;
    };
    let reply;
    if (await write().catch(() => false)) {
      while (reply === undefined && await input.fill().catch(() => false)) reply = parser.next();
    }
    cancel();
    return reply === undefined ? undefined : decodeReply(reply);
  }
}

/** Checks each key in the engine of each of its replicas, which must also agree on the expiry time. */
function audit(cluster: SimCluster, { keys }: MemcachedWorkload): string[] {
  const nodes = cluster.nodes.map(({ running }) => running.node);
  return keys.flatMap((written) => {
    const key = encodeLatin1(written.key);
    const copies = nodes.flatMap(({ logs, dataStore }, i): [string, Reply][] => {
      if (!logs.routing.replicaSetOf(key, 0).local.includes(0)) return [];
      const { items } = (dataStore as EmbeddedDataStore).engine;
      const exists = items.load(key) !== 0;
      return [[
        `node${i}`,
        exists ? [[written.key, decodeLatin1(items.value), `${items.flags}`, items.expiresAt]] : [],
      ]];
    });
    return auditKey(written, new Map(copies)).map(({ key, text, nodes }) => `${key} ${text}; on ${nodes.join(", ")}`);
  });
}
