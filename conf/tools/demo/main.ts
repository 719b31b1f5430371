/**
 * `deno task cluster`. Exit codes: 0 for --help and after SIGINT, SIGTERM or SIGHUP; 1 if the cluster fails to start or all its
 * nodes have ended.
 */
import { clusterLayout, countNodes, type DatacenterLayout } from "../../cluster/layout.ts";
import { ClusterError } from "../../cluster/plan.ts";
import { formatTable } from "../../cli/shared/text_table.ts";
import { FlagError, type FlagRow, numberArgument, readArguments } from "../../cli/shared/getopt.ts";
import { integer, Problem } from "../../options/value_types.ts";
import { Demo, type DemoNode } from "./demo.ts";
import { controlPortOf, portsOf } from "./ports.ts";

export interface DemoArguments {
  readonly help: boolean;
  readonly datacenters: readonly DatacenterLayout[];
  /** Client port of the first node. */
  readonly port: number;
}

/** Each node is a process of about 90 MB. */
const MAX_NODES = 12;
const defaults = { layout: "dc1:3x1,dc2:3x1", port: 8102 };

const usage = `Usage: npx -y deno task cluster [layout] [--port N]

Starts a cluster on this machine, with one process per node. Ctrl-C stops it, and deletes its data.

  layout       datacenter:RACKSxNODES, separated by commas, at most ${MAX_NODES} nodes (default: ${defaults.layout})
  --port=N     client port of the first node (default: ${defaults.port}); the next nodes follow in steps of 10`;

const options: readonly FlagRow[] = [
  { short: "h", long: "help", doc: "" },
  { short: "p", long: "port", argument: numberArgument(integer(1025, 65000)), doc: "" },
];

/** @throws {FlagError} if an argument is invalid. */
export function parseDemoArguments(args: readonly string[]): DemoArguments {
  let layout: string | undefined;
  const { values } = readArguments(options, args, (argument) => {
    if (layout !== undefined) throw new FlagError(`unexpected argument "${argument}"; expected one layout`);
    layout = argument;
  });
  const datacenters = clusterLayout.parse(layout ?? defaults.layout);
  if (datacenters instanceof Problem) throw new FlagError(`layout: ${datacenters.text}`);
  const nodes = countNodes(datacenters);
  if (nodes > MAX_NODES) throw new FlagError(`layout: expected at most ${MAX_NODES} nodes, got ${nodes}`);
  return { help: values.help === true, datacenters, port: values.port as number | undefined ?? defaults.port };
}

function describeNodes(nodes: readonly DemoNode[]): readonly string[] {
  return formatTable<DemoNode>([
    { title: "NODE", cell: ({ name }) => name },
    { title: "CLIENTS", cell: ({ plan }) => `redis-cli -p ${portsOf(plan).clients}` },
    { title: "DASHBOARD", cell: ({ plan }) => `http://127.0.0.1:${portsOf(plan).stats}/ui` },
    { title: "PID", cell: ({ pid }) => String(pid) },
  ], nodes);
}

async function main(args: readonly string[]): Promise<number> {
  let parsed: DemoArguments;
  try {
    parsed = parseDemoArguments(args);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    console.error(`dynomite: ${error.message}\n\n${usage}`);
    return 1;
  }
  if (parsed.help) {
    console.log(usage);
    return 0;
  }
  const demo = new Demo((line) => console.log(line));
  let interrupted = false;
  const stop = () => {
    interrupted = true;
    void demo.stop();
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) Deno.addSignalListener(signal, stop);
  try {
    await demo.start(parsed.datacenters, parsed.port);
    if (!interrupted) {
      const { stats } = portsOf(demo.nodes[0]!.plan);
      const control = `http://127.0.0.1:${controlPortOf(demo.nodes.map(({ plan }) => plan))}`;
      console.log([
        "",
        ...describeNodes(demo.nodes),
        "",
        "The cluster is ready. A write to any node reaches all racks.",
        `To watch it, run in another terminal: npx -y deno task start top 127.0.0.1:${stats}`,
        ...parsed.datacenters.length === 1 ? [] : [
          `To cut off ${parsed.datacenters[0]!.name}: curl -X POST ${control}/cut, and later ${control}/heal`,
        ],
        "To stop it, press Ctrl-C.",
      ].join("\n"));
    }
    await demo.ended();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (!interrupted) console.error(`dynomite: ${error.message}`);
  } finally {
    await demo.stop();
  }
  if (interrupted) console.log("cluster stopped");
  return interrupted ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main(Deno.args));
