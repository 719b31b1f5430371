/**
 * A random history of transactions over several key ranges, on whole nodes at `dc_quorum`. Nodes crash, freeze and are cut
 * off between the steps of transactions, all of them restart, and the ring changes. In the end:
 *
 * - the transactions on lists are strictly serializable, and none is half done (append_history.ts);
 * - the coins that clients have moved between lists all exist once;
 * - no client waits, no key is locked, no record is left, and all racks have the same data.
 */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { type AppendOperation, findAnomaly } from "./append_history.ts";
import type { Faults } from "./cluster_faults.ts";
import { runWithFaults, type Workload } from "./faulty_run.ts";
import type { Args } from "./resp_client.ts";
import type { RespValue } from "./resp_value.ts";
import { type NodeLocation, racks, type SimClient, SimCluster } from "./sim_cluster.ts";
import { countGroups } from "./spanning_keys.ts";
import { ownsKey } from "../../core/coordinator/key_plan.ts";
import { encodeLatin1 } from "../../core/lib/bytes.ts";

const LISTS = Array.from({ length: 7 }, (_, i) => `${i * 7919}:list`);
const PURSES = Array.from({ length: 5 }, (_, i) => `${i * 104729}:purse`);
/** Prefixes of some of these keys, of which one includes another, and their database. */
const GROUPS = ["1", "2", "3", "31", "4", 0];
const COINS = ["c1", "c2", "c3", "c4"];
const CLIENTS = 6;
/** Appends to the first ARGV[2] keys, and reads the others. */
const SCRIPT = `local lengths = {}
  for i, key in ipairs(KEYS) do
    lengths[i] = i <= tonumber(ARGV[2]) and redis.call('RPUSH', key, ARGV[1]) or redis.call('LLEN', key)
  end
  return lengths`;
/** The same for the keys behind ARGV[2]. A few calls also lock all keys. */
const WITH_DYNAMIC_KEYS = `local KEYS = {unpack(ARGV, 3)} if #KEYS == 4 then redis.call('DBSIZE') end ${SCRIPT}`;

interface Client {
  readonly connection: SimClient;
  /** The number of replies that it waits for, of which the last one is that of the operation. */
  replies: number;
  operation: AppendOperation | undefined;
}

/**
 * Returns the number of acknowledged transactions on lists. A single rack keeps its keys in files or servers.
 * `regroups`: operators keep keys together and undo that, all the time. In each step, all idle clients send a request.
 */
export async function runSpanningHistory(
  seed: number,
  rackCount: 1 | 3,
  regroups = false,
  steps = 40,
) {
  const random = new SeededRandom(seed * 31 + 7);
  const datastore = (["memory", "file", "server"] as const)[rackCount === 1 ? 1 + seed % 2 : seed % 3]!;
  const perRack = random.below(5) === 0 ? 3 : 2;
  const changesRing = random.below(4) === 0;
  const remote = random.below(6) === 0 && rackCount > 1 ? racks(1, 1, "dc2") : [];
  const shift = regroups ? random.below(2) * 2 ** 29 : 0;
  const shifted = (node: NodeLocation) =>
    node.rack === "rack3" ? { ...node, tokens: node.tokens.map((token) => (token + shift) % 2 ** 32) } : node;
  const locations = [...racks(rackCount, perRack).map(shifted), ...remote];
  // Servers keep no entries, so a restart of all nodes can leave a deleted key in the other datacenter.
  const restartsAll = datastore === "file" || (datastore === "server" && remote.length === 0);
  await using cluster = await SimCluster.start(locations, {
    seed,
    hasDisks: datastore === "file",
    hasRedis: datastore === "server",
    delayMs: 1,
    splitsOnceIn: 8,
    jitterMs: random.below(4),
    conf: {
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      autoKeepTogether: regroups,
      ...changesRing && { enableGossip: true, gossipIntervalMs: 500 },
    },
  });
  await cluster.ready();
  const history = new History(cluster, random, rackCount * perRack, regroups);
  assertEquals(await cluster.call(0, "RPUSH", PURSES[0]!, ...COINS), String(COINS.length));
  const groups = regroups ? GROUPS : [];
  await runWithFaults(cluster, history, random, { rackCount, perRack, steps, changesRing, restartsAll, groups });
  return { acknowledged: await history.check(), ...countGroups(cluster) };
}

class History implements Workload {
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  readonly #nodeCount: number;
  readonly #operations: AppendOperation[] = [];
  #clients: Client[] = [];

  /** Clients use the first `nodeCount` nodes. */
  constructor(cluster: SimCluster, random: SeededRandom, nodeCount: number, readonly regroups: boolean) {
    this.#cluster = cluster;
    this.#random = random;
    this.#nodeCount = nodeCount;
  }

