import { assertEquals } from "@std/assert";
import { noticesOfUpgrade } from "../../../../core/admin/upgrade.ts";
import { OWN_VERSION, PREVIOUS_VERSION, type UpgradeStatus } from "../../../../core/contracts/cluster_version.ts";

const FINISHED = { version: OWN_VERSION, isAlone: false, outdated: [], refused: [], unready: [], holding: [] };

Deno.test("noticesOfUpgrade() reports a refused node as a problem, even while the next upgrade is unfinished", () => {
  const cases: [changes: Partial<UpgradeStatus>, expected: string[]][] = [
    [{}, []],
    [{ outdated: ["a"], refused: ["a"] }, ["outdated a true"]],
    [{ version: PREVIOUS_VERSION, outdated: ["a"] }, ["upgrading null false"]],
    [{ version: PREVIOUS_VERSION, outdated: ["a", "b"], refused: ["b"] }, ["outdated b true", "upgrading null false"]],
  ];
  for (const [changes, expected] of cases) {
    const notices = noticesOfUpgrade({ ...FINISHED, ...changes });
    assertEquals(notices.map(({ state, name, problem }) => `${state} ${name} ${problem}`), expected);
  }
});
