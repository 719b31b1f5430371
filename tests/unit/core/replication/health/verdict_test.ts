import { assertEquals } from "@std/assert";
import { faultsOf, type Observation } from "../../../../../core/replication/health/verdict.ts";

type Row = Partial<Observation & NonNullable<Observation["report"]>>;

function textsOf(...rows: Row[]): (string | undefined)[] {
  const nodes = rows.map((row, id): Observation => ({
    id,
    name: `n${id}`,
    rack: `rack${id}`,
    isSilent: false,
    isMisdirected: false,
    isSuspect: row.fault !== undefined,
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
  return faultsOf(nodes).flatMap((fault, id) => fault === undefined ? [] : `n${id} ${fault.text}`);
}

Deno.test("faultsOf() calls a node down only if no other node reaches it", () => {
  const silent = { isSilent: true };
  assertEquals(textsOf({ unreachable: [1] }, silent, { unreachable: [1] }), ["n1 is down: no node hears it"]);
  assertEquals(textsOf({ unreachable: [1] }, silent, {}), ["n1 has a broken link to n0"]);
  // A node that has sent no report is no witness.
  assertEquals(textsOf({ unreachable: [1] }, silent, { report: undefined }), ["n1 is down: no node hears it"]);
});

Deno.test("faultsOf() blames the end that has more bad links", () => {
  assertEquals(textsOf({ unreachable: [1, 2] }, {}, {}), ["n0 has a broken link to n1, n2"]);
  assertEquals(textsOf({}, { unstableLinks: [0] }, { unstableLinks: [0] }), [
    "n0 is unstable: it keeps losing contact with n1, n2",
  ]);
  assertEquals(textsOf({}, {}, { unreachable: [0], isPrimary: true }), ["n0 has a broken link to n2"]);
  assertEquals(textsOf({ slowLinks: [1, 2], leftBehind: [1] }, {}, {}), [
    "n0 is slow: its link to n1, n2 delays messages",
  ]);
  assertEquals(textsOf({ leftBehind: [1] }, {}, {}), ["n1 can't keep up with the writes of n0"]);
});

Deno.test("faultsOf() blames a worker for the bad links of its machine", () => {
  const [a, b] = [{ rack: "a" }, { rack: "b" }];
  assertEquals(textsOf({ ...a, unreachable: [2, 3, 4] }, { ...a, unreachable: [2] }, b, b, {}), [
    "n0 has a broken link to n2, n3, n4",
    "n1 has a broken link to n2",
  ]);
});

Deno.test("faultsOf() gives each node the fault that explains the most", () => {
  const slowDisk = { kind: "slow-disk", text: "has a slow disk" } as const;
  const slowProcess = { kind: "slow-process", text: "has a slow process" } as const;
  const unstable = "is unstable: it keeps losing contact";
  const cases: [name: string, rows: Row[], faults: string[]][] = [
    ["healthy nodes", [{}, {}, { report: undefined }], []],
    ["a wrong address", [{ unreachable: [1] }, { isSilent: true, isMisdirected: true }], [
      "n1 is missing: another node answers at its address",
    ]],
    ["down after a slow disk", [{ unreachable: [1] }, { isSilent: true, fault: slowDisk }], [
      "n1 is down, and last reported that its disk is slow",
    ]],
    ["down after a slow link", [{ unreachable: [1], slowLinks: [1] }, { isSilent: true }], [`n1 ${unstable}`]],
    ["down after stalls", [{ unreachable: [1], unstableLinks: [1] }, { isSilent: true }], [`n1 ${unstable}`]],
    ["a silent node's report is outdated", [{ unreachable: [1] }, { isSilent: true, leftBehind: [0] }], [
      "n1 is down: no node hears it",
    ]],
    ["an unstable node of another datacenter", [{ isUnstable: true }], [`n0 ${unstable}`]],
    ["a slow disk explains bad links", [{ fault: slowDisk, unstableLinks: [1, 2] }, {}, {}], ["n0 has a slow disk"]],
    ["a slow process with one bad link", [{ fault: slowProcess, unstableLinks: [1] }, {}], ["n0 has a slow process"]],
    ["stalls that break several links", [{ fault: slowProcess, unstableLinks: [1, 2] }, {}, {}], [
      `n0 ${unstable} with n1, n2`,
    ]],
    ["a slow link that breaks", [{ unreachable: [1], slowLinks: [1] }, {}], [
      "n1 is slow: its link to n0 delays messages",
    ]],
    ["an unstable link that breaks", [{ unreachable: [1], unstableLinks: [1] }, {}], [`n1 ${unstable} with n0`]],
    ["one slow and one unstable link", [{ slowLinks: [1], unstableLinks: [2] }, {}, {}], [`n0 ${unstable} with n2`]],
    ["more slow links than unstable ones", [{ slowLinks: [1, 2], unstableLinks: [2] }, {}, {}], [
      "n0 is slow: its link to n1, n2 delays messages",
    ]],
    ["the end that is left behind", [{}, { unreachable: [0] }, { leftBehind: [0] }], ["n0 has a broken link to n1"]],
    ["the end that has failed before", [{ isSuspect: true }, { unstableLinks: [0] }], [`n0 ${unstable} with n1`]],
    ["three names", [{ unreachable: [1, 2, 3] }, {}, {}, {}], ["n0 has a broken link to n1, n2, n3"]],
    ["more names", [{ unreachable: [1, 2, 3, 4] }, {}, {}, {}, {}], ["n0 has a broken link to n1, n2, n3 and 1 more"]],
  ];
  for (const [name, rows, faults] of cases) assertEquals(textsOf(...rows), faults, name);
});
