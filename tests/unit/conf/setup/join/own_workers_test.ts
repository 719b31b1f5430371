import { assertEquals, assertThrows } from "@std/assert";
import { defaultConf } from "../../../../../conf/options/load.ts";
import { emptyNodeFile, type NodeFile } from "../../../../../conf/options/node_file.ts";
import { assignedArrival, assignedFile, placeWorkers } from "../../../../../conf/setup/join/own_workers.ts";
import { addressOf } from "../../../../../core/system/transport.ts";
import type { Member } from "../../../../../gossip/join/calls.ts";
import { workersAt } from "../../../../../gossip/join/workers.ts";

const place = { datacenter: "dc1", rack: "rack1", tokens: [0] };
const machine = (host: string, ...tokens: number[]): Member[] =>
  workersAt(`${host}:8101`, tokens.length).map((worker, i) => ({ ...place, ...worker, tokens: [tokens[i]!] }));

/** The workers of the machine `a`, which returns to a ring with these other members. */
function placed(workers: number, members: readonly Member[], file: Partial<NodeFile> = {}): string | undefined {
  return placeWorkers(
    { how: "returned", place, members, cluster: "1" },
    { ...emptyNodeFile, addresses: ["a:8101", "former:8101"], ...file },
    { ...defaultConf(), workers, host: { kind: "tcp", host: "a", port: 8101 } },
  )?.map((worker) => `${addressOf(worker)}=${worker.tokens}`).join(" ");
}

Deno.test("placeWorkers() keeps the tokens of the ring or the node file, and refuses fewer workers", () => {
  const workers = machine("a", 0, 7);
  const leaving = { ...workers[1]!, worker: undefined, machinePort: undefined };
  for (const members of [workers.slice(1), machine("former", 0, 7).slice(1), [leaving]]) {
    assertEquals(placed(2, members), "a:8101=0 a:8202=7");
  }
  assertEquals(placed(2, [], { workers }), "a:8101=0 a:8202=7");
  assertThrows(() => placed(1, workers.slice(1)), Error, "--workers 2");
  assertThrows(() => placed(1, [], { workers }), Error, "--workers 2");
  assertThrows(() => placed(1, [leaving], { workers }), Error, "--workers 2");
});

Deno.test("placeWorkers() gives an added worker only keys of its own machine", () => {
  const others = machine("former", 2 ** 30, 2 ** 31);
  assertEquals(placed(1, others), undefined);
  assertEquals(placed(2, others), `a:8101=0 a:8202=${3 * 2 ** 30}`);
  assertThrows(() => placed(2, machine("b", 2 ** 32 - 1)), Error, "too few keys");
  assertThrows(() => placed(2, [{ ...place, rack: "rack2", host: "a", port: 8202 }]), Error, "another member");
});

Deno.test("a worker follows its assignment, unless it has another cluster's files or its machine has left", () => {
  const workers = machine("a", 0, 7);
  const file = { ...emptyNodeFile, workers };
  const assignment = { file, nodeFile: "node.db.cluster", cluster: "1", options: {}, holders: [], isLeaving: false };
  const stored = { ...emptyNodeFile, place: { ...place, tokens: [7, 9] }, cluster: "1" };
  assertEquals(assignedFile(assignment, 2, stored).place, stored.place);
  assertEquals(assignedFile(assignment, 2, { ...stored, place: { ...stored.place, rack: "rack2" } }).place, undefined);
  assertThrows(() => assignedFile(assignment, 2, { ...stored, cluster: "2" }), Error, "node.db-worker2.cluster");
  assertThrows(() => assignedFile({ ...assignment, isLeaving: true }, 2), Error, "was removed");
  assertEquals(assignedArrival(assignment, 2).predecessor, undefined);
  assertEquals(assignedArrival({ ...assignment, holders: machine("b", 0, 7) }, 2).predecessor, "b:8202");
});
