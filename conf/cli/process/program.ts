/** The program without a command: parses the flags, reads the configuration, starts a node, and stops it on a signal. */
import type { DatacenterLayout } from "../../cluster/layout.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { ConfError } from "../../options/conf_error.ts";
import { FlagError, type Flags, parseFlags } from "../flags.ts";
import { hideCredentials } from "../shared/process_list.ts";
import { asksForJsonLog, COMMAND_LINE, loadConf, loadProgramConf } from "../../options/load.ts";
import {
  fileOutput,
  formatJson,
  Log,
  type LogOutput,
  noOutput,
  printLine,
  stderrOutput,
} from "../../setup/process/log.ts";
import { findOpenPorts, findWeaknesses } from "../../options/open_ports.ts";
import type { ParsedConf } from "../../options/parse.ts";
import type { JoinFacts, RunningNode } from "../../setup/running_node.ts";
import { joinHints, startBanner } from "./banner.ts";
import { programCommit } from "./commit.ts";
import { reportReady, startDaemon } from "../../setup/process/daemon.ts";
import { lockDefaultData } from "../../setup/process/default_data.ts";
import { choosePorts } from "./free_ports.ts";
import { readPageCaches } from "../../../core/system/deno_page_cache.ts";
import { raiseDescriptorLimit, readKernelSettings } from "../../../core/system/deno_process.ts";
import { releaseMemoryWhenIdle } from "../../setup/process/memory_release.ts";
import { PidFile } from "../../setup/process/pid_file.ts";
import { findShortcomings, readPlatform } from "../../setup/process/platform.ts";
import { handleSignals, refuseDebugger } from "../../setup/process/signals.ts";
import { describeReload } from "../../options/reload.ts";
import { summarizeRing } from "../../options/ring_summary.ts";
import { confVariables } from "../../options/settings.ts";
import { describeStats } from "../../../core/admin/stats_table.ts";
import { type Logger, messageOf, type Severity } from "../../../core/system/logger.ts";
import { evenTokens } from "../../../core/ring/even_tokens.ts";
import { seedVariables } from "../../../gossip/seeds/mod.ts";
import { openDataFiles } from "../../setup/workers/data_files.ts";
import type { Conf } from "../../options/schema.ts";
import { startStaticNode } from "../../setup/static_node.ts";
import { version } from "../../setup/node_options.ts";
import { onSignal } from "../../setup/process/early_signals.ts";
import { notifySystemd, WAITING_MS } from "../../setup/process/systemd.ts";
import { StartingPort } from "../../setup/stats_port.ts";
import { WatchdogThread } from "../../setup/process/watchdog.ts";

/** A node, or the supervisor of several workers. */
interface Running extends Pick<RunningNode, "addresses" | "stop" | "finished" | "reload" | "reloadCertificates"> {
  readonly keyCount: number | undefined;
  /** A supervisor has none. */
  readonly node?: RunningNode["node"];
  whyStopped?(): string | undefined;
  /** A node with `host` completes its configuration when it joins. */
  readonly joined?: (JoinFacts & { readConf(): Promise<Conf> }) | undefined;
}

interface NamedConf extends ParsedConf {
  /** Warnings about unprotected ports and about secret files. */
  readonly warnings: readonly string[];
  /** The file name, or the name of the built-in configuration. */
  readonly source: string;
  readonly hasDefaultData: boolean;
  /** Reloads the configuration. Throws a ConfError if it is invalid. */
  readAgain(): Promise<Conf>;
}

function printError(text: string): void {
  console.error(`dynomite: ${text}`);
}

/** True if the log goes to stderr. Containers and systemd merge stdout into it, so both must then have its format. */
function logsToStderr(flags: Flags): boolean {
  return flags.output === undefined && !flags.daemonize && !flags.testConf;
}
function jsonLine(severity: Severity, text: string): string {
  return formatJson({ timestamp: Date.now(), severity, text, fields: {} }).trimEnd();
}

function describeCheck(source: string, result: "valid" | "invalid"): string {
  return source === COMMAND_LINE ? `the options are ${result}` : `configuration file '${source}' syntax is ${result}`;
}

