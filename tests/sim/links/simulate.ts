/** Whole nodes in two or three regions, on slow links. Its rules are about rates, and not only about arrival. */
import { LARGE_BYTES } from "../../../core/lib/large_buffers.ts";
import { PACKET_BYTES } from "../../support/sim_packets.ts";
import type { Violation } from "../../support/sim_world.ts";
import { captureConsole } from "../operator/simulate.ts";
import type { Episode, Plan, ViolationKind } from "./plan.ts";
import { LinksWorld, STEADY_SHARE } from "./world.ts";

/** A burst keeps its link busy for this long. */
const BURST_MS = 6_000;
/** The time for reconnecting, or for a relay to step in. */
const BEGIN_MS = 2_500;
const LAG_MS = 1_000;
/** How long a link may take to notice that its connection for bulk traffic carries nothing. */
const FORGOTTEN_MS = 12_000;

export async function simulate(
  plan: Plan,
  seed: number,
  print?: (line: string) => void,
): Promise<readonly Violation<ViolationKind>[]> {
  const world = new LinksWorld(plan, seed, print);
  using _output = captureConsole(() => {});
  await world.run(run(world), 3_600_000, () => world.has("crash"));
  return world.violations;
}

async function run(world: LinksWorld): Promise<void> {
  world.trace(JSON.stringify(world.plan));
  await world.build();
  const stop = world.startClients();
  for (const episode of world.plan.episodes) {
    world.trace(`episode ${episode}`);
    await runners[episode](world);
    await world.sleep(BEGIN_MS);
    await checkLag(world);
  }
  await stop();
  await world.sleep(LAG_MS);
  for (const region of world.regions) {
    using client = await world.connect(region);
    const count = Number(await world.must(client, "GET", "counter"));
    if (count !== world.increments) world.report("lost-write", `${region} has ${count} of ${world.increments}`);
    for (const other of world.regions.filter((other) => other !== region)) {
      const { writes, bytes, ms } = world.backlog(region, other);
      if (writes + bytes! + ms > 0) world.report("figures", `${region} says that ${other} lacks ${writes} writes`);
    }
  }
}

const burstBytesOf = ({ plan }: LinksWorld) => plan.bytesPerSecond * BURST_MS / 1000;
const pairOf = (world: LinksWorld) => world.chance(0.5) ? ["eu", "us"] as const : ["us", "eu"] as const;

