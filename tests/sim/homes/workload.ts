/** The clients of all regions, which share a few groups of keys, and the checks of what they were told. */
import type { Reply } from "../../../conf/tools/torture/client.ts";
import { Histories } from "../../../conf/tools/torture/histories.ts";
import { type HistoryKind, redisKinds } from "../../../conf/tools/torture/history_requests.ts";
import { type Outcome, outcomeOf } from "../../../conf/tools/torture/ledger.ts";
import { itemOf, memcachedKinds } from "../../../conf/tools/torture/memcached/history_requests.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import { type Client, type Command, describeReply } from "../../support/concurrent_client.ts";
import type { Machine } from "../operator/machine.ts";
import { checkCounter, checkList, checkQueue, type Finding, type Sent } from "./ledgers.ts";
import { isCalm } from "./plan.ts";
import type { HomesWorld } from "./world.ts";

const PAUSE_MS_MAX = 100;
/** Longer than a failover, because a cut can make a datacenter choose a primary that reaches the others. */
const BYSTANDER_MS = 1_000;
const CALM_BYSTANDER_MS = 20;
/** Enough to read each history. */
const LAST_READS = 16;

/** With these, most transactions have keys of several shards. */
const SIDE_KEYS = ["side1", "side2", "side3"];

export const NOT_EXECUTED = /not executed|not done|Transaction discarded/;

/** Keys that have the same home at all times. */
class Group {
  readonly histories: Histories;
  readonly registers: string[] = [];
  readonly sent = { list: [] as Sent[], counter: [] as Sent[], pushes: [] as Sent[], pops: [] as Sent[] };

  constructor(readonly prefix: string, readonly database: number, world: HomesWorld) {
    const keysOf = (kind: HistoryKind, name: string) => {
      const keys = kind.keysOf(name).map((key) => prefix + key);
      this.registers.push(...keys);
      return keys;
    };
    const kinds = kindsOf(world.plan.store).map((kind) => ({ ...kind, keysOf: (name: string) => keysOf(kind, name) }));
    this.histories = new Histories(() => world.clock.now(), kinds);
  }
}

/** The simulated Redis server runs no scripts. */
function kindsOf(store: string): readonly HistoryKind[] {
  if (store !== "redis") return store === "memcached" ? memcachedKinds(true) : redisKinds;
  const skipsScripts = (write: HistoryKind["read"]): HistoryKind["read"] => async (exchange, context) => {
    const script = () => Promise.reject(NO_SCRIPTS);
    return await write(Object.assign(exchange, { script }), context).catch((error) =>
      error === NO_SCRIPTS ? redisKinds[0]!.read(exchange, context) : Promise.reject(error)
    );
  };
  return redisKinds.map((kind) => ({ ...kind, writes: kind.writes.map(skipsScripts) }));
}
const NO_SCRIPTS = new Error("no scripts");

/** Gives each error that says that its request wasn't executed the code that `outcomeOf` knows. */
function markRefusal(reply: Reply): Reply {
  return reply instanceof ErrorReply && NOT_EXECUTED.test(reply.text) ? new ErrorReply(`LOADING ${reply.text}`) : reply;
}

/** A connection that is opened again after a failure. */
class Session {
  #client: Client | undefined;

  constructor(readonly world: HomesWorld, readonly machine: Machine, readonly database = 0) {}

