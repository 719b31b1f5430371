/**
 * One run:
 *
 *     start the cluster -> clients write while nodes and links fail -> everything works again -> audit
 */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import type { VerifyBody } from "../../../core/reports/admin_bodies.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import type { Connection } from "../../../protocols/redis/wire/client/connection.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import { canFreeze } from "../../cli/process/node_process.ts";
import { AdminError } from "../../cli/shared/admin_client.ts";
import { amount, count } from "../../cli/shared/format.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { auditKey, type CopyFinding } from "./audit.ts";
import { type BackupResults, Backups } from "./backups.ts";
import { caFileIn } from "./checklist.ts";
import { call } from "./client.ts";
import type { Reply } from "./client.ts";
import { Cluster, type ClusterNode } from "./cluster.ts";
import { describeFault, labelFault } from "./describe_fault.ts";
import { type Dialect, dialectOf, type Keys } from "./dialect.ts";
import { changesRing, destroysData, type Fault, type HomeMove, isExclusive, keepingData, victimsOf } from "./fault.ts";
import { formatTime } from "./format_time.ts";
import { Histories } from "./histories.ts";
import { injectFault } from "./inject_fault.ts";
import type { Layout } from "./layout.ts";
import { type Outcome, outcomeOf } from "./ledger.ts";
import { moveHome, setHomes } from "./move_home.ts";
import { findPrimary, Observer } from "./observer.ts";
import { Pipelines } from "./pipelines.ts";
import type { ObservedFault, Results } from "./report.ts";
import type { Schedule, ScheduledFault } from "./schedule.ts";
import { REQUEST_MS_MAX, Waits } from "./waits.ts";
import type { Operations } from "./workload.ts";

export interface TortureOptions {
  readonly durationMs: number;
  readonly seed: number;
  /** The number of clients in all datacenters together. */
  readonly clients: number;
  readonly level: Consistency;
  readonly layout: Layout;
  /** The folder for the configuration, data and log files of the nodes. */
  readonly folder: string;
  /** An explicit schedule, which runs to its end however long it takes. By default it is derived from the seed. */
  readonly faults?: Schedule;
  /** The derived schedule has no other faults than unhealthy nodes. */
  readonly onlySick?: boolean | undefined;
  /** If set, a continuous backup runs, and is restored to this many random moments. */
  readonly restores?: number | undefined;
}

/** The pause between two requests of a client. It bounds the size of the data and of the ledgers. */
const PAUSE_MS = 10;
const RETRY_MS = 50;
/** The share of the clients' requests that belong to histories. */
const HISTORY_SHARE = 1 / 3;
/** A node's reader waits this long for a reply: less than `primary_timeout`, so it asks again during a failover. */
const READER_MS_MAX = 300;
/** One pipeline client is added for every this many clients. It pauses after each session. */
const CLIENTS_PER_SESSION = 4;
const SESSION_PAUSE_MS = 100;
const PROGRESS_MS = 10_000;
/** How long the cluster may make no progress after the last fault. */
const RECOVERY_MS_MAX = 60_000;
/** Maximum time for the recovery, however much progress the cluster makes. */
const PROGRESS_MS_MAX = 600_000;
const VERIFY_PAUSE_MS = 250;
/** How long a destructive fault waits for all racks to catch up. After that, it runs without destroying data. */
const COPIES_MS_MAX = 10_000;
/** Nodes that recover slowly delay the next faults. None begins later than this after the planned end. */
const OVERTIME_MS_MAX = 60_000;
/** The minimum pause between two faults of a sequence, so that each fault hits new writes. */
const RESPITE_MS = 500;
/** The backup agent is killed after one to three times this. */
const AGENT_MS = 6_000;
/** With a backup, the share of the first datacenter's requests that are transfers. */
const TRANSFER_SHARE = 1 / 5;

/** After a fault between datacenters, their nodes may take this long to reconnect. */
const RECONNECT_MS = 10_000;

/** What users type to run a command of this program. */
export const startCommand = Deno.build.standalone ? "dynomite" : "npx -y deno task start";

