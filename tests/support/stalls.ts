/** Clusters with `--host` whose nodes a request can stall or crash. */
import { assertEquals } from "@std/assert";
import { startFlags } from "../../conf/setup/process/start_task.ts";
import type { Machine } from "./cluster/machine.ts";
import { RealCluster } from "./cluster/real_cluster.ts";
import { until } from "./program.ts";
import type { RespClient } from "./resp_client.ts";

export const SECRET = "0123456789abcdef0123456789abcdef01234567";
const pathOf = (path: string) => new URL(path, import.meta.url).pathname;
export const faultyProgram = [
  Deno.execPath(),
  "run",
  "--no-prompt",
  `--config=${pathOf("../../deno.json")}`,
  ...startFlags,
  pathOf("./faulty_program.ts"),
];

export function startCluster(flagsOf: (index: number) => string, program?: readonly string[]): Promise<RealCluster> {
  return new RealCluster().setUp(async (cluster) => {
    const machines = ["a", "b", "c"].map((letter, index) => {
      const machine = cluster.get(letter);
      machine.program = program ?? machine.program;
      const join = "--join a.example,b.example,c.example";
      return machine.start(`--host ${letter}.example --data node.db --secret ${SECRET} ${join} ${flagsOf(index)}`);
    });
    await Promise.all(machines.map((machine) => machine.ready()));
    await machines[0]!.reports(/^healthy: dc1 has 3 /);
  });
}

/** The primary of the first shard, and then the other nodes. */
export async function byRole({ nodes }: RealCluster): Promise<[Machine, Machine, Machine]> {
  const { primary } = JSON.parse((await nodes[0]!.fetch("/topology")).body).placements[0];
  const rankOf = ({ peerAddress }: Machine) => peerAddress === primary ? 0 : 1;
  return nodes.toSorted((a, b) => rankOf(a) - rankOf(b)) as [Machine, Machine, Machine];
}

export async function connect(machine: Machine): Promise<{ client: RespClient; address: string }> {
  const client = await machine.connect();
  return { client, address: /addr=(\S+)/.exec((await client.call("CLIENT", "INFO")).text)![1]! };
}
/** The reply as text; empty if the connection has ended. */
export function ask(client: RespClient, ...words: (string | number)[]): Promise<string> {
  return client.call(...words).then(({ text }) => text, () => "");
}

export async function exitCodeOf(machine: Machine): Promise<number> {
  await until(`${machine.name} has exited`, () => !machine.isRunning);
  return await machine.ended;
}

export async function eventOf(machine: Machine): Promise<string> {
  let texts: string[] = [];
  await until("the request has an event", async () => {
    const events: { text: string }[] = JSON.parse((await machine.fetch("/events")).body);
    return (texts = events.map(({ text }) => text).filter((text) => text.startsWith("refuses "))).length > 0;
  });
  assertEquals(texts.length, 1);
  return texts[0]!;
}
