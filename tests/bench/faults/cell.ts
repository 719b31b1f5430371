/**
 * `cell.ts SYSTEM SECONDS FAULT RATE` measures one cell of the table on a new cluster, with `RATE` requests per second,
 * and prints it as JSON. `cell.ts SYSTEM SECONDS` prints the capacity instead, in requests per second. mod.ts runs it in
 * its own network and process namespaces, so it reaches no other host, and its servers end with it.
 */
import { assert, assertEquals } from "@std/assert";
import {
  type Availability,
  availabilityOf,
  countChanges,
  SERVED_MS,
} from "../../../conf/tools/torture/availability.ts";
import { sleep } from "../../../core/system/clock.ts";
import type { Machine } from "../../support/cluster/machine.ts";
import { NamespaceCluster } from "../../support/cluster/namespaces.ts";
import { DnsServer } from "../../support/dns_server.ts";
import { until } from "../../support/until.ts";
import { CONNECTIONS, Load } from "./clients.ts";
import { type Fault, faults, outputOf, type Scene } from "./faults.ts";
import { type Member, type System, systems } from "./systems.ts";

export interface Cell extends Availability {
  /** The median latency at the end; absent if most of those requests failed or had no reply. */
  readonly medianMs?: number | undefined;
  readonly changes: number;
}

const POLL_MS = 100;
/** The load runs for this long before the fault, so that requests are in flight. */
const LEAD_MS = 500;
const END_MS = 3_000;

/** Gives the machines two name servers, and returns the first. */
async function serveNames(network: NamespaceCluster, machines: readonly Machine[]): Promise<DnsServer> {
  const second = network.gateway.replace(/\d+$/, "254");
  await outputOf("ip", "addr", "add", `${second}/32`, "dev", "lo");
  const servers = [network.gateway, second].map((address) => new DnsServer(address, 53));
  const file = `${network.folder}/resolv.conf`;
  await Deno.writeTextFile(file, servers.map(({ address }) => `nameserver ${address.ipAddr}\n`).join(""));
  for (const machine of machines) {
    for (const { zones } of servers) zones.set(`${machine.name}.example`, { A: [machine.host] });
    await machine.shell(`mount --bind ${file} /etc/resolv.conf`);
  }
  return servers[0]!;
}

/** Waits until all members are ready and agree on the primary. Returns its host. */
async function awaitPrimary(members: readonly Member[]): Promise<string> {
  const viewOf = async (member: Member) => await member.isReady() ? await member.primary() : undefined;
  let views: (string | undefined)[] = [];
  await until("the cluster is ready", async () => {
    await sleep(POLL_MS);
    views = await Promise.all(members.map((member) => viewOf(member).catch(() => undefined)));
    return views.every((view) => view !== undefined && view === views[0]);
  });
  return views[0]!;
}

function startLoads(members: readonly Member[], batchesPerSecond: number, stack: DisposableStack): readonly Load[] {
  const clients = members.flatMap(({ clients }) => clients);
  return clients.map((send) => stack.use(new Load(batchesPerSecond / clients.length, send)));
}

/**
 * Each connection sends its next batch after the reply to the last one. Returns the batches per second in the
 * `durationMs` after the warm-up.
 */
async function saturate(members: readonly Member[], warmUpMs: number, durationMs: number): Promise<number> {
  const fromMs = performance.now() + warmUpMs;
  let batches = 0;
  const repeat = async (send: () => Promise<unknown>) => {
    while (performance.now() < fromMs + durationMs) {
      await send();
      if (performance.now() >= fromMs) batches++;
    }
  };
  const clients = members.flatMap(({ clients }) => clients);
  await Promise.all(clients.flatMap((send) => Array.from({ length: CONNECTIONS }, () => repeat(send))));
  return batches * 1000 / (performance.now() - fromMs);
}

async function observe(fault: Fault, scene: Scene, primary: string, batchesPerSecond: number): Promise<Cell> {
  using stack = new DisposableStack();
  const clients = startLoads(scene.healthy, batchesPerSecond, stack).map(({ attempts }) => attempts);
  await sleep(LEAD_MS);
  const fromMs = performance.now();
  const toMs = fromMs + scene.durationMs;
  const watch = async (member: Member) => {
    const views: (string | undefined)[] = [primary];
    for (; performance.now() < toMs; await sleep(POLL_MS)) views.push(await member.primary().catch(() => undefined));
    return countChanges(views);
  };
  const awaitReplies = async () => {
    await sleep(scene.durationMs);
    const open = clients.flat().filter(({ startMs, successMs }) => startMs < toMs && successMs === Infinity);
    const isOpen = () => open.some(({ successMs }) => successMs === Infinity);
    while (isOpen() && performance.now() < toMs + SERVED_MS) await sleep(POLL_MS);
  };
  const [changes] = await Promise.all([Promise.all(scene.healthy.map(watch)), fault.inject(scene), awaitReplies()]);
  const latencies = clients.flat().filter(({ startMs }) => startMs >= toMs - END_MS && startMs < toMs)
    .map(({ startMs, successMs }) => successMs - startMs).sort((a, b) => a - b);
  const medianMs = latencies[latencies.length >> 1];
  return {
    ...availabilityOf(clients, fromMs, toMs),
    medianMs: medianMs === Infinity ? undefined : medianMs,
    changes: Math.max(...changes),
  };
}

async function measure(
  system: System,
  durationMs: number,
  fault: Fault | undefined,
  rate: number,
): Promise<Cell | number> {
  assertEquals(await outputOf("ip", "route"), "", "expected a private network; run deno task bench faults");
  await outputOf("ip", "link", "set", "lo", "up");
  const network = await NamespaceCluster.create();
  const machines = [await network.addMachine("a"), await network.addMachine("b"), await network.addMachine("c")];
  const firstNameServer = await serveNames(network, machines);
  const cluster = new Map(machines.map((one) => [fault?.usesNames ? `${one.name}.example` : one.host, one]));
  const members = [...cluster].map(([host, machine]) => system.start(machine, host, cluster));
  return await network.explain(async () => {
    await awaitPrimary(members);
    if (fault === undefined) return system.batchSize * await saturate(members, system.warmUpMs, durationMs);
    await fault.prepare?.(members[0]!);
    await saturate(members, system.warmUpMs, 0);
    const host = await awaitPrimary(members);
    const primary = members.find(({ machine }) => machine === cluster.get(host));
    assert(primary !== undefined, `unknown primary ${host}`);
    const healthy = [primary, ...members.filter((member) => member !== primary)];
    const victim = fault.hitsFollower ? healthy.pop()! : healthy.shift()!;
    return await observe(
      fault,
      { victim, healthy, peerPort: system.peerPort, firstNameServer, durationMs },
      host,
      rate / system.batchSize,
    );
  });
}

if (import.meta.main) {
  const [system, seconds, fault = "", rate] = Deno.args;
  console.log(JSON.stringify(await measure(systems[system!]!, Number(seconds) * 1000, faults[fault], Number(rate))));
  Deno.exit(0);
}
