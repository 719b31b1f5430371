import { assertEquals } from "@std/assert";
import {
  type Credential,
  CREDENTIAL_LENGTH_MAX,
  type CredentialValues,
  type StoredCredentials,
} from "../../../../../core/contracts/credential.ts";
import { digestOf } from "../../../../../core/contracts/precedence.ts";
import { Credentials } from "../../../../../core/node/settings/credentials.ts";
import { silentLogger } from "../../../../../core/system/logger.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";

const NAME = "requirepass";

class Cluster {
  readonly nodes: Credentials[] = [];
  #now = 1e12;

  constructor(...passwords: (string | undefined)[]) {
    passwords.forEach((password, index) => this.start(index, password));
  }
  start(index: number, requirepass: string | undefined, credentials = this.files[index]): void {
    const changes = new Map(credentials?.changes.map((change) => [change.name, change]));
    this.nodes[index] = new Credentials({}, credentials, {
      onOffered() {},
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
  cluster.start(1, "a");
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

const CHANGED = "notice: the cluster's requirepass has changed";
const IGNORED = "warn: the configured requirepass is ignored: the cluster uses a different value; see dynomite rotate";

/** One node after its first start. Its clock stands at 5000. */
function startNode(configured: CredentialValues = { requirepass: "a" }, inherited: CredentialValues = {}) {
  const changes = new Map<string, Credential>();
  const logger = new RecordingLogger();
  const credentials = new Credentials(inherited, undefined, {
    clock: { wall: () => 5000 },
    logger,
    userChangedAt: () => 0,
    get: (name) => changes.get(name),
    put: (change) => changes.set(change.name, change),
    onOffered() {},
  });
  credentials.configure(configured);
  return { credentials, lines: logger.lines };
}
function changeTo(value: string, at: number, madeAt: number, ...former: string[]): Credential {
  return { name: NAME, value, at, madeAt, overrides: [value, ...former].map(digestOf) };
}

Deno.test("Credentials.merge() picks the same winner in either order", () => {
  const cases: [string, Credential, Credential][] = [
    ["the later change", changeTo("a", 2, 9), changeTo("b", 1, 1)],
    ["the earlier of two proposals", changeTo("a", 1, 1), changeTo("b", 1, 2)],
    ["the one that knows more former values", changeTo("a", 1, 1, "x"), changeTo("b", 1, 1)],
    ["a tie", changeTo("b", 1, 1), changeTo("a", 1, 1)],
  ];
  for (const [name, winner, loser] of cases) {
    for (const changes of [[winner, loser], [loser, winner]]) {
      const { credentials } = startNode();
      credentials.merge(changes);
      assertEquals(credentials.get(NAME), winner.value, name);
    }
  }
});

Deno.test("Credentials repeats its proposal after a change that it has missed, unless that revokes the value", () => {
  const missed = changeTo("c", 100, 100);
  const cases: {
    name: string;
    before?: (own: Credentials) => void;
    merged: Credential;
    value: string;
    warns?: true;
  }[] = [
    { name: "missed", merged: missed, value: "b" },
    { name: "missed, and it revokes the value", merged: changeTo("c", 100, 100, "b"), value: "c", warns: true },
    { name: "missed, with the same value", merged: changeTo("b", 100, 100), value: "b" },
    { name: "made after the proposal", merged: changeTo("c", 6000, 6000), value: "c" },
    { name: "after a command", before: (own) => own.change(NAME, "d"), merged: { ...missed, at: 6000 }, value: "c" },
    { name: "after a peer's change", before: (own) => own.merge([changeTo("d", 2, 6000)]), merged: missed, value: "c" },
  ];
  for (const { name, before, merged, value, warns = false } of cases) {
    const { credentials, lines } = startNode();
    credentials.configure({ requirepass: "b" });
    before?.(credentials);
    credentials.merge([merged]);
    assertEquals([credentials.get(NAME), lines.includes(IGNORED)], [value, warns], name);
  }
});

Deno.test("Credentials.configure() ignores a value that the node has seen, or that is too long", () => {
  const { credentials } = startNode({ requirepass: "a" }, { requirepass: "inherited" });
  const isProposed = (requirepass: string) => {
    credentials.configure({ requirepass });
    return credentials.changeOf(NAME)?.value === requirepass;
  };
  const values = ["a", "inherited", "x".repeat(CREDENTIAL_LENGTH_MAX + 1), "x".repeat(CREDENTIAL_LENGTH_MAX)];
  assertEquals(values.map(isProposed), [false, false, false, true]);
  credentials.merge([changeTo("b", 6000, 6000)]);
  credentials.merge([changeTo("c", 6001, 5999)]);
  assertEquals(isProposed("b"), false, "a value that no change lists any more");
});

Deno.test("Credentials logs each new value, and a configured one that it ignores", () => {
  const { credentials, lines } = startNode();
  for (const value of ["b", "b", ""]) credentials.change(NAME, value);
  credentials.configure({ requirepass: "a" });
  assertEquals([lines, credentials.get(NAME)], [[CHANGED, CHANGED, IGNORED], undefined]);
});

Deno.test("Credentials changes the secret only by commands, and accepts two secrets in between", () => {
  const { credentials, lines } = startNode({ secret: "old" });
  credentials.change("secret", "new old");
  assertEquals([credentials.secrets, credentials.get("secret"), lines], [["new", "old"], "new", []]);
  credentials.change("secret", "new");
  credentials.configure({ secret: "new" });
  assertEquals([credentials.secrets, lines], [["new"], ["notice: the cluster's secret has changed"]]);
  credentials.configure({ secret: "edited" });
  assertEquals([credentials.secrets, credentials.changeOf("secret")?.value], [["edited"], "new"]);
});
