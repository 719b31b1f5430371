import { assertEquals } from "@std/assert";
import type { StoredCredentials } from "../../../../core/contracts/credential.ts";
import { Credentials } from "../../../../core/node/settings/credentials.ts";
import { silentLogger } from "../../../../core/system/logger.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

const NAME = "requirepass";

class Cluster {
  readonly nodes: Credentials[] = [];
  #now = 1e12;

  constructor(...passwords: (string | undefined)[]) {
    passwords.forEach((password, index) => this.start(index, password));
  }
  start(index: number, requirepass: string | undefined, credentials = this.files[index]): void {
    const changes = new Map(credentials?.changes.map((change) => [change.name, change]));
    this.nodes[index] = new Credentials({}, credentials?.seen, {
      clock: { wall: () => this.#now += 1000 },
      logger: silentLogger,
      userChangedAt: () => 0,
      get: (name) => changes.get(name),
      put: (change) => changes.set(change.name, change),
    });
    this.nodes[index].configure({ requirepass });
  }
  get files(): StoredCredentials[] {
    return this.nodes.map(({ stored }) => stored);
  }
  /** Exchanges reports, and returns the different passwords. */
  settle(nodes = this.nodes): string {
    for (const from of [...nodes, ...nodes, ...nodes]) for (const to of nodes) to.merge(from.all);
    return [...new Set(nodes.map((node) => node.get(NAME)))].join();
  }
}

Deno.test("Credentials leaves each node its own value until the first change", () => {
  const cluster = new Cluster("a", "b", undefined);
  cluster.start(1, "b");
  assertEquals(cluster.settle(), "a,b,");
  cluster.start(2, "c");
  assertEquals(cluster.settle(), "c");
  cluster.start(1, "b");
  cluster.start(3, "typo");
  cluster.start(3, "typo");
  assertEquals(cluster.settle(), "c");
});

Deno.test("Credentials takes a former value only from a command", () => {
  const cluster = new Cluster("a", "a");
  cluster.nodes[0]!.change(NAME, "b");
  cluster.nodes[1]!.propose(NAME, "a");
  assertEquals(cluster.settle(), "b");
  cluster.nodes[1]!.change(NAME, "a");
  assertEquals(cluster.settle(), "a");
});

Deno.test("Credentials takes the later of two values that were set apart", () => {
  for (const [first, second] of [["x", "y"], ["y", "x"]] as const) {
    const cluster = new Cluster("a", "a");
    cluster.start(0, first);
    cluster.start(1, second);
    assertEquals(cluster.settle(), second);
  }
});

Deno.test("Credentials keeps a node's configured value revoked after any number of changes", () => {
  const cluster = new Cluster("a");
  for (let i = 0; i <= 300; i++) cluster.nodes[0]!.change(NAME, `p${i}`);
  cluster.start(0, "a");
  assertEquals([cluster.settle(), cluster.nodes[0]!.all[0]!.overrides.length], ["p300", 100]);
});

Deno.test("Credentials never brings back a value from old flags or old files", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
    const cluster = new Cluster("p0", "p0", "p0");
    const [passwords, copies] = [["p0"], [[...cluster.files]]];
    for (let step = 1; step <= 30; step++) {
      const [index, action] = [random.below(3), random.below(4)];
      if (action < 2) passwords.push(`p${step}`);
      if (action === 0) cluster.nodes[index]!.change(NAME, `p${step}`);
      else cluster.start(index, action === 1 ? `p${step}` : pick(passwords), pick(copies)[index]);
      copies.push([...cluster.files]);
      assertEquals(cluster.settle(), passwords.at(-1), `seed ${seed}, step ${step}`);
    }
  }
});

Deno.test("Credentials revokes a value that the node of a later change has missed", () => {
  const cluster = new Cluster("a", "a");
  cluster.nodes[0]!.change(NAME, "b");
  cluster.nodes[1]!.change(NAME, "c");
  cluster.settle();
  cluster.start(1, "b");
  assertEquals(cluster.settle(), "c");
});