/** Runs the program with these command-line arguments, and returns its exit code. */
export async function runProgram(args: readonly string[]): Promise<number> {
  hideCredentials(args);
  let flags: Flags;
  try {
    flags = parseFlags(args);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    printError(error.message);
    const { shortUsage } = await import("../help.ts");
    console.error(`${shortUsage()}\nTry 'dynomite --help'.`);
    return 1;
  }
  if (flags.workerChild) {
    const { Worker } = await import("../../setup/workers/worker.ts");
    const worker = new Worker();
    exitOnUnhandledErrors(worker.logger);
    return await worker.run();
  }
  if (flags.help || flags.version || flags.describeStats) {
    const { describeBriefly, describeUsage } = await import("../help.ts");
    const commit = programCommit();
    console.log(`This is dynomite-${version}${commit ? ` (commit ${commit})` : ""}`);
    if (flags.help) console.log(`\n${flags.helpOptions ? describeUsage() : describeBriefly()}`);
    if (flags.describeStats) console.log(`\n${describeStats().trimEnd()}`);
    return 0;
  }
  if (flags.generateTokens !== undefined) {
    console.log(evenTokens(flags.generateTokens).join("\n"));
    return 0;
  }
  if (flags.generateCluster !== undefined) return await generateCluster(flags, flags.generateCluster);
  raiseDescriptorLimit();
  readKernelSettings();
  const named = await readConf(flags);
  if (named === undefined) return 1;
  if (flags.testConf) {
    for (const line of [...flags.notices, ...named.notices, ...named.warnings]) console.error(line);
    for (const rack of summarizeRing(named.conf).racks) console.log(rack);
    printError(describeCheck(named.source, "valid"));
    return 0;
  }
  if (!flags.daemonize || flags.daemonChild) return await runNode(flags, named);
  if (flags.output === undefined) printError("the daemon will have no log; set a log file with -o");
  return await startDaemon(args, [...seedVariables, confVariables]);
}

async function generateCluster(flags: Flags, datacenters: readonly DatacenterLayout[]): Promise<number> {
  const { readHosts, writeCluster } = await import("../../cluster/write.ts");
  const { outputDir = ".", tokensPerNode, settings, tls: hasTls, redisCluster } = flags;
  try {
    const request = { datacenters, hosts: await readHosts(flags.hosts), tokensPerNode, settings, hasTls, redisCluster };
    const nodes = await writeCluster(request, outputDir);
    for (const { path, host, values } of nodes) console.log(`${path}  on ${host}, clients on ${values.listen}`);
    const { conf } = await loadConf(nodes[0]!.path);
    for (const line of [...findWeaknesses(conf), ...findOpenPorts(conf)]) console.error(line);
    return 0;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    for (const line of error.message.split("\n")) printError(line);
    return 1;
  }
}

/** The configuration with the flags applied, or undefined after printing its errors. */
async function readConf(flags: Flags): Promise<NamedConf | undefined> {
  const load = () => loadProgramConf(flags.options);
  try {
    const { conf: written, notices, warnings: ofSecrets, source, hasDefaultData } = await load();
    const isBesideOthers = flags.port !== undefined && flags.confFile === undefined && !flags.testConf &&
      written.host === undefined;
    const ports = isBesideOthers ? choosePorts(written, flags.statsPort !== undefined) : undefined;
    const conf = { ...written, ...ports?.addresses };
    const readAgain = async () => ({ ...(await load()).conf, ...ports?.addresses });
    const mistakes = summarizeRing(conf).mistakes.map((text) => `${source}: dyn_seeds: ${text}`);
    const warnings = [...ofSecrets, ...findOpenPorts(conf).map((text) => `${source}: ${text}`)];
    return {
      conf,
      notices: [...notices, ...mistakes, ...findWeaknesses(conf), ...ports?.notices ?? []],
      warnings,
      source,
      hasDefaultData,
      readAgain,
    };
  } catch (error) {
    if (!(error instanceof ConfError)) throw error;
    if (logsToStderr(flags) && await asksForJsonLog(flags.options)) {
      console.error(jsonLine("error", `failed to start: ${error.message}`));
    } else {
      console.error(error.message);
      const isInFile = error.problems.some(({ source = error.source }) => source === error.source);
      printError(describeCheck(isInFile ? error.source : COMMAND_LINE, "invalid"));
    }
    return undefined;
  }
}

