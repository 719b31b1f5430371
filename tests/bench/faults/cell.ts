/**
 * `cell.ts SYSTEM FAULT SECONDS` measures one cell of the table on a new cluster, and prints it as JSON. mod.ts runs it
 * in its own network and process namespaces, so it reaches no other host, and its servers end with it.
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
import { Load } from "./clients.ts";
import { type Fault, faults, outputOf, type Scene } from "./faults.ts";
import { type Member, type System, systems } from "./systems.ts";

export interface Cell extends Availability {
  /** The median latency at the end; absent if most of those requests failed or had no reply. */
  readonly medianMs?: number | undefined;
  readonly changes: number;
}

const REQUESTS_PER_SECOND = 10;
const POLL_MS = 100;
const WARM_UP_MS = 2_000;
const END_MS = 4_000;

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

function startLoads(members: readonly Member[], stack: DisposableStack): readonly Load[] {
  return members.flatMap((member) => [
    stack.use(new Load(REQUESTS_PER_SECOND, (i) => member.read(`key${i % 20}`))),
    stack.use(new Load(REQUESTS_PER_SECOND, (i) => member.write(`key${i % 20}`, "x".repeat(100)))),
  ]);
}

async function warmUp(members: readonly Member[]): Promise<void> {
  using stack = new DisposableStack();
  const loads = startLoads(members, stack);
  await sleep(WARM_UP_MS);
  const works = loads.every(({ attempts }) => attempts.some(({ successMs }) => successMs < Infinity));
  assert(works, "requests fail without a fault");
}

async function observe(fault: Fault, scene: Scene, primary: string): Promise<Cell> {
  using stack = new DisposableStack();
  const clients = startLoads(scene.healthy, stack).map(({ attempts }) => attempts);
  const fromMs = performance.now();
  const toMs = fromMs + scene.durationMs;
  const watch = async (member: Member) => {
    const views: (string | undefined)[] = [primary];
    for (; performance.now() < toMs; await sleep(POLL_MS)) views.push(await member.primary().catch(() => undefined));
    return countChanges(views);
  };
  const [changes] = await Promise.all([
    Promise.all(scene.healthy.map(watch)),
    fault.inject(scene),
    sleep(scene.durationMs + SERVED_MS),
  ]);
  const latencies = clients.flat().filter(({ startMs }) => startMs >= toMs - END_MS && startMs < toMs)
    .map(({ startMs, successMs }) => successMs - startMs).sort((a, b) => a - b);
  const medianMs = latencies[latencies.length >> 1];
  return {
    ...availabilityOf(clients, fromMs, toMs),
    medianMs: medianMs === Infinity ? undefined : medianMs,
    changes: Math.max(...changes),
  };
}

async function measure(system: System, fault: Fault, durationMs: number): Promise<Cell> {
  assertEquals(await outputOf("ip", "route"), "", "expected a private network; run deno task bench faults");
  await outputOf("ip", "link", "set", "lo", "up");
  const network = await NamespaceCluster.create();
  const machines = [await network.addMachine("a"), await network.addMachine("b"), await network.addMachine("c")];
  const firstNameServer = await serveNames(network, machines);
  const cluster = new Map(machines.map((one) => [fault.usesNames ? `${one.name}.example` : one.host, one]));
  const members = [...cluster].map(([host, machine]) => system.start(machine, host, cluster));
  return await network.explain(async () => {
    await awaitPrimary(members);
    await fault.prepare?.(members[0]!);
    await warmUp(members);
    const host = await awaitPrimary(members);
    const primary = members.find(({ machine }) => machine === cluster.get(host));
    assert(primary !== undefined, `unknown primary ${host}`);
    const healthy = [primary, ...members.filter((member) => member !== primary)];
    const victim = fault.hitsFollower ? healthy.pop()! : healthy.shift()!;
    return await observe(fault, { victim, healthy, peerPort: system.peerPort, firstNameServer, durationMs }, host);
  });
}

if (import.meta.main) {
  const [system, fault, seconds] = Deno.args as [string, string, string];
  console.log(JSON.stringify(await measure(systems[system]!, faults[fault]!, Number(seconds) * 1000)));
  Deno.exit(0);
}
