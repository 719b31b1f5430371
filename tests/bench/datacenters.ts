/**
 * What a merged write costs with two datacenters of three nodes: the bytes between them, with IP headers, and the CPU time of
 * all nodes. Needs network namespaces and nftables.
 */
import { assert, assertEquals } from "@std/assert";
import { sleep } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { until } from "../support/until.ts";
import { baselineLauncher, type Launcher, ownLauncher } from "./contenders.ts";
import type { BenchFlags } from "./main.ts";
import { exactCpuTimeUs } from "./process_usage.ts";
import { SampleTable } from "./sample_table.ts";

/** Nodes send fewer heartbeats once they have been idle for a while. */
const [RESTING_MS, IDLE_MS] = [10_000, 5_000];
const BYTES = "bytes between datacenters";
const WORDS = "alpha bravo charlie delta echo foxtrot golf hotel india juliet kilo lima mike oscar papa".split(" ");

/** A pipeline has `depth` writes, and is followed by a pause. */
const loads = [
  { name: "pipelines of 50", depth: 50, writes: 20_000, pauseMs: 0, options: [] },
  { name: "pipelines of 50", depth: 50, writes: 20_000, pauseMs: 0, options: ["XX"] },
  { name: "one every 5 ms", depth: 1, writes: 300, pauseMs: 5, options: [] },
] as const;

/** An order of about 350 bytes. */
function documentOf(random: SeededRandom): string {
  const word = () => WORDS[random.below(WORDS.length)];
  return JSON.stringify({
    id: random.below(1e6),
    user: { name: `${word()} ${word()}`, email: `${word()}${random.below(999)}@example.com`, locale: "en-US" },
    createdAt: new Date(Date.UTC(2027, 0) + 1000 * random.below(3e6)),
    status: ["open", "paid", "shipped"][random.below(3)],
    items: Array.from({ length: 2 + random.below(5) }, () => ({
      sku: `${word()}-${random.below(9999)}`,
      quantity: 1 + random.below(4),
      price: random.below(9999) / 100,
    })),
  });
}

class Contender {
  readonly #random = new SeededRandom(1);

  private constructor(readonly name: string, readonly here: readonly Machine[], readonly there: readonly Machine[]) {}

  static async start(network: NamespaceCluster, name: string, launcher: Launcher): Promise<Contender> {
    const flags = `--data node.db --secret ${crypto.randomUUID()} --insecure`;
    const founders = [..."abc"].map((letter) => `${letter}.dc1.${name}.example`);
    const [here, there] = await Array.fromAsync(["dc1", "dc2"], async (datacenter) => {
      const nodes = await Array.fromAsync(
        "abc",
        (letter) => network.addMachine(`${letter}.${datacenter}.${name}.example`),
      );
      await Promise.all(nodes.map((node) => {
        const line = `--host ${node.name} --datacenter ${datacenter} --join ${founders} ${flags}`;
        return Object.assign(node, { env: launcher.env ?? {} }).start(line, [launcher.program, ...launcher.args])
          .ready();
      }));
      return nodes;
    });
    await here![0]!.reports(/^healthy: .*dc2 has 3 nodes and 3 copies/s);
    const { code, stderr } = await here![0]!.run("merge --all --data node.db");
    // A baseline that doesn't know the command merges all keys anyway.
    assert(code === 0 || launcher !== ownLauncher, stderr);
    const remote = `{ ${there!.map(({ host }) => host)} }`;
    await Promise.all(here!.map((node) =>
      node.shell(`nft 'add table ip wan; add counter ip wan link
        add chain ip wan sent { type filter hook output priority 0; }
        add chain ip wan received { type filter hook input priority 0; }
        add rule ip wan sent ip daddr ${remote} counter name link
        add rule ip wan received ip saddr ${remote} counter name link'`)
    ));
    return new Contender(name, here!, there!);
  }

  async #bytes(): Promise<number> {
    const counts = await Promise.all(this.here.map(async (node) => {
      const { stdout } = await node.spawn(["nft", "list", "counter", "ip", "wan", "link"], "piped").output();
      return Number(new TextDecoder().decode(stdout).match(/bytes (\d+)/)![1]);
    }));
    return counts.reduce((sum, count) => sum + count);
  }
  get #cpuUs(): number {
    return [...this.here, ...this.there].reduce((sum, { pid }) => sum + exactCpuTimeUs(pid!), 0);
  }
  async idleBytesPerSecond(ms: number): Promise<number> {
    const [bytes, start] = [await this.#bytes(), performance.now()];
    await sleep(ms);
    return 1000 * (await this.#bytes() - bytes) / (performance.now() - start);
  }
  /** Returns the bytes and the CPU time per write, until the other datacenter has the last one. */
  async write({ depth, pauseMs, options }: typeof loads[number], count: number) {
    using writer = await this.here[0]!.connect();
    using reader = await this.there[0]!.connect();
    const writes = Array.from({ length: count }, (_, i) => ["SET", `order:${i}`, documentOf(this.#random), ...options]);
    const [bytes, cpuUs] = [await this.#bytes(), this.#cpuUs];
    for (let i = 0; i < count; i += depth) {
      for (const { text } of await writer.pipeline(writes.slice(i, i + depth))) assertEquals(text, "OK");
      if (pauseMs > 0) await sleep(pauseMs);
    }
    const [, key, value] = writes.at(-1)!;
    await until("the last write has arrived", async () => (await reader.call("GET", key!)).text === value);
    return { cpuUs: (this.#cpuUs - cpuUs) / count, bytes: (await this.#bytes() - bytes) / count };
  }
}

export async function benchDatacenters(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  await using network = await NamespaceCluster.create();
  const contenders = [await Contender.start(network, "current", ownLauncher)];
  if (flags.baseline !== undefined) {
    contenders.push(await Contender.start(network, "baseline", baselineLauncher(flags.baseline)));
  }
  const table = new SampleTable(["load", "version"]);
  await sleep(flags.quick ? 0 : RESTING_MS);
  for (let round = 0; round < flags.rounds && !stop.aborted; round++) {
    const idle = await Promise.all(contenders.map((one) => one.idleBytesPerSecond(flags.quick ? 1000 : IDLE_MS)));
    for (const [i, { name }] of contenders.entries()) table.add(["idle, per second", name], { [BYTES]: idle[i] });
  }
  for (const load of loads) {
    const count = flags.quick ? 50 : Math.ceil(flags.scale * load.writes);
    // The first round only warms up.
    for (let round = 0; round <= flags.rounds && !stop.aborted; round++) {
      for (const contender of contenders) {
        const { bytes, cpuUs } = await contender.write(load, count);
        assert(bytes > 0, "the writes have crossed the link");
        const row = [`\`${["SET", ...load.options].join(" ")}\`, ${load.name}`, contender.name];
        if (round > 0) table.add(row, { [BYTES]: bytes, "CPU time of six nodes, µs": cpuUs });
      }
    }
  }
  return table.toString();
}
