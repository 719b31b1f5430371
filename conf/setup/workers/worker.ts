/** The process of a worker: one node, which does what its supervisor asks (supervisor.ts). */
import { shifted } from "../../../core/node/ports.ts";
import { readPageCaches } from "../../../core/system/deno_page_cache.ts";
import { releaseMemoryWhenIdle } from "../process/memory_release.ts";
import { lineWriter } from "../process/log.ts";
import { refuseDebugger } from "../process/signals.ts";
import { areWorkersAlone, ownWorkers, workerConf } from "../../options/worker_conf.ts";
import type { Conf } from "../../options/schema.ts";
import type { JoinedNode } from "../join/joined_node.ts";
import type { Assignment } from "../join/own_workers.ts";
import type { Overrides, RunningNode } from "../running_node.ts";
import type { NodeDescription } from "../../../core/ring/topology.ts";
import type { StartProgress } from "../stats_port.ts";
import { joinedRoutes } from "../start_node.ts";
import { startStaticNode } from "../static_node.ts";
import { type Responder, responderOf } from "../../../core/admin/admin_server.ts";
import { respondPlainly } from "../../../core/admin/workers_port.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { gossipHost } from "../gossip.ts";
import type { Node } from "../../../core/node/node.ts";
import type { WorkerRole } from "../../../core/node/workers.ts";
import { denoProcess, readKernelSettings } from "../../../core/system/deno_process.ts";
import { levelOf, type Logger, loggerOf, type LogLevelControl } from "../../../core/system/logger.ts";
import { addressOf } from "../../../core/system/transport.ts";
import type { Changes, SupervisorCalls, WorkerCalls, WorkerStart } from "./calls.ts";
import { Channel } from "./channel.ts";
import { SharedPorts, WorkerLinks } from "./networks.ts";
import { sleep } from "../../../core/system/clock.ts";
import { WatchdogThread } from "../process/watchdog.ts";

/** Time between two checks of the links to the other workers. */
const CHECK_MS = 5;

export class Worker implements WorkerCalls {
  /** Writes to the supervisor's log. */
  readonly logger: Logger;
  readonly #supervisor: Channel<SupervisorCalls>;
  #logLevel = 0;
  /** The addresses of the workers, until the shared ports are open. */
  #awaited: readonly string[] = [];
  #folder: string | undefined;
  #ports: SharedPorts | undefined;
  #running: RunningNode | undefined;
  /** With `host`, the same object as `#running`. */
  #joined: JoinedNode | undefined;
  readonly #firstAssignment = Promise.withResolvers<Assignment>();
  #responder: Responder | undefined;
  #workerCount = 1;

  constructor() {
    // Synchronous, so that the last lines before an exit aren't lost.
    const write = lineWriter(Deno.stdout);
    this.#supervisor = new Channel((bytes) => write(decode(bytes)));
    this.logger = loggerOf((severity, message, fields) => {
      // Workers that start together fail to reach each other at first.
      const logged = this.#awaited.includes(String(fields?.peer)) && severity !== "error" ? "debug" : severity;
      if (levelOf[logged] <= this.#logLevel) this.#supervisor.tell("log", { severity: logged, message, fields });
    });
  }

  /** Serves the supervisor's calls. Returns an exit code only if the supervisor dies; that is an unclean shutdown. */
  async run(): Promise<number> {
    // A service manager may signal all processes. Ignore that: the supervisor coordinates a clean shutdown.
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGTTIN", "SIGTTOU"] as const) {
      Deno.addSignalListener(signal, () => {});
    }
    refuseDebugger();
    readPageCaches();
    readKernelSettings();
    releaseMemoryWhenIdle(
      Deno.addSignalListener,
      () => this.#running?.node.insight.countClientWork() ?? 0,
      () => this.#workerCount,
    );
    await this.#supervisor.serve<WorkerCalls>(Deno.stdin.readable, this);
    if (this.#folder !== undefined) await Deno.remove(this.#folder, { recursive: true }).catch(() => {});
    return 1;
  }

  get #node(): Node {
    return this.#running!.node;
  }

