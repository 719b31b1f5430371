/** `dynomite torture`: its flags, and what it prints. */
import { onSignal } from "../../setup/process/early_signals.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { ClusterError } from "../../cluster/plan.ts";
import type { LocalCommand } from "../../cli/shared/command.ts";
import { FlagError, type FlagRow, numberArgument } from "../../cli/shared/getopt.ts";
import { consistency, integer, oneOf, text } from "../../options/value_types.ts";
import { datacentersLayout, staticHomesLayout } from "./datacenters_layout.ts";
import { formatSeconds } from "./format_time.ts";
import { canJoin, joinLayout } from "./join_layout.ts";
import { WORKERS_MAX } from "./ports.ts";
import { productionLayout } from "./production_layout.ts";
import { homesLayout, stretchedLayout, successorsLayout } from "./region_layouts.ts";
import { describeResults, describeVerdict, hasPassed } from "./report.ts";
import { startCommand, Torture } from "./torture.ts";

const layouts = {
  join: joinLayout,
  production: productionLayout,
  datacenters: datacentersLayout,
  homes: homesLayout,
  successors: successorsLayout,
  "static-homes": staticHomesLayout,
  stretched: stretchedLayout,
};
type LayoutName = keyof typeof layouts;
const isStatic = (name: LayoutName | undefined) => name === "datacenters" || name === "static-homes";

export interface TortureFlags {
  readonly minutes: number;
  readonly seconds: number;
  readonly layout: LayoutName;
  readonly seed: number;
  readonly clients: number;
  readonly nodesPerRack: number;
  readonly workers: number;
  readonly redisServer: string;
  readonly memcached: true;
  readonly memcachedServer: string;
  readonly level: Consistency;
  readonly onlySick: true;
  readonly backup: true;
  readonly keep: true;
}

const defaults = { minutes: 1, clients: 24, nodesPerRack: 1, workers: 1, level: Consistency.Quorum };
const RESTORES = 20;
const SEED_MAX = 2 ** 32 - 1;

const flags: readonly FlagRow[] = [
  {
    short: "m",
    long: "minutes",
    field: "minutes",
    argument: numberArgument(integer(1, 60)),
    doc: `for how many minutes faults are injected (default: ${defaults.minutes})`,
  },
  {
    long: "seconds",
    wholeName: true,
    argument: numberArgument(integer(1, 3_600)),
    doc: "the duration in seconds; overrides --minutes",
  },
  {
    short: "s",
    long: "seed",
    field: "seed",
    argument: numberArgument(integer(0, SEED_MAX)),
    doc: "seed of the fault schedule (default: random, and printed). The timing of the nodes depends on the machine",
  },
  {
    long: "clients",
    field: "clients",
    argument: numberArgument(integer(2, 200)),
    doc: `the number of clients, divided among the datacenters (default: ${defaults.clients})`,
  },
  {
    long: "layout",
    wholeName: true,
    argument: { shown: "NAME", type: oneOf(Object.keys(layouts)) },
    doc: "join: a standard cluster. production: the same with host names, TLS for " +
      "clients and a restricted user. datacenters: two datacenters of three racks, from " +
      "configuration files. homes: three datacenters, whose clients share keys with a home. successors: " +
      "the same with --then. static-homes: datacenters, with such keys. stretched: three racks in different regions (default: join, if the runtime supports --host)",
  },
  {
    long: "nodes-per-rack",
    field: "nodesPerRack",
    argument: numberArgument(integer(1, 2)),
    doc:
      `with 2, transactions use keys of several nodes, and ring changes move keys (default: ${defaults.nodesPerRack})`,
  },
  {
    long: "workers",
    argument: numberArgument(integer(1, WORKERS_MAX)),
    doc: `the number of workers of each node of a standard cluster (default: ${defaults.workers})`,
  },
  {
    long: "redis-server",
    field: "redisServer",
    argument: { shown: "PROGRAM", type: text },
    doc: "run each node with --host in front of its own server, such as redis-server or valkey-server " +
      "(default: the embedded engine)",
  },
  { long: "memcached", wholeName: true, doc: "test a standard Memcached cluster" },
  {
    long: "memcached-server",
    wholeName: true,
    argument: { shown: "PROGRAM", type: text },
    doc: "like --memcached, with each node in front of its own server, such as memcached",
  },
  {
    short: "l",
    long: "level",
    field: "level",
    argument: { shown: "LEVEL", type: consistency },
    doc: `consistency level of reads and writes (default: ${
      consistency.format(defaults.level)
    }): ${consistency.expected}`,
  },
  {
    long: "only-sick",
    field: "onlySick",
    wholeName: true,
    doc: "inject only faults that leave a node unhealthy but not dead, such as a blocked port or repeated stalls. " +
      "Each lasts 12 s; --minutes 2 covers all kinds",
  },
  {
    long: "backup",
    wholeName: true,
    doc: `also run backup --follow, kill it now and then, and check restores to ${RESTORES} random moments`,
  },
  {
    short: "k",
    long: "keep",
    field: "keep",
    doc: "keep the logs and data of the nodes; after a failure they are always kept",
  },
];

