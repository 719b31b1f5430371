/** Fixed plans, and the bugs that they must notice. */
import type { PlantedBug } from "../../support/planted_bugs.ts";
import type { Plan, Step } from "./simulate.ts";
import type { Layout, ViolationKind } from "./world.ts";

const README: Layout = { copies: 3, nodes: 3, store: "file", commands: "same" };
const planOf = (steps: readonly Step[], layout: Partial<Layout> = {}): Plan => ({
  layout: { ...README, ...layout },
  episodes: [steps],
});

export const scenarios = {
  "the two nodes with the last writes start in the wrong folder": planOf([
    ["stop", 0, 3_000],
    ["stop", 1, 0],
    ["stop", 2, 0],
    ["restart", 0, 0],
    ["wrong-folder", 1, 0],
    ["wrong-folder", 2, 20_000],
  ]),
  "a spare waits for the only node with the last writes": planOf([
    ["spare", 0, 3_000],
    ["cut", 0, 800],
    ["stop", 1, 0],
    ["lost-disk", 2, 0],
    ["heal", 0, 20_000],
  ]),
  "a replaced node returns": planOf([["spare", 0, 3_000], ["stop", 1, 15_000], ["restart", 1, 20_000]]),
  "a node restarts without its files and flags": planOf([["forgotten-flags", 1, 20_000], [
    "forgotten-flags",
    2,
    20_000,
  ]]),
  "a node starts with the files of a trial": planOf([["files-of-a-trial", 1, 10_000]], { commands: "first" }),
  "the first node starts with the files of its first day": planOf([["files-of-the-first-day", 0, 0]], {
    commands: "first",
  }),
  "a clone is flushed": planOf([["clone", 1, 1_000], ["clone", 1, 1_000], ["clone", 1, 1_000]]),
  "all node files are lost": planOf([
    ["stop", 1, 0],
    ["stop", 2, 0],
    ["missing-node-file", 0, 0],
    ["missing-node-file", 1, 0],
    ["missing-node-file", 2, 20_000],
  ]),
  "two of three machines are lost": planOf([["lost-machine", 1, 0], ["lost-machine", 2, 0]]),
  "two of six machines are lost": planOf([["lost-machine", 1, 0], ["lost-machine", 4, 0]], { nodes: 6 }),
  "the last member restarts empty while a removed node still runs": planOf([["remove", 1, 5_000], [
    "forgotten-flags",
    0,
    5_000,
  ], ["wrong-folder", 0, 5_000]], { copies: 1, nodes: 2 }),
  ...Object.fromEntries([0, 1].map((last) => [
    `member ${last} is the last one, and loses its node file`,
    planOf([["remove", 1 - last, 5_000], ["stop", 1 - last, 0], ["missing-node-file", last, 0]], {
      copies: 1,
      nodes: 2,
    }),
  ])),
  "values that are only in the file rot": planOf(Array(8).fill(["flipped-byte-while-running", 1, 0]), {
    values: "cold",
  }),
  "the file of a node with all values in memory rots": planOf([
    ["flipped-byte-while-running", 1, 25_000],
    ["restart", 1, 0],
  ], { values: "in-memory" }),
  "foreign files have the names of segments": planOf([
    ...Array(8).fill(["foreign-file", 1, 0]),
    ["rewrite", 1, 3_000],
    ["restart", 1, 0],
  ], { values: "in-memory" }),
} satisfies Record<string, Plan>;

export interface OperatorBug extends PlantedBug<ViolationKind> {
  readonly scenario: keyof typeof scenarios;
}

export const bugs: readonly OperatorBug[] = [
  {
    description: "a candidate is admitted whatever is lost",
    edits: [["membership/admission.ts", "isEligible: loss === undefined", "isEligible: true"]],
    scenario: "the two nodes with the last writes start in the wrong folder",
    check: "lost-write",
  },
  {
    description: "a candidate takes part in elections",
    edits: [["control/log_manager.ts", " && !this.#isCandidate", ""]],
    scenario: "the two nodes with the last writes start in the wrong folder",
    check: "lost-write",
  },
  {
    description: "a consent has no effect",
    edits: [["membership/admission.ts", "consents.includes(consentTo(node, id))", "false"]],
    scenario: "two of three machines are lost",
    check: "useless-advice",
  },
  {
    description: "a clone keeps the addresses of its original",
    edits: [
      ["../../conf/setup/join/own_files.ts", "return place !== undefined && former !==", "return false && former !=="],
    ],
    scenario: "a clone is flushed",
    check: "lost-write",
  },
  {
    description: "members don't call a node that is down",
    edits: [[
      "../../conf/setup/join/peer_watcher.ts",
      "if (downMs.has(address) || !this.#greeting.has(address))",
      "if (false)",
    ]],
    scenario: "a node restarts without its files and flags",
    check: "second-cluster",
  },
  {
    description: "pages are read without their checksums",
    edits: [["../storage/embedded/file/segment.ts", "this.#pages.findDamage(bytes, start)", "undefined"]],
    scenario: "values that are only in the file rot",
    check: "wrong-value",
  },
  {
    description: "a segment replaces a file that has its name",
    edits: [["../storage/embedded/file/segment_names.ts", "if (aside === name) return;", "return;"]],
    scenario: "foreign files have the names of segments",
    check: "deleted-file",
  },
];