  async start(start: WorkerStart): Promise<number | undefined> {
    const { conf, joining } = start;
    this.#logLevel = start.logLevel;
    this.#folder = start.folder;
    this.#workerCount = conf.workers;
    const supervisor = this.#supervisor;
    const { logger } = this;
    const watchdog = new WatchdogThread({
      log: () => ({ format: "worker" }),
      logger,
      proxyOffset: joining?.proxyOffset,
    });
    await Deno.permissions.revoke({ name: "run" });
    const joined = this.#joined = joining && await this.#join(start, joining, watchdog);
    this.#running = joined ??
      await startStaticNode(conf, this.#prepare(start, conf, ownWorkers(conf, gossipHost(conf))), {
        watchdog,
        hasDefaultFiles: true,
      });
    // Exit if the node stops itself. Without `host`, the supervisor restarts the worker, and logs why that fails.
    const { finished, whyStopped } = this.#running;
    finished.then(() => {
      if (joined?.needsRestart) Deno.exit(0);
      const reason = whyStopped();
      if (reason === undefined) return;
      if (joined !== undefined) supervisor.tell("onRefused", reason);
      Deno.exit(1);
    });
    const control = Object.defineProperty({}, "level", {
      get: () => this.#logLevel,
      set: (level: number) => supervisor.tell("setLogLevel", this.#logLevel = level),
    }) as LogLevelControl;
    const { statsListen, secret } = this.#running.conf;
    const host = statsListen?.kind === "tcp" ? statsListen.host : "";
    this.#responder = responderOf({
      node: this.#node,
      host,
      guard: this.#node.auth,
      secret,
      joined: joined && joinedRoutes(joined, { ...joined.conf, copies: joined.copies }),
      logLevel: control,
      reload: () => supervisor.call("reload", undefined),
    });
    return this.#node.dataStore.keyCount?.();
  }

  async #join(
    start: WorkerStart,
    { flags, assignment, proxyOffset }: NonNullable<WorkerStart["joining"]>,
    watchdog: WatchdogThread,
  ): Promise<JoinedNode> {
    const { JoinedNode } = await import("../join/joined_node.ts");
    const { machineOfWorker, thisMachine } = await import("../join/machine.ts");
    const progress: StartProgress = {
      open: (conf) => this.#supervisor.call("onJoining", conf),
      onWaiting: (waiting) => waiting && this.#supervisor.tell("onWaiting", waiting),
      // The supervisor does that in `onPlaced`.
      close: () => Promise.resolve(),
    };
    const machine = machineOfWorker(thisMachine(proxyOffset, watchdog, start.number === 1 ? progress : undefined), {
      number: start.number,
      assignment,
      // A restarted worker must fit the others, even if the number of cores or the configuration has changed.
      changes: { workers: start.conf.workers, startState: start.conf.startState },
      onDataAccepted: this.#firstAssignment.resolve,
      prepare: async (conf, workers, isNew) => {
        if (start.number === 1) await this.#supervisor.call("onPlaced", { conf, isNew });
        return this.#prepare(start, conf, workers.map((worker) => ({ ...worker, name: worker.host })));
      },
    });
    return await JoinedNode.start(flags, { logger: this.logger }, machine);
  }
  readonly assign: WorkerCalls["assign"] = () => this.#joined?.assignment ?? this.#firstAssignment.promise;
  readonly describeJoin: WorkerCalls["describeJoin"] = () => this.#joined!.joined;
  readonly readConf: WorkerCalls["readConf"] = () => this.#joined!.joined.readConf();

  /** Returns the parts with which a node runs as one of the workers `nodes`. */
  #prepare(start: WorkerStart, conf: Conf, nodes: readonly NodeDescription[]): Overrides {
    const { number, restarts, folder, pid, runId, startedAt } = start;
    const addresses = this.#awaited = nodes.map(addressOf);
    const sockets = new Map(
      addresses.map((address, index) => [address, { kind: "unix", path: `${folder}/${index + 1}` }] as const),
    );
    const worker: WorkerRole = {
      number,
      nodes,
      startedAt,
      restarts,
      peerNetwork: (machines) =>
        new WorkerLinks(sockets, addresses[number - 1]!, areWorkersAlone(conf) ? undefined : machines),
    };
    const ports = [conf.listen, conf.listenTls].filter((address) => address !== undefined);
    const above = (offset: number) => ports.flatMap((address) => shifted(address, offset) ?? []);
    this.#ports = new SharedPorts(
      [...ports, ...above(conf.sentinelPortOffset)],
      conf.redisCluster ? above(workerConf(conf, number).redisClusterPortOffset) : [],
    );
    const processInfo = { ...denoProcess(), pid, runId };
    return { logger: this.logger, transport: this.#ports, processInfo, servesStats: false, worker };
  }

  async open({ requests, waitMs }: Changes & { readonly waitMs: number }): Promise<void> {
    const { clock, workers, logs } = this.#node;
    await Promise.all(requests.map((request) => this.#replay(request)));
    const deadline = clock.now() + waitMs;
    // The workers of a new cluster can't run cross-shard requests until they have agreed on its ring.
    const isReady = () => workers!.areLinked && (this.#joined === undefined || logs.routing.isAgreed);
    while (!isReady() && clock.now() < deadline) {
      await sleep(CHECK_MS, clock);
    }
    this.#node.ring.refreshOutage();
    this.#ports!.open();
    this.#awaited = [];
  }

  /** Repeats a request that the machine has accepted earlier, unless the cluster's settings have replaced it. */
  async #replay({ request, at }: Changes["requests"][number]): Promise<void> {
    const { settings } = this.#node;
    const [, side] = /\/set_consistency\/(read|write)\//.exec(request.url) ?? [];
    if (side !== undefined && (settings.changeOf(`${side}_consistency`)?.at ?? 0) >= at) return;
    await this.respond({ ...request, wasAdmitted: true });
  }

  drain(): Promise<void> {
    return this.#node.drainClients();
  }
  async stop(): Promise<void> {
    await this.#running!.stop();
    Deno.exit(0);
  }

  readonly respond: WorkerCalls["respond"] = (request) => respondPlainly(request, this.#responder!);
  readonly reload: WorkerCalls["reload"] = async (conf) =>
    this.#running!.reload(this.#joined ? await this.readConf() : conf);
  reloadCertificates(): void {
    void this.#running?.reloadCertificates();
  }
  setLogLevel(level: number): void {
    this.#logLevel = level;
  }
}