async function chooseLayout(given: LayoutName | undefined): Promise<LayoutName> {
  if (isStatic(given) || await canJoin()) return given ?? "join";
  const reason = `nodes with --host need Deno 2.9 or later, and this is Deno ${Deno.version.deno}`;
  if (given !== undefined) throw new FlagError(`option --layout: ${reason}; expected datacenters`);
  console.log(`${reason}; using --layout datacenters`);
  return "datacenters";
}

export const torture: LocalCommand<TortureFlags> = {
  isLocal: true,
  flags,
  details: "It also checks linearizability, and reports the availability during each fault. Exits with 0 if the " +
    "guarantees of the level have held, otherwise with 1.",
  async run({ keep, backup, onlySick, redisServer, memcachedServer, ...given }) {
    const { minutes, clients, nodesPerRack, workers, level } = { ...defaults, ...given };
    const { seconds = minutes * 60 } = given;
    const layoutName = await chooseLayout(given.layout);
    if (redisServer !== undefined && isStatic(layoutName)) {
      throw new FlagError(`option --redis-server: needs a layout with --host, got ${layoutName}`);
    }
    if (workers > 1 && (isStatic(layoutName) || redisServer !== undefined)) {
      throw new FlagError("option --workers: needs a layout with --host, without --redis-server");
    }
    const memcached = given.memcached || memcachedServer !== undefined ? { server: memcachedServer } : undefined;
    if (memcached !== undefined) {
      const conflict = Object.entries({
        [`--layout ${layoutName}`]: layoutName !== "join" &&
          (memcachedServer !== undefined || layoutName === "production" || isStatic(layoutName)),
        "--redis-server": redisServer !== undefined,
        "--backup, because Memcached has no continuous backup": backup,
        "--workers": workers > 1 && memcachedServer !== undefined,
      }).find(([, isGiven]) => isGiven);
      const flag = memcachedServer === undefined ? "--memcached" : "--memcached-server";
      if (conflict !== undefined) throw new FlagError(`option ${flag}: can't be combined with ${conflict[0]}`);
    }
    if (backup && level === Consistency.One) {
      throw new FlagError("option --backup: needs a quorum level, because dc_one acknowledges uncommitted writes");
    }
    const layout = await layouts[layoutName]({ level, nodesPerRack, workers, redisServer, memcached });
    const seed = given.seed ?? crypto.getRandomValues(new Uint32Array(1))[0]!;
    const folder = await Deno.makeTempDir({ prefix: "dynomite_torture_" });
    const run = new Torture(
      { durationMs: seconds * 1000, seed, clients, layout, level, folder, onlySick, restores: backup && RESTORES },
      (line) => console.log(line),
    );
    let isInterrupted = false;
    const stop = () => {
      isInterrupted = true;
      void run.stop();
    };
    const signals = Deno.build.os === "windows" ? ["SIGINT"] as const : ["SIGINT", "SIGTERM", "SIGHUP"] as const;
    const handlers = signals.map((signal) => onSignal(signal, stop));
    let hasFailed = true;
    try {
      console.log(`seed ${seed}: starting ${layout.summary}, ${clients} clients, ${consistency.format(level)}`);
      const startedAt = performance.now();
      const results = await run.run();
      if (results === undefined) {
        console.log("interrupted; all nodes are stopped");
        hasFailed = run.hasFailures;
        return 130;
      }
      hasFailed = !hasPassed(results);
      const time = formatSeconds(performance.now() - startedAt);
      console.log(["", `${describeVerdict(results)} (${time})`, "", ...describeResults(results)].join("\n"));
      const options = `--layout ${layoutName} --seconds ${seconds} --seed ${seed} --clients ${clients} ` +
        `--level ${consistency.format(level)}${nodesPerRack > 1 ? ` --nodes-per-rack ${nodesPerRack}` : ""}` +
        (onlySick ? " --only-sick" : "") + (backup ? " --backup" : "") +
        (workers > 1 ? ` --workers ${workers}` : "") +
        (given.memcached ? " --memcached" : "") +
        (memcachedServer === undefined ? "" : ` --memcached-server ${memcachedServer}`) +
        (redisServer === undefined ? "" : ` --redis-server ${redisServer}`);
      if (hasFailed) console.log(`\nto repeat the faults: ${startCommand} torture ${options}`);
      return hasFailed ? 1 : 0;
    } catch (error) {
      if (isInterrupted) return 130;
      if (!(error instanceof ClusterError)) throw error;
      console.error(`dynomite torture: ${error.message}`);
      return 1;
    } finally {
      for (const handler of handlers) handler[Symbol.dispose]();
      if (hasFailed || keep) console.log(`\nlogs and data of the nodes: ${folder}`);
      else await Deno.remove(folder, { recursive: true });
    }
  },
};
