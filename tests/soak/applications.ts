/**
 * The clients of a soak. They keep a fixed pace and a bounded amount of data, but keep using new names for keys,
 * channels and connections, so that anything that a node fails to forget adds up.
 */
import type { Cluster, ClusterNode } from "../../conf/tools/torture/cluster.ts";
import { Unavailable } from "../../core/backup/errors.ts";
import { sleep } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Connection, isTemporary } from "../../protocols/redis/wire/client/connection.ts";
import { type Command, elementsOf, ErrorReply, type Reply, textOf } from "../../protocols/redis/wire/client/resp.ts";

const SILENCE_MS_MAX = 5_000;
const RECONNECT_MS = 200;
/** The intervals of the clients are for this many nodes. With more, they grow, so that the total load is the same. */
const PACED_NODES = 3;
const CACHE_BATCH = 10;
/** Readers ask for this many of the newest entries. */
const CACHE_WINDOW = 5_000;
const VALUE_BYTES_MAX = 2_000;
const SHARED_LENGTH = 100;
const DRAIN_MS_MAX = 120_000;

/** A visitor sends one of these, and leaves without cleaning up. The last reply isn't read. */
const visits: readonly ((name: string) => Command[])[] = [
  (name) => [["HSET", name, "user", name], ["EXPIRE", name, "30"], ["HGETALL", name]],
  (name) => [["SUBSCRIBE", name], ["PSUBSCRIBE", `${name}:*`]],
  (name) => [["WATCH", name], ["MULTI"], ["SET", name, "never"]],
  (name) => [["BLPOP", name, "0"]],
  (name) => [["XREAD", "BLOCK", "0", "STREAMS", name, "$"]],
  () => [["SCAN", "0"], ["INFO"]],
];