export class Torture {
  readonly #options: TortureOptions;
  readonly #print: (line: string) => void;
  readonly #dialect: Dialect;
  readonly #workload: Keys;
  readonly #histories: Histories;
  readonly #waits = new Waits();
  readonly #observer = new Observer();
  readonly #observed: Promise<ObservedFault>[] = [];
  readonly #counts: Record<Outcome | "reads", number> = { acknowledged: 0, unknown: 0, refused: 0, reads: 0 };
  /** The faults that have begun. */
  readonly #faults: Fault[] = [];
  /** The faults that are running or waiting for their turn, each with a promise for its end. */
  readonly #active = new Map<Fault, Promise<void>>();
  readonly #failures: string[] = [];
  /** Aborted by `stop`: ends every pause. */
  readonly #stopped = new AbortController();
  #cluster: Cluster | undefined;
  #backups: Backups | undefined;
  #startedAt = performance.now();
  /** When the last fault ended. */
  #lastFaultMs = -Infinity;
  #isWriting = true;

  constructor(options: TortureOptions, print: (line: string) => void) {
    this.#options = options;
    this.#print = print;
    const dialect = this.#dialect = dialectOf(options.layout);
    // After a split brain at dc_one, the parts of a value aren't merged by their timestamps.
    this.#workload = dialect.createKeys(options.layout.distances !== undefined && options.level !== Consistency.One);
    this.#histories = new Histories(() => this.#now(), dialect.historyKinds);
  }

