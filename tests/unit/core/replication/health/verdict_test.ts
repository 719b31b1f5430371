import { assertEquals } from "@std/assert";
import { faultOf, type Observation } from "../../../../../core/replication/health/verdict.ts";

type Row = Partial<Observation & NonNullable<Observation["report"]>>;

function faultsOf(...rows: Row[]): (string | undefined)[] {
  const nodes = rows.map((row, id): Observation => ({
    id,
    name: `n${id}`,
    isSilent: false,
    isMisdirected: false,
    isUnstable: false,
    report: {
      fault: undefined,
      unreachable: [],
      slowLinks: [],
      unstableLinks: [],
      leftBehind: [],
      isPrimary: false,
      ...row,
    },
    ...row,
  }));
  return nodes.flatMap((node) => faultOf(node, nodes)?.text.replace(/^/, `${node.name} `) ?? []);
}

Deno.test("faultOf() calls a node down only if no other node reaches it", () => {
  const silent = { isSilent: true };
  assertEquals(faultsOf({ unreachable: [1] }, silent, { unreachable: [1] }), ["n1 is down: no node hears it"]);
  assertEquals(faultsOf({ unreachable: [1] }, silent, {}), ["n1 has a broken link to n0"]);
  // A node of an earlier version is no witness.
  assertEquals(faultsOf({ unreachable: [1] }, silent, { report: undefined }), ["n1 is down: no node hears it"]);
});

Deno.test("faultOf() blames the end that has more bad links", () => {
  assertEquals(faultsOf({ unreachable: [1, 2] }, {}, {}), ["n0 has a broken link to n1, n2"]);
  assertEquals(faultsOf({}, { unstableLinks: [0] }, { unstableLinks: [0] }), [
    "n0 is unstable: it keeps losing contact with n1, n2",
  ]);
  assertEquals(faultsOf({}, {}, { unreachable: [0], isPrimary: true }), ["n0 has a broken link to n2"]);
  assertEquals(faultsOf({ slowLinks: [1, 2], leftBehind: [1] }, {}, {}), [
    "n0 is slow: its link to n1, n2 delays messages",
  ]);
  assertEquals(faultsOf({ leftBehind: [1] }, {}, {}), ["n1 can't keep up with the writes of n0"]);
});
