/**
 * Clients write items with short expiry times while nodes are killed, the cluster grows, and servers evict. Each reply
 * must be one that a single Memcached could give. Now and then they rest, and the servers of each rack are read.
 */
import { assert, assertEquals } from "@std/assert";
import { Cluster } from "../../conf/tools/torture/cluster.ts";
import type { Fault } from "../../conf/tools/torture/fault.ts";
import { injectFault } from "../../conf/tools/torture/inject_fault.ts";
import { joinLayout } from "../../conf/tools/torture/join_layout.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { sleep } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { ItemModel } from "../support/memcached_model.ts";
import { until } from "../support/program.ts";
import { pathOf, testWith } from "../support/real_servers.ts";
import { seed } from "../support/seed.ts";

const CLIENTS = 3;
const KEYS = 30;
const REQUESTS = 150;
const DOWN_MS = 1500;
/** Only a test that fails waits this long. */
const SETTLE_MS = 20_000;

type Event = Fault | "evict" | "flush" | "rest";
const events: readonly Event[] = [
  "rest",
  { kind: "kill", nodes: [0], deletesData: false },
  { kind: "kill", nodes: [1], deletesData: true },
  "evict",
  { kind: "kill", nodes: [2], deletesData: false },
  "flush",
  { kind: "join", nodes: [3] },
  { kind: "kill", nodes: [1], deletesData: false },
  "evict",
  { kind: "kill", nodes: [0], deletesData: false },
  { kind: "kill", nodes: [3], deletesData: false },
];

class Run {
  readonly problems: string[] = [];
  readonly #random = new SeededRandom(seed);
  #keyCount = 0;
  /** Each key has one client, so the order of its requests is known. */
  readonly items = Array.from({ length: CLIENTS }, () => Array.from({ length: KEYS }, () => this.#newItem()));
  checked = 0;

  constructor(readonly cluster: Cluster) {}

  #newItem(): ItemModel {
    return new ItemModel(`key${this.#keyCount++}`);
  }
  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!;
  }

  async write(items: ItemModel[], isDone: () => boolean): Promise<void> {
    for (let count = 0; count < REQUESTS || !isDone(); count++, await sleep(count < REQUESTS ? 2 : 20)) {
      const index = this.#random.below(KEYS);
      using client = await MemcachedClient.connect(this.#pick([...this.cluster.members]).ports.clients).catch(() =>
        undefined
      );
      if (client === undefined) continue;
      const step = items[index]!.next(this.#random);
      const [reply] = await client.call(step.request).catch(() => []);
      // A request with an unknown outcome can take effect at any time, so its key isn't used again.
      if (reply === undefined || reply.startsWith("SERVER_ERROR")) items[index] = this.#newItem();
      else {
        this.problems.push(...step.check(reply));
        this.checked++;
      }
    }
  }

  /** Deletes a third of the items in one server, which tells its node no more than an eviction does. */
  async evict(): Promise<void> {
    const { server } = this.#pick([...this.cluster.members]);
    if (server === undefined) return;
    using client = await MemcachedClient.connect(server.port);
    const evicted = this.items.flat().filter(() => this.#random.below(3) === 0);
    for (const item of evicted) item.mayBeEvicted();
    await client.call(evicted.map(({ key }) => `delete ${key}\r\n`).join(""));
  }
  async flush(): Promise<void> {
    using client = await MemcachedClient.connect([...this.cluster.members][0]!.ports.clients);
    assertEquals(await client.call("flush_all\r\n"), ["OK\r\n"]);
    for (const item of this.items.flat()) item.flushed();
  }

  /** Compares all items with those of the cluster, and with the servers of each rack. */
  async compare(): Promise<string[]> {
    const [items, members] = [this.items.flat(), [...this.cluster.members]];
    const read = async (port: number) => {
      using client = await MemcachedClient.connect(port);
      return await client.call(items.map(({ key }) => `get ${key}\r\n`).join(""));
    };
    const racks = await Promise.all(members.map(async ({ admin }) => JSON.parse(await admin.getText("/")).rack));
    const places = Map.groupBy(members.filter(({ server }) => server), (_, i) => racks[i] as string).entries()
      .map(([rack, nodes]) => [rack, nodes.map(({ server }) => server!.port)] as const).toArray();
    let differences: string[] = [];
    await until("each rack has the right items", async () => {
      differences = [];
      for (const [name, ports] of [["the cluster", [members[0]!.ports.clients]] as const, ...places]) {
        const since = Date.now();
        const replies = await Promise.all(ports.map(read));
        const found = (i: number) => replies.map((all) => all[i]!).find((reply) => reply !== "END\r\n") ?? "END\r\n";
        differences.push(
          ...items.flatMap((item, i) => item.checkRead(found(i), since)).map((one) => `${name}: ${one}`),
        );
      }
      return differences.length === 0;
    }, SETTLE_MS).catch((error) => assert(differences.length > 0, error));
    return differences;
  }
}

async function assertExact(server: string | undefined): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_items_" });
  const layout = joinLayout({ level: Consistency.Quorum, nodesPerRack: 1, memcached: { server } });
  const run: Run = new Run(
    new Cluster(layout, folder, ({ name }, why) => run.problems.push(`${name} has ended: ${why}`)),
  );
  const { cluster, problems } = run;
  await using stack = new AsyncDisposableStack();
  stack.defer(() => cluster.stop());
  await cluster.form();
  for (const [round, event] of events.entries()) {
    if (event === "evict" || event === "flush") await run[event]();
    let isDone = false;
    const fault = typeof event === "string"
      ? Promise.resolve()
      : sleep(100).then(() => injectFault(event, { cluster, hold: () => sleep(DOWN_MS), report() {} }));
    await Promise.all([fault.finally(() => isDone = true), ...run.items.map((own) => run.write(own, () => isDone))]);
    problems.push(...(await run.compare()).map((text) => `round ${round}, ${text}`));
    assert(problems.length === 0, [`${problems.length} problems; see ${folder}`, ...problems.slice(0, 20)].join("\n"));
  }
  assert(run.checked > events.length * CLIENTS * REQUESTS / 2, `only ${run.checked} replies were checked`);
  await stack.disposeAsync();
  await Deno.remove(folder, { recursive: true });
}

Deno.test(`the embedded engine has the items of one Memcached through faults: seed ${seed}`, async () => {
  await assertExact(undefined);
});
testWith(["memcached"], `Memcached servers have the items of one through faults: seed ${seed}`, async () => {
  await assertExact(pathOf("memcached")!);
});