/** Runs a node until a signal stops it. */
async function runNode(flags: Flags, named: NamedConf): Promise<number> {
  const { conf, notices, warnings, source, readAgain } = named;
  // The parent of a daemon reads its stdout; its stderr is closed.
  const printFailure = (reason: string) =>
    printLine(flags.daemonChild ? Deno.stdout : Deno.stderr, `dynomite: failed to start: ${reason}`);
  let output: LogOutput;
  try {
    output = flags.output !== undefined ? fileOutput(flags.output) : flags.daemonChild ? noOutput() : stderrOutput();
  } catch (error) {
    await printFailure(`log file ${flags.output}: ${messageOf(error)}`);
    return 1;
  }
  const log = new Log(output, flags.verbosity, conf.logFormat);
  const printsJson = logsToStderr(flags) && conf.logFormat === "json";
  let pidFile: PidFile | undefined;
  let node: Running | undefined;
  let missedReload = false;
  const waiting = Promise.withResolvers<void>();
  let status: string | undefined;
  const starting = new StartingPort(log, (reason) => {
    waiting.resolve();
    const giveUp = () => void (starting.isWaiting && notifySystemd(status!, true, log));
    if (status === undefined) Deno.unrefTimer(setTimeout(giveUp, WAITING_MS));
    void notifySystemd(status = `waiting to join: ${reason}`, false, log);
  });
  // A static node waits only with a damaged file.
  if (conf.host === undefined) starting.onWaiting(undefined);
  else waiting.resolve();
  addEventListener("unload", () => pidFile?.remove());
  addEventListener("unload", () => log.queue.flushAtExit());
  exitOnUnhandledErrors(log);
  const reload = async () => {
    if (node === undefined) throw new Error("the node is starting");
    return await reloadNode(node, node.joined?.readConf ?? readAgain, log);
  };
  refuseDebugger();
  handleSignals(releaseMemoryWhenIdle(onSignal, () => node?.node?.insight.countClientWork() ?? 0), log, {
    stop: (code) => {
      if (node !== undefined) return void node.stop();
      if (starting.isWaiting) log.notice("stopped: this node was waiting to join");
      Deno.exit(starting.isWaiting ? 0 : code);
    },
    reload: () => node === undefined ? void (missedReload = true) : void reload().catch(() => {}),
    exit: (code) => Deno.exit(code),
  });
  try {
    using _lock = named.hasDefaultData ? lockDefaultData() : undefined;
    if (flags.pidFile !== undefined) pidFile = PidFile.create(flags.pidFile);
    if (conf.server.kind === "embedded" && conf.server.path !== undefined) readPageCaches();
    const platform = readPlatform();
    const watchdog = conf.workers > 1 ? undefined : new WatchdogThread({
      log: () => ({ format: log.format, path: flags.output }),
      logger: log,
      proxyOffset: flags.proxyOffset,
    });
    // From here on, only a supervisor of workers needs the permission to run programs.
    if (conf.workers === 1) await Deno.permissions.revoke({ name: "run" });
    for (const notice of [...flags.notices, ...notices]) log.notice(notice);
    for (const warning of warnings) log.warn(warning);
    const inputEnd = flags.stopWithStdin ? endOfInput() : undefined;
    // A node may wait for its cluster indefinitely, so it then exits at once. Others finish starting first.
    void inputEnd?.then(() => waiting.promise).then(() => node ?? Deno.exit(0));
    await log.queue.flush();
    log.queue.isStarting = true;
    node = await start(flags, conf, log, reload, watchdog, starting);
    log.queue.isStarting = false;
    void inputEnd?.then(() => node!.stop());
    for (const line of findShortcomings(node.joined?.conf ?? conf, platform)) log.warn(line);
    log.notice("ready for clients on {address}: dynomite {version}, pid {pid}", {
      address: node.addresses.listen,
      version,
      pid: Deno.pid,
    });
    const banner = [
      startBanner(version, source, node.joined?.conf ?? conf, node.addresses, node.keyCount).trimEnd(),
      ...node.joined === undefined ? [] : joinHints(node.joined),
    ].join("\n");
    await log.queue.flush();
    await printLine(Deno.stdout, printsJson ? jsonLine("notice", banner) : banner);
    if (flags.daemonChild) reportReady();
    await notifySystemd(`accepting clients on ${node.addresses.listen}`, true, log);
    if (missedReload) await reload().catch(() => {});
    await node.finished;
    const refusal = node.whyStopped?.();
    if (refusal !== undefined) {
      log.error("stopped: {reason}", { reason: refusal });
      return 1;
    }
    log.notice("stopped: all requests were answered");
    return 0;
  } catch (error) {
    const reason = messageOf(error);
    // Print the reason, and also log it unless that would repeat it on stderr.
    if (!logsToStderr(flags) || printsJson) log.error("failed to start: {reason}", { reason });
    await log.queue.flush();
    if (!printsJson) await printFailure(reason);
    return 1;
  } finally {
    pidFile?.remove();
    await log.close();
  }
}

