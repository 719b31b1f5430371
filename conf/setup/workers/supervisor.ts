/**
 * A machine with several workers (option workers). The supervisor has the log, the pid file, the signals and the stats
 * port. It starts the workers, and restarts those that end. It handles no request of a client.
 *
 *                        supervisor --- stats port
 *                stdin, stdout |  \
 *                       worker 1 -- worker 2        unix sockets between workers
 *                          |   \    /   |
 *               dyn_listen      listen      dyn_listen + 1
 *
 *     start   ports are free -> data files -> all workers start -> all open the shared ports
 *     stop    all workers close their clients -> all stop
 *
 * With `host`, the workers wait for the first one, which obtains the places of all (../join/own_workers.ts).
 */
import type { JoinFacts, RunningNode } from "../running_node.ts";
import { type Settings, withoutConsents } from "../../options/settings.ts";
import { sharesToken } from "../../../core/ring/topology.ts";
import { peerPortOf } from "../../../core/ring/worker_tokens.ts";
import { planReload, type Reloaded } from "../../options/reload.ts";
import type { Conf } from "../../options/schema.ts";
import { areWorkersAlone } from "../../options/worker_conf.ts";
import type { Reload } from "../../../core/admin/router.ts";
import { type AskedWorker, WorkersPort } from "../../../core/admin/workers_port.ts";
import { DenoTransport } from "../../../core/net/deno_transport.ts";
import type { NodeNetworks } from "../networks.ts";
import { openStatsPort, type StartProgress } from "../stats_port.ts";
import { sleep, SystemClock } from "../../../core/system/clock.ts";
import { denoProcess } from "../../../core/system/deno_process.ts";
import { type Logger, type LogLevelControl, messageOf } from "../../../core/system/logger.ts";
import { type Address, addressOf, bind, formatAddress } from "../../../core/system/transport.ts";
import type { SupervisorCalls } from "./calls.ts";
import { openDataFiles } from "./data_files.ts";
import { workerArguments, WorkerProcess } from "./worker_process.ts";

/** A worker is restarted immediately. After a failed start, the delay doubles from the minimum to the maximum. */
const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 10_000;
/** How long a worker waits for its links to the others: when all have just started, and when some may be down. */
const LINKS_WAIT_MS = 30_000;
const RESTART_LINKS_WAIT_MS = 1_000;
/** Time for a stopping worker to hand over its keys, on top of twice `timeout` for draining clients and peers. */
const STOP_ALLOWANCE_MS = 90_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

export type SupervisorLog = Logger & LogLevelControl & { onLevel: (() => void) | undefined };

export class Supervisor {
  /** Settles when all workers have stopped. */
  readonly finished: Promise<void>;
  /** Number of keys at the start; undefined if the datastores don't report it. */
  keyCount: number | undefined;
  /** With `host`: how the machine has entered its cluster. */
  joined: (JoinFacts & { readConf(): Promise<Conf> }) | undefined;
  #conf: Conf;
  #flags: Settings = {};
  #proxyOffset: number | undefined;
  #progress: StartProgress | undefined;
  #listening: Promise<void> | undefined;
  #refusal: string | undefined;
  readonly #log: SupervisorLog;
  readonly #reload: Reload;
  readonly #findArguments: () => Promise<string[]>;
  readonly #clock = new SystemClock();
  readonly #identity = { pid: Deno.pid, runId: denoProcess().runId, startedAt: this.#clock.wall() };
  readonly #port: WorkersPort;
  /** The latest process of each worker. */
  readonly #workers: WorkerProcess[] = [];
  readonly #finish: () => void;
  /** What has to be closed at the end, in the order in which it was opened. */
  readonly #cleanups: (() => void | Promise<void>)[] = [];
  #networks: NodeNetworks | undefined;
  #args: readonly string[] = [];
  #folder = "";
  #state: "starting" | "running" | "stopping" = "starting";

  /** `reload` handles `/reload`. `findArguments` returns the command-line arguments of a worker. */
  constructor(conf: Conf, log: SupervisorLog, reload: Reload, findArguments = workerArguments) {
    this.#findArguments = findArguments;
    this.#conf = conf;
    this.#reload = reload;
    this.#log = log;
    ({ promise: this.finished, resolve: this.#finish } = Promise.withResolvers<void>());
    this.#port = new WorkersPort({
      count: conf.workers,
      clock: this.#clock,
      isServing: () => this.#state === "running",
      running: () => this.#running.map(askedWorker),
    });
    log.onLevel = () => this.#workers.forEach(({ channel }) => channel.tell("setLogLevel", log.level));
  }

