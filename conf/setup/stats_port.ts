/** A stats port that doesn't belong to a running node: that of a supervisor, and that of a node which is starting. */
import { AdminServer, type Responder } from "../../core/admin/admin_server.ts";
import { respondWhileStarting, type Waiting } from "../../core/admin/starting.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { SystemClock } from "../../core/system/clock.ts";
import { DescriptorReserve } from "../../core/system/descriptor_reserve.ts";
import { type Logger, messageOf } from "../../core/system/logger.ts";
import { protocols } from "../../protocols/mod.ts";
import type { Conf } from "../options/schema.ts";
import { exists } from "../options/text_file.ts";
import { type NodeNetworks, openNetworks } from "./networks.ts";

export interface StatsPort {
  readonly networks: NodeNetworks;
  close(): Promise<void>;
}

/** Returns undefined if `conf` has no stats port. Throws, with nothing left open, if it can't be opened. */
export async function openStatsPort(conf: Conf, respond: Responder, logger: Logger): Promise<StatsPort | undefined> {
  if (conf.statsListen?.kind !== "tcp") return undefined;
  const [transport, clock] = [new DenoTransport(), new SystemClock()];
  const withoutPeers = {
    ...conf,
    secret: undefined,
    listenTls: undefined,
    tlsCaFile: undefined,
    secureServerOption: "none",
  } as const;
  const { protocol } = protocols[conf.dataStore]!();
  const parts = { transport, protocol, logger, locate: () => undefined, isOpenToClients: () => false };
  const networks = await openNetworks(withoutPeers, parts);
  const descriptors = new DescriptorReserve(transport, clock, logger);
  const admin = new AdminServer(conf.statsListen, respond, { transport: networks.stats, clock, logger, descriptors });
  const stopRenewing = networks.watch(clock);
  const close = () => {
    stopRenewing();
    return admin.close().finally(() => descriptors.close());
  };
  await admin.start().catch(async (error) => {
    await close();
    throw error;
  });
  return { networks, close };
}

/** How a node tells its process what it is doing until it has its own stats port. */
export interface StartProgress {
  /** The node begins to look for its cluster. Never rejects. */
  open(conf: Conf): Promise<void>;
  /** Undefined once the node has its place, and opens its data. */
  onWaiting(waiting: Waiting | undefined): void;
  /** Frees the stats port. Can be called repeatedly. */
  close(): Promise<void>;
}

const LOOKING: Waiting = { reason: "looking for its cluster" };

export class StartingPort implements StartProgress {
  readonly #logger: Logger;
  readonly #onReason: (reason: string) => void;
  #waiting: Waiting | undefined = LOOKING;
  #port: StatsPort | undefined;

  /** `onReason` is called whenever the node has another reason to wait. */
  constructor(logger: Logger, onReason: (reason: string) => void = () => {}) {
    this.#logger = logger;
    this.#onReason = onReason;
  }

  /** True while the node has neither opened its data nor told the members that it runs, so it can exit at once. */
  get isWaiting(): boolean {
    return this.#waiting !== undefined;
  }

  async open(conf: Conf): Promise<void> {
    const { server, workers } = conf;
    // A process answers nothing while it loads a file. If a startup probe had passed, a liveness probe could kill it.
    const willLoad = workers === 1 && server.kind === "embedded" && server.path !== undefined && exists(server.path);
    const respond: Responder = (request) => Promise.resolve(respondWhileStarting(request, this.#waiting, !willLoad));
    this.#waiting = LOOKING;
    try {
      this.#port = await openStatsPort(conf, respond, this.#logger);
    } catch (error) {
      // The port may be free by the time that the node has joined, as for a spare beside the member that it replaces.
      this.#logger.warn("no stats port until this node has joined: {reason}", { reason: messageOf(error) });
    }
  }
  onWaiting(waiting: Waiting | undefined): void {
    if (waiting !== undefined && waiting.reason !== this.#waiting?.reason) this.#onReason(waiting.reason);
    this.#waiting = waiting;
  }
  async close(): Promise<void> {
    const port = this.#port;
    this.#port = undefined;
    await port?.close();
  }
}