const runners: Readonly<Record<Episode, (world: LinksWorld) => Promise<void>>> = {
  async burst(world) {
    const [[from, to], bytes] = [pairOf(world), burstBytesOf(world)];
    const relayed = world.carried.get(`${to} ap`) ?? (() => 0);
    const before = relayed();
    await world.write(from, bytes);
    await checkCatchUp(world, from, to, bytes, 0);
    if (relayed() - before > bytes / 2) world.report("sent-twice", `${relayed() - before} bytes of ${bytes}`);
  },
  async cut(world) {
    const [bytes, since] = [burstBytesOf(world), world.clock.now()];
    world.isHomeLinked = false;
    world.cut("us");
    await Promise.all([
      world.write("eu", bytes),
      world.write("us", bytes),
      world.sleep(2000 + world.random.below(6000)),
    ]);
    const [cutMs, reported] = [world.clock.now() - since, world.backlog("eu", "us")];
    if (Math.abs(reported.ms - cutMs) > LAG_MS || reported.bytes! < bytes || reported.bytes! > 1.5 * bytes) {
      world.report("figures", `${JSON.stringify(reported)} after ${bytes} bytes in ${cutMs} ms`);
    }
    world.cut();
    const total = bytes + STEADY_SHARE * world.plan.bytesPerSecond * cutMs / 1000;
    await Promise.all([
      checkCatchUp(world, "eu", "us", total, BEGIN_MS),
      checkCatchUp(world, "us", "eu", total, BEGIN_MS),
      world.sleep(BEGIN_MS).then(() => world.isHomeLinked = true),
    ]);
  },
  async relay(world) {
    const [[from, to], bytes] = [pairOf(world), burstBytesOf(world)];
    world.isHomeLinked = false;
    world.partition((a, b) => a.flags.datacenter === from && b.flags.datacenter === to);
    await world.write(from, bytes);
    // The relay's link also carries the steady writes of the origin.
    await checkCatchUp(world, from, to, bytes / (1 - 2 * STEADY_SHARE), BEGIN_MS);
    await world.sleep(LAG_MS);
    for (const region of [from, "ap"]) {
      const { ms } = world.backlog(region, to);
      if (ms < LAG_MS / 2 || ms > BURST_MS) world.report("figures", `${region} reports a lag of ${ms} ms for ${to}`);
    }
    world.cut();
    await world.sleep(BEGIN_MS);
    world.isHomeLinked = true;
  },
  async large(world) {
    const [from, to] = pairOf(world);
    using client = await world.connect(from);
    await world.must(client, "SET", "large", world.noise(LARGE_BYTES + 1000));
    await checkCatchUp(world, from, to, LARGE_BYTES, 0);
    // A relay can't tell that the value is on its way, and sends it too.
    if (world.regions.length > 2) await world.sleep(1000 * LARGE_BYTES / world.plan.bytesPerSecond + BEGIN_MS);
  },
  async "large-at-home"(world) {
    using client = await world.connect("us");
    const value = world.noise(LARGE_BYTES + 1000);
    await world.must(client, "SET", "home:large", value);
    if (await world.must(client, "GET", "home:large") !== value) world.report("lost-write", "the large value differs");
    await checkCatchUp(world, "eu", "us", 2 * LARGE_BYTES, 0);
    if (world.regions.length > 2) await world.sleep(1000 * LARGE_BYTES / world.plan.bytesPerSecond + BEGIN_MS);
  },
  async forgotten(world) {
    const { packets, connects } = world.network;
    // Only these connections carry full packets between regions.
    const dropped = new Set<number>();
    const regionOf = (host: string) => world.find(host)?.flags.datacenter;
    packets.rules.push(({ from, to, connection }, bytes) => {
      if (connection < connects && bytes === PACKET_BYTES && regionOf(from) !== regionOf(to)) dropped.add(connection);
      return dropped.has(connection) ? Infinity : 0;
    });
    world.isHomeLinked = false;
    await world.sleep(LAG_MS);
    const bytes = STEADY_SHARE * world.plan.bytesPerSecond * FORGOTTEN_MS / 1000;
    await checkCatchUp(world, "eu", "us", bytes, FORGOTTEN_MS);
    await checkCatchUp(world, "us", "eu", bytes, LAG_MS);
    packets.rules.pop();
    world.isHomeLinked = true;
  },
};

async function checkCatchUp(world: LinksWorld, from: string, to: string, bytes: number, beginMs: number) {
  const limitMs = beginMs + 1000 * bytes / (0.8 * (1 - STEADY_SHARE) * world.plan.bytesPerSecond);
  const ms = await world.timeArrival(from, to, 10 * limitMs);
  world.trace(`${bytes} bytes from ${from} have reached ${to} in ${Math.round(ms)} ms`);
  if (ms > limitMs) world.report("slow-catch-up", `${bytes} bytes from ${from} to ${to} took ${Math.round(ms)} ms`);
}

async function checkLag(world: LinksWorld): Promise<void> {
  for (const from of world.regions) {
    for (const to of world.regions.filter((other) => other !== from)) {
      const reportedMs = world.backlog(from, to).ms;
      const ms = await world.timeArrival(from, to, 60 * LAG_MS);
      if (ms > LAG_MS) world.report("lag", `a write from ${from} took ${Math.round(ms)} ms to ${to}`);
      else if (reportedMs > 2 * LAG_MS) world.report("figures", `${from} reports a lag of ${reportedMs} ms for ${to}`);
    }
  }
}
