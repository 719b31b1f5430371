import { assertEquals } from "@std/assert";
import { UserChanges } from "../../../../../core/node/settings/user_changes.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";

const DAY = 24 * 3_600_000;

Deno.test("UserChanges.merge() takes the latest change of each user", () => {
  const one = new UserChanges();
  const other = new UserChanges();
  one.set("ann", "user ann on +get", 100);
  other.set("ann", "user ann off", 200);
  other.set("ben", undefined, 200);
  assertEquals(one.merge(other.write()), { isLoaded: false, names: ["ann", "ben"], wrongLine: undefined });
  assertEquals(other.merge(one.write()).names, []);
  assertEquals(one.write(), "changed 200 user ann off\ndeleted 201 ben\n");
  assertEquals(one.digest, other.digest);
  // Its clock is behind, but this is the later change.
  one.set("ann", "user ann on", 50);
  assertEquals(other.merge(one.writeChanges(["ann"])).names, ["ann"]);
  assertEquals(other.lineOf("ann"), "user ann on");
});

Deno.test("UserChanges.load() ends earlier changes, also those that arrive later", () => {
  const one = new UserChanges();
  const other = new UserChanges();
  other.set("ann", "user ann on", 100);
  one.load(["user default on nopass", "user eve off"], 200);
  one.set("ben", "user ben on", 300);
  assertEquals(one.merge(other.write()).names, []);
  assertEquals(other.merge(one.write()), { isLoaded: true, names: ["ben"], wrongLine: undefined });
  assertEquals(other.file, ["user default on nopass", "user eve off"]);
  assertEquals(other.names, ["ben"]);
  assertEquals(other.digest, one.digest);
});

Deno.test("UserChanges keeps deletions: an ACL file may still have the user", () => {
  const changes = new UserChanges();
  assertEquals(changes.digest, "");
  changes.set("ann", undefined, 0);
  changes.set("ben", "user ben on", 400 * DAY);
  assertEquals(changes.digest.length, 16);
  const restarted = new UserChanges();
  assertEquals(restarted.merge(changes.write()).names, ["ann", "ben"]);
  assertEquals(restarted.lineOf("ann"), undefined);
});

Deno.test("UserChanges.merge() names the first line that it can't read, and reads the others", () => {
  const changes = new UserChanges();
  const text = "deleted 5 x\nchanged soon user a on\nfile user b on\nchanged 7 user c on ~a b\n";
  assertEquals(changes.merge(text), { isLoaded: false, names: ["x", "c"], wrongLine: 2 });
});

Deno.test("UserChanges are equal at all nodes, in whatever order they arrive", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const pick = (count: number) => random.below(count);
    const nodes = [new UserChanges(), new UserChanges(), new UserChanges()];
    for (let step = 0; step < 40; step++) {
      const node = nodes[pick(3)]!;
      const name = "abc"[pick(3)]!;
      const now = pick(60);
      const action = pick(8);
      if (action === 0) node.load([`user ${name} on`], now);
      else if (action < 3) node.merge(nodes[pick(3)]!.write());
      else node.set(name, action < 6 ? `user ${name} on >${step}` : undefined, now);
    }
    for (const node of nodes) for (const other of nodes) node.merge(other.write());
    for (const node of nodes) for (const other of nodes) node.merge(other.write());
    for (const node of nodes) assertEquals(node.write(), nodes[0]!.write(), `seed ${seed}`);
  }
});

Deno.test("UserChanges.merge() decides by time, and breaks a tie by the text", () => {
  const cases = [
    ["a later change", "changed 2 user a off\n", "changed 1 user a on\n"],
    ["simultaneous changes", "changed 1 user a on\n", "changed 1 user a off\n"],
    ["a simultaneous deletion", "changed 1 user a on\n", "deleted 1 a\n"],
    ["a later load", "loaded 2\nfile user a off\n", "loaded 1\nfile user a on\n"],
    ["simultaneous loads", "loaded 1\nfile user a on\n", "loaded 1\nfile user a off\n"],
    ["a load and a simultaneous change", "loaded 1\n", "changed 1 user a on\n"],
  ] as const;
  for (const [name, winner, loser] of cases) {
    for (const texts of [[winner, loser], [loser, winner]]) {
      const changes = new UserChanges();
      for (const text of texts) changes.merge(text);
      assertEquals(changes.write(), winner, name);
    }
  }
});

Deno.test("UserChanges orders a change after a load from a faster clock, and writes it alone on request", () => {
  const changes = new UserChanges();
  const { digest } = changes;
  changes.merge("loaded 900\n");
  assertEquals([changes.loadedAt, changes.digest === digest], [900, false]);
  changes.set("ann", undefined, 100);
  assertEquals([changes.writeChanges(["ann"]), changes.timeOf("ann"), changes.timeOf("ben")], [
    "deleted 901 ann\n",
    901,
    0,
  ]);
});

/** Has ann, and has deleted ben. The text is from before that deletion. */
function withDeletion(): [changes: UserChanges, old: string] {
  const changes = new UserChanges();
  changes.set("ann", "user ann on", 10, true);
  changes.set("ben", "user ben on", 20, true);
  const old = changes.write();
  changes.set("ben", undefined, 30, true);
  return [changes, old];
}

Deno.test("UserChanges.drop() leaves a time that keeps an old copy from reviving the user", () => {
  const [changes, old] = withDeletion();
  changes.drop(["ben"], 30, false);
  const text = "dropped 30\nchanged 10 user ann on\nsince 0\n";
  assertEquals([changes.write(), changes.merge(old).names, changes.write()], [text, [], text]);
  const stale = new UserChanges();
  stale.merge(old);
  assertEquals([stale.merge(text).names, stale.lineOf("ben"), stale.write()], [["ben"], undefined, text]);
});

Deno.test("UserChanges.drop() keeps later changes, and a new user wins over the dropped deletion", () => {
  const [[changes], [other]] = [withDeletion(), withDeletion()];
  other.set("eve", "user eve on", 1, true);
  changes.drop(["ben"], 30, false);
  changes.set("ben", "user ben off", 1, true);
  other.merge(changes.write());
  changes.merge(other.write());
  assertEquals([other.names, other.lineOf("ben"), other.write()], [
    ["ann", "ben", "eve"],
    "user ben off",
    changes.write(),
  ]);
});

Deno.test("UserChanges.drop() of a lone node drops no users of a cluster that it joins", () => {
  const [changes, old] = withDeletion();
  changes.drop(["ben"], 30, true);
  changes.merge(old);
  const cluster = new UserChanges();
  cluster.set("eve", "user eve on", 5, true);
  cluster.merge(changes.write());
  assertEquals([changes.names, cluster.names], [["ann"], ["ann", "eve"]]);
});

Deno.test("UserChanges.drop() keeps the deletion of a user of the loaded file, and a later deletion", () => {
  const changes = new UserChanges();
  changes.load(["user ann on"], 10);
  changes.set("ann", undefined, 20);
  changes.set("ben", undefined, 40);
  changes.drop(["ann", "ben"], 30, false);
  assertEquals(changes.names, ["ann", "ben"]);
});