  async connect(): Promise<boolean> {
    if (this.#client !== undefined) return true;
    this.#client = await this.world.open(this.machine);
    if (this.database > 0 && await this.#client?.call("SELECT", `${this.database}`) !== "OK") this.close();
    return this.#client !== undefined;
  }
  async pipeline(commands: readonly Command[]): Promise<(Reply | undefined)[]> {
    const { world, machine } = this;
    const startMs = world.clock.now();
    world.waiting.set(this, machine);
    const replies = (await this.#client!.pipeline(commands)).map(markRefusal);
    world.waiting.delete(this);
    for (const [i, command] of commands.entries()) {
      const outcome = outcomeOf(replies[i]);
      const text = () =>
        `${world.regionOf(machine)} ${machine}> ${command.join(" ").slice(0, 100)} -> ${describeReply(replies[i])}`;
      world.count(outcome);
      if (world.isTraced) world.trace(`${text()} (${(world.clock.now() - startMs).toFixed(0)} ms)`);
      if (outcome !== "acknowledged" && isCalm(world.plan)) world.report("needless-failure", text());
    }
    return commands.map((_, i) => replies[i]);
  }
  readonly send = async (command: Command) => (await this.pipeline([command]))[0];
  close(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}

export class Workload {
  readonly #world: HomesWorld;
  readonly #groups: readonly Group[];
  readonly #isMemcached: boolean;
  #lastId = 0;
  #isStopped = false;

  constructor(world: HomesWorld) {
    this.#world = world;
    this.#isMemcached = world.plan.store === "memcached";
    const groups: [string, number][] = [["h:a:", 0], ["h:a:x:", 0], this.#isMemcached ? ["h:b:", 0] : ["d:", 1]];
    this.#groups = groups.slice(0, world.plan.isContended ? 1 : undefined).map(([prefix, database]) =>
      new Group(prefix, database, world)
    );
  }

  /** Returns a function that stops the clients. */
  async start(): Promise<() => Promise<void>> {
    const world = this.#world;
    for (const { prefix } of this.#isMemcached ? this.#groups : []) {
      await this.#read(world.members[0]!, 0, [["set", `${prefix}list`, "0", "0", ""]]);
    }
    const hasBystanders = !world.plan.hasDefault && ["planned", "failover"].includes(world.plan.mode);
    const loops = world.regions.flatMap((region) => [
      ...this.#groups.map((group) => this.#runClient(region, group)),
      ...world.plan.isContended ? [this.#runClient(region, this.#groups[0]!)] : [],
      ...hasBystanders ? [this.#runBystander(region)] : [],
      ...hasBystanders && !this.#isMemcached ? [this.#runMixed(region)] : [],
    ]);
    for (const loop of loops) world.spawn(loop);
    return async () => {
      this.#isStopped = true;
      await Promise.all(loops);
    };
  }
  async #runClient(region: string, group: Group): Promise<void> {
    const world = this.#world;
    while (!this.#isStopped) {
      const session = new Session(world, world.pick(world.in(region)), group.database);
      do await world.sleep(world.random.below(PAUSE_MS_MAX)); while (
        !this.#isStopped && await session.connect() && await this.#step(session, group) && world.chance(0.95)
      );
      session.close();
    }
  }
  /** Returns false after a failure. */
  async #step(session: Session, group: Group): Promise<boolean> {
    const { prefix, sent } = group;
    const { random, plan } = this.#world;
    const choice = plan.isContended
      ? 5 + random.below(this.#isMemcached ? 1 : 3)
      : random.below(this.#isMemcached ? 6 : 11);
    const newId = () => `e${++this.#lastId}`;
    const ids = Array.from({ length: 1 + this.#world.random.below(4) }, newId);
    if (choice < 5) return (await this.#runHistory(session, group, false) ?? "acknowledged") === "acknowledged";
    if (choice === 5) {
      const push = (id: string) =>
        this.#isMemcached ? ["append", `${prefix}list`, "0", "0", `${id},`] : ["RPUSH", `${prefix}list`, id];
      return await this.#record(session, sent.list, ids, push);
    }
    if (choice < 8) {
      const others = SIDE_KEYS.map((name) => ["SET", prefix + name, ids[0]!]);
      return await this.#recordTransaction(session, sent.list, ids[0]!, [
        ["RPUSH", `${prefix}list`, ids[0]!],
        ...others,
      ]);
    }
    if (choice === 8) return await this.#record(session, sent.counter, ids, () => ["INCR", `${prefix}counter`]);
    if (choice === 9) {
      return await this.#record(session, sent.pushes, [ids[0]!], (id) => ["RPUSH", `${prefix}queue`, id]);
    }
    const keys = this.#world.chance(0.5) ? [`${prefix}queue`] : [`${prefix}empty`, `${prefix}queue`];
    return await this.#record(session, sent.pops, [""], () => ["BLPOP", ...keys, "0.4"]);
  }
  #runHistory({ machine, send }: Session, group: Group, onlyReads: boolean): Promise<Outcome | undefined> {
    return group.histories.run({ datacenter: "k", node: `${machine}`, onlyReads, random: this.#world.random, send });
  }
  /** Sends a pipeline. Returns false if a request fails. */
  async #record(session: Session, sent: Sent[], ids: readonly string[], commandOf: (id: string) => Command) {
    const { clock } = this.#world;
    const startMs = clock.now();
    const replies = await session.pipeline(ids.map(commandOf));
    sent.push(...replies.map((reply, i) => ({
      id: Array.isArray(reply) ? String(reply[1]) : ids[i]!,
      startMs,
      endMs: clock.now(),
      outcome: outcomeOf(reply),
      position: typeof reply === "number" ? reply : undefined,
      pipeline: ids,
    })));
    return replies.every((reply) => outcomeOf(reply) === "acknowledged");
  }
  /** Records the first command of a transaction. */
  async #recordTransaction(session: Session, sent: Sent[], id: string, commands: readonly Command[]) {
    const { clock } = this.#world;
    const startMs = clock.now();
    if (await session.send(["MULTI"]) !== "OK") return false;
    const reply = (await session.pipeline([...commands, ["EXEC"]])).at(-1);
    const position = Array.isArray(reply) ? Number(reply[0]) : undefined;
    sent.push({
      id,
      startMs,
      endMs: clock.now(),
      outcome: outcomeOf(reply),
      position,
      pipeline: commands,
      isTransaction: true,
    });
    return position !== undefined;
  }
  /** Extends a merged list that no other client uses, with and without a key that has a home, from any of its nodes. */
  async #runMixed(region: string): Promise<void> {
    const world = this.#world;
    const homed = "h:a:mixed";
    const script = "redis.call('INCR', ARGV[1]); return redis.call('RPUSH', ARGV[2], 'x')";
    for (let [list, length] = ["", 0]; !this.#isStopped; await world.sleep(world.random.below(PAUSE_MS_MAX))) {
      if (length === 0) list = `mixed:${++this.#lastId}`;
      const ways = [
        [["RPUSH", list, "x"]],
        [["MULTI"], ["INCR", homed], ["RPUSH", list, "x"], ["EXEC"]],
        ...(world.plan.store === "redis" ? [] : [[], [list], [homed], [homed, list]])
          .map((keys) => [["EVAL", script, `${keys.length}`, ...keys, homed, list]]),
      ];
      const pushes = Array.from({ length: 1 + world.random.below(3) }, () => world.pick(ways));
      const session = new Session(world, world.pick(world.in(region)));
      const replies = await session.connect() ? await session.pipeline(pushes.flat()) : [];
      session.close();
      for (const push of pushes) {
        const reply = [replies.splice(0, push.length).at(-1)].flat().at(-1);
        // A request that has failed may still arrive, so the next one gets another list.
        if (typeof reply !== "number") {
          length = 0;
          break;
        }
        if (reply !== ++length) world.report("stale-copy", `${push.join(" ")} in ${region}: ${reply}, not ${length}`);
      }
    }
  }
  async #runBystander(region: string): Promise<void> {
    const world = this.#world;
    const limitMs = isCalm(world.plan) ? CALM_BYSTANDER_MS : BYSTANDER_MS;
    const command = this.#isMemcached ? ["set", `free:${region}`, "0", "0", "1"] : ["INCR", `free:${region}`];
    for (; !this.#isStopped; await world.sleep(2 * PAUSE_MS_MAX)) {
      const [session, since] = [new Session(world, world.pick(world.in(region))), world.clock.now()];
      // An automatic group changes the ring, which pauses all keys until every datacenter has answered.
      let wasPaused = false;
      const cancel = world.clock.every(
        5,
        () => wasPaused ||= session.machine.node?.logs.router.hasPausedClients === true,
      );
      const reply = await session.connect() ? await session.send(command) : undefined;
      cancel();
      const ms = world.clock.now() - since;
      session.close();
      if (world.isHealthy(region, since) && (outcomeOf(reply) !== "acknowledged" || (ms > limitMs && !wasPaused))) {
        world.report("bystander", `${session.machine} in ${region} answered after ${ms} ms: ${describeReply(reply)}`);
      }
    }
  }

  /** To be called when the clients have stopped, and no key has a home, so that each region reads its own copy. */
  async check(): Promise<void> {
    const world = this.#world;
    for (const group of this.#groups) {
      const { prefix, database, sent } = group;
      const session = new Session(world, world.pick(world.members), database);
      await session.connect();
      for (let i = 0; i < LAST_READS; i++) await this.#runHistory(session, group, true);
      session.close();
      for (const { operations } of group.histories.finish().examples) {
        const lines = operations.map(({ node, startMs, endMs, text }) =>
          `\n      ${startMs}-${endMs} ${node}: ${text}`
        );
        world.report("not-linearizable", lines.join(""));
      }
      const [list, queue, counter] = ["list", "queue", "counter"].map((name) => prefix + name) as [
        string,
        string,
        string,
      ];
      const reads = this.#isMemcached ? [list, ...group.registers].map((key) => ["get", key]) : [
        ...[list, queue].map((key) => ["LRANGE", key, "0", "-1"]),
        ...[counter, ...SIDE_KEYS.map((name) => prefix + name), ...group.registers].map((key) => ["GET", key]),
      ];
      const copies = await Promise.all(world.regions.map((name) => this.#read(world.in(name)[0]!, database, reads)));
      for (const [i, [, key]] of reads.entries()) {
        const values = copies.map((copy) => JSON.stringify(copy[i]));
        if (new Set(values).size > 1) {
          world.report(
            "differ",
            `${key} is ${values.map((v) => v.slice(-80)).join(" and ")}`,
          );
        }
      }
      const report = (key: string, finding: Finding | undefined) =>
        finding && world.report(finding[0], `${key} ${finding[1]}`);
      const [first, jobs, count, ...sides] = copies[0]!;
      if (this.#isMemcached) report(list, checkList(sent.list, itemOf(first!).value?.split(",").slice(0, -1) ?? []));
      else {
        report(list, checkList(sent.list, first as string[]));
        report(queue, checkQueue(sent.pushes, sent.pops, jobs as string[]));
        const ids = new Set(sent.list.filter(({ isTransaction }) => isTransaction).map(({ id }) => id));
        const last = (first as string[]).findLast((id) => ids.has(id)) ?? null;
        const found = sides.slice(0, SIDE_KEYS.length);
        if (found.some((id) => id !== last)) {
          world.report("half-done", `${list} ends with ${last}, but its other keys are ${found.join(", ")}`);
        }
        report(counter, checkCounter(sent.counter, Number(count)));
      }
    }
  }
  async #read(machine: Machine, database: number, commands: readonly Command[]): Promise<Reply[]> {
    const session = new Session(this.#world, machine, database);
    const replies = await session.connect() ? await session.pipeline(commands) : [undefined];
    session.close();
    const failed = replies.findIndex((reply) => outcomeOf(reply) !== "acknowledged");
    if (failed >= 0) {
      throw new Error(`${machine} answers ${commands[failed]!.join(" ")} with ${describeReply(replies[failed])}`);
    }
    return replies as Reply[];
  }
}