  /**
   * Returns undefined after `stop`. No process is left in any case.
   *
   * @throws {ClusterError} if the cluster fails to start.
   */
  async run(): Promise<Results | undefined> {
    const { seed, durationMs, clients, level, layout, folder, onlySick } = this.#options;
    const cluster = this.#cluster = new Cluster(layout, folder, (node, reason) => this.#onEnd(node, reason));
    try {
      if (this.#isStopped) return undefined;
      await cluster.form();
      await setHomes(cluster, layout);
      if (this.#options.restores !== undefined) {
        this.#backups = new Backups(cluster, folder, layout.checklist, (text) => this.#fail(text));
        await this.#backups.start();
      }
      // dc_one doesn't promise the replies of one server.
      const hasPipelines = level !== Consistency.One && layout.memcached === undefined;
      using pipelines = hasPipelines ? await Pipelines.start(cluster, new SeededRandom(seed)) : undefined;
      const { ports, files } = cluster.nodes[0]!;
      const target = cluster.login
        ? `--data ${files.data} --ca-file ${caFileIn(files.disk)}`
        : `127.0.0.1:${ports.stats}`;
      this.#print(`the cluster is ready; to watch it: ${startCommand} top ${target}`);
      this.#startedAt = performance.now();
      const random = new SeededRandom(seed);
      const faults = this.#options.faults ??
        layout.planFaults({ random, durationMs, onlySick, canFreeze: await canFreeze() });
      const writers = Array.from(
        { length: clients },
        (_, i) => this.#runClient(i, new SeededRandom(random.below(2 ** 32))),
      );
      const readers = cluster.nodes.map((node) => this.#runReader(node, new SeededRandom(random.below(2 ** 32))));
      const kills = this.#backups && this.#killAgent(this.#backups, new SeededRandom(seed));
      const progress = setInterval(() => this.#printProgress(), PROGRESS_MS);
      const inFlight = Promise.all([...writers, ...readers, kills, pipelines && this.#runPipelines(pipelines)]);
      try {
        await Promise.race([
          Promise.all([...faults.map((sequence) => this.#runFaults(sequence)), this.#sleepUntil(durationMs)]),
          // Rejects at once if a client has an unexpected error.
          inFlight,
        ]);
      } finally {
        clearInterval(progress);
        this.#isWriting = false;
      }
      await inFlight;
      return this.#isStopped ? undefined : await this.#audit(cluster, pipelines);
    } catch (error) {
      // Connections to the nodes and servers break when they are stopped.
      if (this.#isStopped) return undefined;
      throw error;
    } finally {
      await this.stop();
    }
  }

  /** Ends all nodes. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#isWriting = false;
    await Promise.all([this.#backups?.stop(), this.#cluster?.stop()]);
  }
  /** True once a node has crashed or a step of the run has failed. */
  get hasFailures(): boolean {
    return this.#failures.length > 0;
  }
  get #isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  /** Milliseconds since the first write. */
  #now(): number {
    return performance.now() - this.#startedAt;
  }
  /** Returns early after `stop`. */
  #sleep(ms: number): Promise<void> {
    const { signal } = this.#stopped;
    if (signal.aborted || ms <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        signal.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, ms);
      signal.addEventListener("abort", end);
    });
  }
  #sleepUntil(ms: number): Promise<void> {
    return this.#sleep(ms - this.#now());
  }

  #report(text: string): void {
    this.#print(`${formatTime(this.#now()).padStart(5)}  ${text}`);
  }
  #printProgress(): void {
    const { acknowledged, unknown } = this.#counts;
    this.#report(`${amount(acknowledged, "write")} acknowledged, ${count(unknown)} without an answer`);
  }
  #onEnd(node: ClusterNode, reason: string): void {
    this.#fail(`${node.name} exited unexpectedly: ${reason}; see ${node.files.log}`);
  }
  #fail(text: string): void {
    if (this.#isStopped) return;
    this.#failures.push(text);
    this.#report(text);
  }

  async #runFaults(sequence: readonly ScheduledFault[]): Promise<void> {
    const random = new SeededRandom(this.#options.seed);
    for (const { startMs, endMs, fault } of sequence) {
      await this.#sleep(Math.max(startMs - this.#now(), RESPITE_MS));
      if (fault.kind === "move") {
        await this.#move(fault, random);
        continue;
      }
      const earlier = [...this.#active].filter(([other]) => isExclusive(fault) || isExclusive(other));
      const ended = Promise.all(earlier.map(([, ended]) => ended)).then(() => this.#runFault(fault, endMs - startMs));
      this.#active.set(fault, ended);
      await ended;
      this.#active.delete(fault);
      this.#lastFaultMs = this.#now();
    }
  }
  get #skipsFaults(): boolean {
    const { faults: given, durationMs } = this.#options;
    // After a failure, the members may not be those that the schedule expects.
    return this.#failures.length > 0 || (given === undefined && this.#now() > durationMs + OVERTIME_MS_MAX);
  }
  async #move(move: HomeMove, random: SeededRandom): Promise<void> {
    const cluster = this.#cluster!;
    if (this.#skipsFaults || this.#isStopped) return;
    this.#faults.push(move);
    this.#report(describeFault(move, cluster.nodes, 0));
    const wasDisturbed = (ms: number) => this.#active.size > 0 || this.#now() - ms < this.#lastFaultMs + RECONNECT_MS;
    try {
      await moveHome(move, { cluster, random, wasDisturbed, report: (line) => this.#report(line) });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#fail(error.message);
    }
  }
  async #runFault(planned: Fault, durationMs: number): Promise<void> {
    const cluster = this.#cluster!;
    if (this.#skipsFaults) return;
    planned = await this.#chooseVictim(planned);
    const victims = victimsOf(planned).map((index) => cluster.nodes[index]!);
    const hit = isExclusive(planned) ? cluster.datacenters : victims.slice(0, 1).map(({ datacenter }) => datacenter);
    const fault = destroysData(planned) && !await this.#awaitComplete(hit[0]!, COPIES_MS_MAX)
      ? keepingData(planned)
      : planned;
    if (this.#isStopped) return;
    this.#faults.push(fault);
    this.#report(describeFault(fault, cluster.nodes, durationMs));
    const isOneRack = victims[0]?.rack !== undefined && victims.every(({ rack }) => rack === victims[0]!.rack);
    const isDegraded = victims.length === 1 || isOneRack || fault.kind === "restart";
    const condition = changesRing(fault) ? "changing" : isDegraded ? "degraded" : "down";
    const recoveries = hit.map((datacenter) =>
      [datacenter, this.#waits.begin(datacenter, condition, this.#now())] as const
    );
    const affected = condition === "down" ? hit.flatMap((datacenter) => cluster.membersOf(datacenter)) : victims;
    const row = { startMs: this.#now(), label: labelFault(fault, cluster.nodes) };
    const endObservation = await this.#observer.begin(cluster, victims, affected);
    try {
      await injectFault(fault, { cluster, hold: () => this.#sleep(durationMs), report: (line) => this.#report(line) });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#fail(error.message);
    } finally {
      this.#observed.push(endObservation().then((observation) => ({ ...row, ...observation })));
    }
    for (const [datacenter, recovered] of recoveries) {
      void this.#awaitComplete(datacenter, Infinity).then(() => recovered(this.#now()));
    }
  }
  async #chooseVictim(fault: Fault): Promise<Fault> {
    if (fault.kind !== "sick" || !fault.seeksPrimary) return fault;
    const node = this.#cluster!.nodes[fault.nodes[0]]!;
    const primary = await findPrimary([node, ...this.#cluster!.membersOf(node.datacenter)]);
    return { ...fault, nodes: [(primary ?? node).index] };
  }
  /** Waits until all racks of a datacenter have caught up; returns false if they haven't within `limitMs`. */
  async #awaitComplete(datacenter: string, limitMs: number): Promise<boolean> {
    const deadline = this.#now() + limitMs;
    while (!this.#isStopped && this.#now() < deadline) {
      if (await this.#cluster!.isComplete(datacenter)) return true;
      await this.#sleep(VERIFY_PAUSE_MS);
    }
    return false;
  }

  async #runClient(index: number, random: SeededRandom): Promise<void> {
    const cluster = this.#cluster!;
    const datacenter = cluster.datacenters[index % cluster.datacenters.length]!;
    const workload = this.#workload.createClient(this.#groupOf(datacenter), `${datacenter}.${index + 1}`, random);
    let next = Math.floor(index / cluster.datacenters.length);
    let client: Connection | undefined;
    let connected: ClusterNode | undefined;
    /** When the client first tried the request that hasn't succeeded yet. */
    let waitingSince: number | undefined;
    while (this.#isWriting) {
      const startMs = waitingSince ??= this.#now();
      // When the members change, the clients spread over them again.
      const nodes = cluster.membersOf(datacenter);
      const node = nodes[next % nodes.length]!;
      if (client === undefined || node !== connected) {
        client?.close();
        client = await cluster.connect(node);
        connected = node;
      }
      let outcome: Outcome | undefined;
      if (client !== undefined) {
        if (random.next() < HISTORY_SHARE) outcome = await this.#addToHistory(client, node, random, false);
        outcome ??= await this.#transfer(client, datacenter, random);
        outcome ??= await this.#request(client, workload);
      }
      if (outcome === "acknowledged") {
        this.#waits.add(datacenter, startMs, this.#now());
        waitingSince = undefined;
        await this.#sleep(PAUSE_MS);
      } else {
        client?.close();
        client = undefined;
        next++;
        await this.#sleep(RETRY_MS);
      }
    }
    client?.close();
  }
  /**
   * Reads the keys of histories from one node, whatever happens to it. The other clients leave a node that fails, so
   * they would never see the old values of a primary that has been replaced without knowing it.
   */
  async #runReader(node: ClusterNode, random: SeededRandom): Promise<void> {
    while (this.#isWriting) {
      const client = node.process.isRunning ? await this.#cluster!.connect(node) : undefined;
      while (client !== undefined && this.#isWriting) {
        const outcome = await this.#addToHistory(client, node, random, true);
        if (outcome !== undefined && outcome !== "acknowledged") break;
        await this.#sleep(RETRY_MS);
      }
      client?.close();
      await this.#sleep(RETRY_MS);
    }
  }
  async #runPipelines(pipelines: Pipelines): Promise<void> {
    const repeat = async (step: () => Promise<unknown>) => {
      for (; this.#isWriting; await this.#sleep(SESSION_PAUSE_MS)) await step();
    };
    const length = Math.ceil(this.#options.clients / CLIENTS_PER_SESSION);
    await Promise.all([
      ...Array.from({ length }, () => repeat(() => pipelines.runSession())),
      repeat(() => pipelines.check("due")),
    ]);
  }
  #transfer(client: Connection, datacenter: string, random: SeededRandom): Promise<Outcome> | undefined {
    const backups = datacenter === this.#cluster!.datacenters[0] ? this.#backups : undefined;
    if (backups === undefined || random.next() >= TRANSFER_SHARE) return undefined;
    return backups.transfers.run(random, (command) => call(client, command, REQUEST_MS_MAX).then(outcomeOf));
  }
  async #killAgent(backups: Backups, random: SeededRandom): Promise<void> {
    for (let dueAt = AGENT_MS; this.#isWriting; await this.#sleep(RESPITE_MS)) {
      if (this.#now() < dueAt) continue;
      await backups.crash();
      this.#report("killed and restarted backup --follow");
      dueAt = this.#now() + AGENT_MS * (1 + 2 * random.next());
    }
  }
  #addToHistory(client: Connection, node: ClusterNode, random: SeededRandom, onlyReads: boolean) {
    const send = (command: readonly string[]) => call(client, command, onlyReads ? READER_MS_MAX : REQUEST_MS_MAX);
    return this.#histories.run({
      datacenter: this.#groupOf(node.datacenter),
      node: node.name,
      onlyReads,
      random,
      send,
    });
  }
  /** Names the clients that share the keys which must be exact. */
  #groupOf(datacenter: string): string {
    return this.#options.layout.homes === undefined ? datacenter : "all";
  }
  async #request(client: Connection, workload: Operations): Promise<Outcome> {
    const { command, isWrite, settle } = workload.next();
    const reply = await call(client, command, REQUEST_MS_MAX);
    const outcome = outcomeOf(reply);
    settle(outcome, outcome === "acknowledged" ? reply : undefined, this.#now());
    if (isWrite) this.#counts[outcome]++;
    else if (outcome === "acknowledged") this.#counts.reads++;
    return outcome;
  }

  async #audit(cluster: Cluster, pipelines: Pipelines | undefined): Promise<Results | undefined> {
    const endedAt = Date.now();
    const observed = (await Promise.all(this.#observed)).sort((a, b) => a.startMs - b.startMs);
    this.#printProgress();
    this.#report("all faults have ended and the clients have stopped; waiting until all replicas are equal");
    const { equalAfterMs, verification } = await this.#awaitEqualCopies(cluster);
    const { keys } = this.#workload;
    this.#report(`reading ${amount(keys.length, "key")} from each of ${cluster.members.size} nodes`);
    const findings = await this.#readAll(cluster);
    const error = await pipelines?.check("all");
    if (error !== undefined) this.#fail(`failed to read the keys of a pipeline: ${error}`);
    const backups = await this.#checkBackups(endedAt);
    if (this.#isStopped) return undefined;
    return {
      level: this.#options.level,
      faults: this.#faults,
      ...this.#counts,
      jobsTaken: this.#workload.jobsTaken,
      historyNames: this.#dialect.historyNames,
      linearizability: this.#histories.finish(),
      pipelines: pipelines?.results,
      backups,
      waits: this.#waits,
      observed,
      keys: keys.length,
      copies: this.#options.layout.copies,
      nodes: cluster.members.size,
      equalAfterMs,
      verification,
      findings,
      failures: this.#failures,
    };
  }

  async #checkBackups(endedAt: number): Promise<BackupResults | undefined> {
    const { restores, seed } = this.#options;
    if (restores === undefined) return undefined;
    this.#report(`restoring ${amount(restores, "random moment")} of the backup`);
    try {
      const results = await this.#backups!.check(restores, endedAt, new SeededRandom(seed));
      for (const problem of results.problems) this.#fail(problem);
      return results;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#fail(error.message);
    }
  }

  async #awaitEqualCopies(cluster: Cluster): Promise<Pick<Results, "equalAfterMs" | "verification">> {
    const start = performance.now();
    let verification: VerifyBody | undefined;
    try {
      await cluster.startMissing();
      await cluster.awaitReplicas();
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#failures.push(error.message);
    }
    // A node can't list the keys of a Memcached server.
    if (this.#options.layout.memcached?.server !== undefined) {
      const differs = async () => (await this.#readAll(cluster)).some(({ kind }) => kind === "different");
      for (; await differs(); await this.#sleep(VERIFY_PAUSE_MS)) {
        if (performance.now() - start > RECOVERY_MS_MAX) return { equalAfterMs: undefined, verification };
      }
      return { equalAfterMs: performance.now() - start, verification };
    }
    let progress = { different: Infinity, elapsedMs: 0 };
    while (!this.#isStopped) {
      const elapsedMs = performance.now() - start;
      try {
        verification = await cluster.verify();
        const { state, different_keys: different, changing_keys: changing, missing_nodes: missing } = verification;
        if (state === "finished" && different + changing + missing.length === 0) {
          return { equalAfterMs: elapsedMs, verification };
        }
        if (different !== progress.different || changing > 0) {
          progress = { different, elapsedMs: performance.now() - start };
        }
      } catch (error) {
        if (!(error instanceof AdminError)) throw error;
      }
      if (elapsedMs > Math.min(progress.elapsedMs + RECOVERY_MS_MAX, PROGRESS_MS_MAX)) break;
      await this.#sleep(VERIFY_PAUSE_MS);
    }
    return { equalAfterMs: undefined, verification };
  }

  /** Reads each key through each node. A node that is alone in its rack answers from its own replica. */
  async #readAll(cluster: Cluster): Promise<readonly CopyFinding[]> {
    const readers = await Promise.all([...cluster.members].map(async (node) => {
      const client = await cluster.connect(node);
      const isLocal = client && await this.#dialect.readLocally(client, node.admin, RECOVERY_MS_MAX);
      return { name: node.name, client: isLocal ? client : undefined };
    }));
    const findings: CopyFinding[] = [];
    for (const key of this.#workload.keys) {
      if (this.#isStopped) break;
      const copies = await Promise.all(readers.map(async ({ name, client }): Promise<[string, Reply]> => {
        const value = client && await call(client, key.command, RECOVERY_MS_MAX);
        return [name, value ?? (value === null ? null : new ErrorReply("the node doesn't answer"))];
      }));
      findings.push(...auditKey(key, new Map(copies)));
    }
    for (const { client } of readers) client?.close();
    return findings;
  }
}