/** Reloads the configuration. Logs and returns the changes; logs and throws if the configuration is invalid. */
async function reloadNode(node: Running, read: () => Promise<Conf>, log: Log): Promise<string> {
  try {
    const conf = await read();
    const reloaded = await node.reload(conf);
    log.format = conf.logFormat;
    const changes = describeReload(reloaded);
    log[reloaded.needsRestart.length > 0 ? "warn" : "notice"]("configuration reloaded: {changes}", { changes });
    return changes;
  } catch (error) {
    log.error("can't use the new configuration, still using the old one: {reason}", { reason: messageOf(error) });
    // Renewed certificates are loaded even if the configuration is invalid.
    await node.reloadCertificates();
    throw error;
  }
}

/** Workers have their own watchdogs, so `watchdog` is undefined if there are several. */
async function start(
  flags: Flags,
  conf: Conf,
  log: Log,
  reload: () => Promise<string>,
  watchdog: WatchdogThread | undefined,
  starting: StartingPort,
): Promise<Running> {
  if (watchdog === undefined) {
    const { Supervisor } = await import("../../setup/workers/supervisor.ts");
    const supervisor = new Supervisor(conf, log, reload);
    await supervisor.start(flags.options, flags.proxyOffset, starting);
    return supervisor;
  }
  (await openDataFiles(conf, log)).close();
  const overrides = { logger: log, logLevel: log, reload };
  if (conf.host !== undefined) {
    const { JoinedNode } = await import("../../setup/join/joined_node.ts");
    const { thisMachine } = await import("../../setup/join/machine.ts");
    return await JoinedNode.start(flags.options, overrides, thisMachine(flags.proxyOffset, watchdog, starting));
  }
  const running = await startStaticNode(conf, overrides, { watchdog, progress: starting, hasDefaultFiles: true });
  return Object.assign(running, { keyCount: running.node.dataStore.keyCount?.() });
}

async function endOfInput(): Promise<void> {
  const bytes = new Uint8Array(64);
  while (await Deno.stdin.read(bytes) !== null);
}

/** An unhandled error is a bug: the node logs it and exits, because its state may be inconsistent. */
function exitOnUnhandledErrors(log: Logger): void {
  const exit = (error: unknown) => {
    log.error("internal error, exiting: {reason}", {
      reason: error instanceof Error ? error.stack ?? error.message : String(error),
    });
    Deno.exit(1);
  };
  addEventListener("error", (event) => {
    event.preventDefault();
    exit(event.error);
  });
  addEventListener("unhandledrejection", (event) => {
    event.preventDefault();
    exit(event.reason);
  });
}