  get addresses(): RunningNode["addresses"] {
    const { listen, listenTls, dynListen, statsListen, workers, redisCluster, redisClusterPortOffset } = this.#conf;
    const range = (address: Address | undefined, offset = 0) =>
      address?.kind === "tcp"
        ? `${addressOf({ ...address, port: address.port + offset })}-${address.port + offset + workers - 1}`
        : undefined;
    const others = otherPeerPorts(this.#conf).map(({ port }) => port);
    return {
      listen: formatAddress(listen ?? listenTls!),
      listenTls: listenTls && formatAddress(listenTls),
      cluster: redisCluster ? range(listen, redisClusterPortOffset) : undefined,
      clusterTls: redisCluster ? range(listenTls, redisClusterPortOffset) : undefined,
      dynListen: areWorkersAlone(this.#conf)
        ? undefined
        : others.length === 0
        ? range(dynListen)
        : `${formatAddress(dynListen!)}, ${[...new Set([others[0], others.at(-1)])].join("-")}`,
      stats: statsListen === undefined ? "" : formatAddress(statsListen),
    };
  }

  /** Why the workers have stopped by themselves; otherwise undefined. */
  whyStopped(): string | undefined {
    return this.#refusal;
  }

  /**
   * Returns when all workers accept clients. Throws, with nothing left running, if one of them can't start. `flags` and
   * `proxyOffset` are those of the program, which workers with `host` need. `progress` has the stats port while they
   * wait for their cluster.
   */
  async start(flags: Settings = {}, proxyOffset?: number, progress?: StartProgress): Promise<void> {
    this.#progress = progress;
    this.#cleanups.push(() => progress?.close());
    this.#proxyOffset = proxyOffset;
    this.#flags = flags;
    const hasHost = this.#conf.host !== undefined;
    try {
      if (!hasHost) {
        await this.#listen();
        const files = await openDataFiles(this.#conf, this.#log);
        this.#cleanups.push(files.close);
        this.#conf = { ...this.#conf, workerServers: files.servers };
      }
      this.#folder = await Deno.makeTempDir({ prefix: "dynomite-" }).catch((error) => {
        throw new Error(`workers: can't create a folder for their sockets: ${messageOf(error)}; set TMPDIR`);
      });
      this.#cleanups.push(() => Deno.remove(this.#folder, { recursive: true }).catch(() => {}));
      this.#args = await this.#findArguments();
      const workers = Array.from({ length: this.#conf.workers }, (_, index) => this.#spawn(index + 1));
      const forAll = <T>(step: (worker: WorkerProcess) => Promise<T>) =>
        Promise.all(workers.map((worker) => step(worker).catch((error) => failed(worker, error))));
      const keys = await forAll((worker) => this.#startNode(worker));
      if (hasHost) {
        const readConf = () => this.#workers[0]!.channel.call("readConf", undefined);
        this.joined = { ...await workers[0]!.channel.call("describeJoin", undefined), readConf };
      }
      await forAll((worker) => this.#open(worker));
      if (this.#refusal !== undefined) throw new Error(this.#refusal);
      this.#flags = withoutConsents(flags);
      this.keyCount = keys[0] === undefined ? undefined : keys.reduce((sum, count) => sum! + count!);
      this.#state = "running";
      for (const worker of workers) void this.#keepRunning(worker);
    } catch (error) {
      await this.stop();
      throw this.#refusal === undefined ? error : new Error(this.#refusal);
    }
  }

  /** Shuts down all workers cleanly. Can be called repeatedly. */
  async stop(): Promise<void> {
    if (this.#state === "stopping") return await this.finished;
    this.#state = "stopping";
    for (const worker of this.#workers) if (worker.state === "starting") worker.kill();
    const cancel = this.#clock.after(Math.min(2 * this.#conf.timeoutMs + STOP_ALLOWANCE_MS, TIMER_MS_MAX), () => {
      for (const worker of this.#running) {
        this.#log.error("worker {worker} didn't stop: killing it", { worker: worker.number });
        worker.kill();
      }
    });
    await Promise.allSettled(this.#running.map(({ channel }) => channel.call("drain", undefined)));
    for (const { channel } of this.#running) channel.tell("stop", undefined);
    await Promise.all(this.#workers.map(({ ended }) => ended));
    cancel();
    for (const cleanup of this.#cleanups.toReversed()) await cleanup();
    this.#finish();
  }

  /** Applies a new configuration to all workers, and reports which options were applied and which need a restart. */
  async reload(next: Conf): Promise<Reloaded> {
    const { conf, applied, needsRestart } = planReload(this.#conf, next);
    await this.#networks?.use(conf);
    const results = await Promise.all(this.#running.map(({ channel }) => channel.call("reload", conf)));
    this.#conf = conf;
    // With `host`, only the workers know whether a configured password or token is new.
    const changed = [...conf.host === undefined ? applied : [], ...results.flatMap((result) => result.applied)];
    const isInUse = (key: string) => key === "secret" && conf.host && !results[0]?.needsRestart.includes(key);
    return { applied: [...new Set(changed)], needsRestart: needsRestart.filter((key) => !isInUse(key)) };
  }
  async reloadCertificates(): Promise<void> {
    for (const { channel } of this.#workers) channel.tell("reloadCertificates", undefined);
    await this.#networks?.reload();
  }

  get #running(): WorkerProcess[] {
    return this.#workers.filter(({ state }) => state === "running");
  }

  /** Opens the stats port. Checks that the client ports are free, or the workers would share them with another node. */
  async #listen(): Promise<void> {
    const conf = this.#conf;
    const transport = new DenoTransport();
    for (const [option, address] of [["listen", conf.listen], ["listen_tls", conf.listenTls]] as const) {
      if (address !== undefined) (await bind(transport, option, address, conf.backlog)).close();
    }
    for (const address of otherPeerPorts(conf)) (await bind(transport, "workers", address)).close();
    await this.#progress?.close();
    const port = await openStatsPort(conf, this.#port.respond, this.#log);
    this.#networks = port?.networks;
    if (port !== undefined) this.#cleanups.push(port.close);
  }

  #spawn(number: number): WorkerProcess {
    return this.#workers[number - 1] = new WorkerProcess(number, this.#args, (worker) => this.#callsOf(worker));
  }
  async #startNode({ channel, number }: WorkerProcess, restarts = 0): Promise<number | undefined> {
    const conf = { ...this.#conf, startState: this.#port.operatorState ?? this.#conf.startState };
    const shared = { conf, folder: this.#folder, logLevel: this.#log.level, ...this.#identity };
    const first = conf.host !== undefined && number > 1 ? this.#workers[0] : undefined;
    const assignment = await first?.channel.call("assign", undefined).catch((error) => failed(first, error));
    const joining = conf.host && { flags: this.#flags, assignment, proxyOffset: this.#proxyOffset };
    return await channel.call("start", { ...shared, number, restarts, joining });
  }
  async #open(worker: WorkerProcess): Promise<void> {
    if (worker.state === "starting") worker.state = "running";
    const waitMs = this.#state === "starting" ? LINKS_WAIT_MS : RESTART_LINKS_WAIT_MS;
    await worker.channel.call("open", { requests: this.#port.changes, waitMs });
    this.#log.notice("worker {worker} is ready: pid {pid}", { worker: worker.number, pid: worker.pid });
  }

  async #keepRunning(worker: WorkerProcess): Promise<void> {
    const { number } = worker;
    for (let restarts = 1;; restarts++) {
      const reason = await worker.ended;
      if (this.#state === "stopping") return;
      // A worker that has taken more tokens ends on purpose.
      const severity = reason === "code 0" ? "notice" : "error";
      this.#log[severity]("worker {worker} ended with {reason}; starting it again", { worker: number, reason });
      this.#port.onRestart(number);
      if (!await this.#restart(number, restarts)) return;
      worker = this.#workers[number - 1]!;
    }
  }
  /** Retries until the worker is running. Returns false if the supervisor is stopped first. */
  async #restart(number: number, restarts: number): Promise<boolean> {
    const isStopping = () => this.#state === "stopping";
    for (let ms = RETRY_MS_MIN; !isStopping(); ms = Math.min(2 * ms, RETRY_MS_MAX)) {
      try {
        const worker = this.#spawn(number);
        await this.#startNode(worker, restarts);
        await this.#open(worker);
        return true;
      } catch (error) {
        if (isStopping()) break;
        const fields = { worker: number, reason: messageOf(error), ms };
        this.#log.error("worker {worker} failed to start: {reason}; retrying in {ms} ms", fields);
        this.#workers[number - 1]!.kill();
        await this.#workers[number - 1]!.ended;
        await sleep(ms, this.#clock);
      }
    }
    return false;
  }

  #callsOf(worker: WorkerProcess): SupervisorCalls {
    return {
      log: ({ severity, message, fields }) =>
        this.#log[severity](`worker {worker}: ${message}`, { ...fields, worker: worker.number }),
      setLogLevel: (level) => void (this.#log.level = level),
      onJoining: async (conf) => {
        if (this.#listening === undefined) await this.#progress?.open(conf);
      },
      onWaiting: (waiting) => this.#progress?.onWaiting(waiting),
      onPlaced: async ({ conf, isNew }) => {
        this.#progress?.onWaiting(undefined);
        if (this.#state === "starting") {
          // The password and the token of the cluster decide where the ports listen.
          this.#conf = conf;
          await (this.#listening ??= this.#listen());
        } else if (isNew || !sharesToken(conf, this.#conf)) {
          // Otherwise the first worker could replace a member of another rack than that of the running workers.
          this.#refuse("this machine is no longer a member of its cluster; start it again to join");
          throw new Error(this.#refusal);
        }
      },
      onRefused: (reason) => this.#refuse(`worker ${worker.number}: ${reason}`),
      reload: () => this.#reload(),
    };
  }
  #refuse(reason: string): void {
    this.#refusal ??= reason;
    void this.stop();
  }
}

/** With `host`: the peer ports of the workers after the first. */
function otherPeerPorts({ host, dynListen, workers }: Conf): (Address & { readonly port: number })[] {
  if (host === undefined || dynListen?.kind !== "tcp") return [];
  return Array.from({ length: workers - 1 }, (_, i) => ({ ...dynListen, port: peerPortOf(dynListen.port, i + 2) }));
}

function askedWorker({ number, channel }: WorkerProcess): AskedWorker {
  return { number, respond: (request) => channel.call("respond", request) };
}

async function failed(worker: WorkerProcess, error: unknown): Promise<never> {
  const reason = worker.state === "ended" ? `it ended with ${await worker.ended}` : messageOf(error);
  throw new Error(`worker ${worker.number}: ${reason}`, { cause: error });
}
