/** The library's `startNode`: starts a node from a configuration, or like the program does with `--host`. */
import { type Logger, silentLogger } from "../../core/system/logger.ts";
import type { Conf } from "../options/schema.ts";
import type { WatchdogThread } from "./process/watchdog.ts";
import type { Overrides, RunningNode } from "./running_node.ts";
import { startStaticNode } from "./static_node.ts";

/** Describes a node that founds or joins a cluster. The fields are the program's flags of the same names. */
export interface JoinOptions {
  /** The name under which other nodes reach this one, optionally with its peer port: `a.example:8101`. */
  readonly host: string;
  /** Nodes of the cluster to join. Without any, the node founds a new cluster. */
  readonly join?: readonly string[];
  /** The secret that all nodes of the cluster share. */
  readonly secret: string;
  /** The path of the data file. By default the data is only in memory. */
  readonly data?: string;
  /** Any other options, named and written as for `--set`: `{ listen: "127.0.0.1:6379" }`. */
  readonly options?: Readonly<Record<string, string>>;
}

/**
 * Starts one node, and returns when it accepts clients. With `join`, it waits until its cluster has admitted it.
 * With a damaged data file, it waits for the other replicas.
 *
 * Throws, with nothing left open, if an option is invalid, an address can't be bound or the data file can't be opened.
 * An unreachable Redis or Memcached server is not an error: connecting is retried. Only the program can start several
 * `workers`.
 */
export async function startNode(conf: Conf | JoinOptions, overrides: Overrides = {}): Promise<RunningNode> {
  const { logger = silentLogger } = overrides;
  if ("server" in conf) {
    // Within another program, a watchdog only tells the peers, which needs a secret and the machine's network.
    const isWatched = conf.secret !== undefined && overrides.transport === undefined;
    return await (isWatched
      ? withWatchdog(logger, (watchdog) => startStaticNode(conf, overrides, { watchdog }))
      : startStaticNode(conf, overrides));
  }
  const { host, join = [], secret, data, options, ...unknown } = conf;
  const [name] = Object.keys(unknown);
  if (name !== undefined) throw new Error(`${name}: unknown field; expected host, join, secret, data or options`);
  if (!host || !secret) throw new Error(`${host ? "secret" : "host"}: missing`);
  // Loading these on demand saves other nodes memory.
  const { JoinedNode } = await import("./join/joined_node.ts");
  const { thisMachine } = await import("./join/machine.ts");
  const { StartingPort } = await import("./stats_port.ts");
  const flags = { ...options, host, secret, join: join.join(), ...data !== undefined && { data } };
  const progress = overrides.servesStats === false ? undefined : new StartingPort(logger);
  return await withWatchdog(logger, (watchdog) => {
    const machine = thisMachine(undefined, watchdog, progress);
    return JoinedNode.start(flags, { ...overrides, logger }, {
      ...machine,
      loadConf: (flags, known) => machine.loadConf(flags, known, { lacksDefaultData: true }),
    });
  });
}

async function withWatchdog(
  logger: Logger,
  start: (watchdog: WatchdogThread) => Promise<RunningNode>,
): Promise<RunningNode> {
  const { WatchdogThread } = await import("./process/watchdog.ts");
  const watchdog = new WatchdogThread({ logger });
  const starting = start(watchdog);
  starting.then((node) => node.finished).then(watchdog.close, watchdog.close);
  return await starting;
}
