import { assertEquals } from "@std/assert";
import { isRebuild } from "../../../../../conf/cli/transfer/restore_setup.ts";

const DEFAULT = "user default on nopass";
const rows = [
  ["a new cluster", { id: "new", users: [DEFAULT] }, { isWhole: true }, true],
  ["a node without a cluster id", { id: null, users: [DEFAULT] }, { isWhole: true }, true],
  ["a cluster that doesn't tell its id", { id: undefined, users: [DEFAULT] }, { isWhole: true }, false],
  [
    "a new cluster with the restore's user",
    { id: "new", users: ["user ops on"] },
    { isWhole: true, user: "ops" },
    true,
  ],
  ["a new cluster with users", { id: "new", users: [DEFAULT, "user app on"] }, { isWhole: true }, false],
  ["the archive's cluster after a flush", { id: "old", users: [DEFAULT] }, { isWhole: true }, false],
  ["some keys in a new cluster", { id: "new", users: [DEFAULT] }, { isWhole: false }, false],
] as const;

for (const [name, cluster, flags, expected] of rows) {
  Deno.test(`isRebuild() is ${expected} for ${name}`, () => {
    assertEquals(
      isRebuild({ settings: {}, cluster: "old", groups: [] }, { ...cluster, options: undefined }, flags),
      expected,
    );
  });
}

Deno.test("isRebuild() is false for an archive that doesn't name its cluster", () => {
  assertEquals(
    isRebuild({ settings: {} }, { id: "any", users: [DEFAULT], options: undefined }, { isWhole: true }),
    false,
  );
});