export class Applications {
  readonly counts = { jobs: 0, "cache hits": 0, messages: 0, visits: 0, increments: 0 };
  /** Each kind of wrong result, once. */
  readonly problems = new Set<string>();
  readonly #cluster: Cluster;
  readonly #random = new SeededRandom(1);
  /** The times of each node's cache requests since `takeLatencies`. */
  readonly #latencies = new Map<ClusterNode, number[]>();
  readonly #running: Promise<void>[];
  #cached = 0;
  #visitors = 0;
  /** Including those without a reply. */
  #incrementsSent = 0;
  #isOver = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    const clients = [...cluster.members].flatMap((node) => [
      this.#useCache(node),
      this.#publish(node),
      this.#subscribe(node),
      this.#visit(node),
      this.#share(node),
    ]);
    this.#running = [this.#useQueue(), ...clients].map((run) =>
      run.catch((error) => void this.problems.add(`${error}`))
    );
  }

  takeLatencies(node: ClusterNode): number[] {
    return this.#latencies.get(node)!.splice(0);
  }
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  /** After `stop`: describes a node whose counter has lost or repeated an increment. */
  async findWrongCount(): Promise<string | undefined> {
    const [least, most] = [this.counts.increments, this.#incrementsSent];
    const values = new Set<number>();
    for (const node of this.#cluster.members) {
      using connection = await this.#connect(node);
      const value = Number(textOf((await call(connection, [["GET", "shared:counter"]]))[0]));
      if (!(value >= least && value <= most)) return `${node.name} has ${value}, expected ${least} to ${most}`;
      values.add(value);
    }
    return values.size === 1 ? undefined : `the nodes have ${[...values].join(" and ")}`;
  }

  #connect({ ports }: ClusterNode): Promise<Connection> {
    const endpoint = { host: "127.0.0.1", port: ports.clients, usesTls: true, ...this.#cluster.login };
    return Connection.open(endpoint, SILENCE_MS_MAX);
  }
  /** Repeats `step` every `intervalMs`, or as fast as it can if it takes longer. */
  async #every(intervalMs: number, step: () => Promise<unknown>): Promise<void> {
    const ms = intervalMs * this.#cluster.members.size / PACED_NODES;
    while (!this.#isOver) await Promise.all([step(), sleep(ms)]);
  }
  /** Gives `use` a new connection whenever it returns, or the node was unavailable. */
  #keepConnecting(node: ClusterNode, use: (connection: Connection) => Promise<void>): Promise<void> {
    return this.#every(RECONNECT_MS, async () => {
      try {
        using connection = await this.#connect(node);
        await use(connection);
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
      }
    });
  }

  #useCache(node: ClusterNode): Promise<void> {
    const random = this.#random;
    const latencies: number[] = [];
    this.#latencies.set(node, latencies);
    const valueOf = (entry: number) => `${entry}`.padEnd(entry % VALUE_BYTES_MAX, ".");
    const batch = (next: () => number) => Array.from({ length: CACHE_BATCH }, next);
    return this.#keepConnecting(node, (connection) =>
      this.#every(100, async () => {
        const [read, written] = [batch(() => this.#cached - random.below(CACHE_WINDOW)), batch(() => this.#cached++)];
        const startedAt = performance.now();
        const replies = await call(connection, [
          ...read.map((entry) => ["GET", `cache:${entry}`]),
          // Half of the entries expire, and the others have to be evicted.
          ...written.map((entry) => ["SET", `cache:${entry}`, valueOf(entry), "EX", entry % 2 ? "20" : "86400"]),
        ]);
        latencies.push(performance.now() - startedAt);
        for (const [i, entry] of read.entries()) {
          if (textOf(replies[i]) === valueOf(entry)) this.counts["cache hits"]++;
          else if (replies[i] !== null) this.problems.add(`${node.name} returned a wrong value from the cache`);
        }
      }));
  }

  #publish(node: ClusterNode): Promise<void> {
    return this.#keepConnecting(node, (connection) => {
      const channel = `news:${crypto.randomUUID()}`;
      let number = 0;
      return this.#every(100, () => call(connection, [["PUBLISH", channel, `${number++}`]]));
    });
  }
  #subscribe(node: ClusterNode): Promise<void> {
    return this.#keepConnecting(node, async (connection) => {
      const expected = new Map<string, number>();
      await call(connection, [["PSUBSCRIBE", "news:*"]]);
      while (!this.#isOver) {
        const [, , channel, text] = elementsOf((await connection.receive(1))[0]).map(textOf);
        const number = Number(text);
        if (number !== (expected.get(channel!) ?? number)) {
          this.problems.add(`a subscriber of ${node.name} got message ${number} instead of ${expected.get(channel!)}`);
        }
        expected.set(channel!, number + 1);
        this.counts.messages++;
      }
    });
  }

  #visit(node: ClusterNode): Promise<void> {
    return this.#keepConnecting(node, async (connection) => {
      const name = `visitor:${this.#visitors++}`;
      const commands = [["CLIENT", "SETNAME", name], ...visits[this.#random.below(visits.length)]!(name)];
      connection.send(commands);
      check(await connection.receive(commands.length - 1));
      this.counts.visits++;
    });
  }

  /** All nodes change the same keys, so datacenters must merge them: a counter, a set, and a list whose order differs. */
  #share(node: ClusterNode): Promise<void> {
    return this.#keepConnecting(node, (connection) =>
      this.#every(200, async () => {
        const member = ++this.#incrementsSent;
        await call(connection, [
          ["INCR", "shared:counter"],
          ["ZADD", "shared:set", `${member}`, `${member}`],
          ["ZREMRANGEBYSCORE", "shared:set", "0", `${member - SHARED_LENGTH}`],
          ["LPUSH", "shared:list", `${member}`],
          ["LTRIM", "shared:list", "0", `${SHARED_LENGTH}`],
        ]);
        this.counts.increments++;
      }));
  }

  /** BullMQ, with the producer at one node and a worker at each. Every acknowledged job has to run. */
  async #useQueue(): Promise<void> {
    const { Queue, Worker } = await import("bullmq");
    const { ca, user: username, password } = this.#cluster.login!;
    const sites = [...this.#cluster.members].map(({ ports }) => ({
      connection: { host: "127.0.0.1", port: ports.clients, username, password, tls: { ca } },
    }));
    const unfinished = new Set<number>();
    const run = ({ data }: { data: number }) => Promise.resolve(unfinished.delete(data) && this.counts.jobs++);
    // BullMQ reports the errors of an unhealthy node, and then retries.
    const queue = new Queue("mail", sites[0]!).on("error", () => {});
    const workers = sites.map((site) =>
      new Worker("mail", run, { ...site, removeOnComplete: { count: 1000 } }).on("error", () => {})
    );
    let added = 0;
    await this.#every(100, () => {
      const job = ++added;
      unfinished.add(job);
      return queue.add("job", job, { delay: job % 10 === 0 ? 500 : 0 }).catch(() => unfinished.delete(job));
    });
    for (const end = performance.now() + DRAIN_MS_MAX; unfinished.size > 0 && performance.now() < end;) {
      await sleep(100);
    }
    if (unfinished.size > 0) this.problems.add(`${unfinished.size} acknowledged jobs never ran`);
    await Promise.all([queue.close(), ...workers.map((worker) => worker.close(true))]);
  }
}

async function call(connection: Connection, commands: readonly Command[]): Promise<Reply[]> {
  return check(await connection.call(commands));
}

/** Throws `Unavailable` for the errors that an unhealthy node may return. */
function check(replies: Reply[]): Reply[] {
  const error = replies.find((reply) => reply instanceof ErrorReply);
  if (error !== undefined) throw new (isTemporary(error) ? Unavailable : Error)(error.text);
  return replies;
}