  get isAnswered(): boolean {
    return this.#clients.every(({ connection, replies }) => connection.ended || connection.arrived.length >= replies);
  }
  /** Each client that has its reply sends its next request. */
  async send(faults: Faults): Promise<void> {
    this.#collect();
    this.#clients = this.#clients.filter(({ connection }) => !connection.ended);
    const idle = this.#clients.filter(({ replies }) => replies === 0);
    for (let tries = 0; idle.length < CLIENTS && this.#clients.length < 3 * CLIENTS && tries < CLIENTS; tries++) {
      const node = this.#random.below(this.#nodeCount);
      if (faults.state.has(node)) continue;
      const client = { connection: await this.#cluster.connect(node), replies: 0, operation: undefined };
      this.#clients.push(client);
      idle.push(client);
    }
    for (const client of idle.slice(0, CLIENTS)) {
      const [commands, operation] = this.#random.below(4) === 0 ? [this.#moveCoin()] : this.#appendAndRead();
      Object.assign(client, { replies: commands.length, operation });
      client.connection.send(commands);
    }
  }
  #collect(): void {
    for (const client of this.#clients) {
      const { connection: { arrived, arrivedAt }, replies, operation } = client;
      if (replies === 0 || arrived.length < replies) continue;
      const outcome = outcomeOf(arrived.splice(0).at(-1)!, arrivedAt.splice(0).at(-1)!);
      if (operation !== undefined && outcome !== undefined) operation.outcome = outcome;
      client.replies = 0;
    }
  }

  #some(keys: readonly string[], count: number): string[] {
    const left = [...keys];
    return Array.from({ length: count }, () => left.splice(this.#random.below(left.length), 1)[0]!);
  }
  #moveCoin(): Args[] {
    const [from, to, third] = this.#some(PURSES, 3) as [string, string, string];
    const forms: Args[][] = [
      [["LMOVE", from, to, "LEFT", "RIGHT"]],
      [["BRPOPLPUSH", from, to, "0.5"]],
      [["RENAMENX", from, to]],
      [["MULTI"], ["RPOPLPUSH", from, to], ["RPOPLPUSH", to, third], ["EXEC"]],
    ];
    return forms[this.#random.below(forms.length)]!;
  }
  #appendAndRead(): [Args[], AppendOperation] {
    const random = this.#random;
    const keys = this.#some(LISTS, 1 + random.below(4));
    const count = random.below(4) === 0 ? 0 : 1 + random.below(keys.length);
    const name = `t${this.#operations.length}`;
    const operation = {
      name,
      appended: keys.slice(0, count),
      read: keys.slice(count),
      sentAt: this.#cluster.clock.now(),
    };
    this.#operations.push(operation);
    const commands = keys.map((key, i): Args => i < count ? ["RPUSH", key, name] : ["LLEN", key]);
    const form = random.below(5);
    if (keys.length === 1 && form > 0 && form !== 3) return [commands, operation];
    if (form === 1) {
      return [[["EVAL", SCRIPT, keys.length, ...keys, name, count]], operation];
    }
    if (form === 3) {
      const declared = keys.slice(0, random.below(2));
      return [[["EVAL", WITH_DYNAMIC_KEYS, declared.length, ...declared, name, count, ...keys]], operation];
    }
    const watch: Args[] = form === 2 ? [["WATCH", ...this.#some(LISTS, 1 + random.below(2))]] : [];
    return [[...watch, ["MULTI"], ...commands, ["EXEC"]], operation];
  }

  async check(): Promise<number> {
    const cluster = this.#cluster;
    this.#collect();
    for (const { connection } of this.#clients) connection.close();
    const elementsOf = async (key: string) => {
      const text = await cluster.call(0, "LRANGE", key, 0, -1);
      assert(text.startsWith("["), `LRANGE ${key}: ${text}`);
      const owns = (node: number) => ownsKey(encodeLatin1(key), cluster.nodes[node]!.running.node);
      const copies = await cluster.engines("LRANGE", key, "0", "-1");
      assertEquals(copies, copies.map((_, node) => owns(node) ? text : "[]"), `the copies of ${key}`);
      return text.slice(1, -1).split(" ").filter(Boolean);
    };
    const lists = new Map<string, string[]>();
    for (const key of LISTS) lists.set(key, await elementsOf(key));
    assertEquals(findAnomaly(this.#operations, lists), undefined);
    const coins: string[] = [];
    for (const key of PURSES) coins.push(...await elementsOf(key));
    assertEquals(coins.sort(), COINS);
    return this.#operations.filter(({ outcome }) => typeof outcome === "object").length;
  }
}

function outcomeOf(reply: RespValue, at: number): AppendOperation["outcome"] {
  if (reply.type === "-") return /^(LOADING|CROSSSLOT) /.test(reply.text) ? "not done" : undefined;
  if (reply.type === "*-1") return "not done";
  return { at, lengths: (reply.items ?? [reply]).map(({ text }) => Number(text)) };
}
