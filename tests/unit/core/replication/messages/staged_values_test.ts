import { assert, assertEquals, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { BinaryError } from "../../../../../core/lib/binary_codec.ts";
import { concatBytes, encode } from "../../../../../core/lib/bytes.ts";
import { type ArgumentPart, LARGE_BYTES, STEP_BYTES } from "../../../../../core/lib/large_buffers.ts";
import { StagedValues, type Staging } from "../../../../../core/replication/messages/staged_values.ts";
import { CuttingWriter, restoreValues, ValueBytes } from "../../../../../core/replication/messages/value_cuts.ts";
import type { StagingMessage } from "../../../../../core/replication/messages/value_messages.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

const VALUE = new Uint8Array(LARGE_BYTES).fill(1);

/** Three nodes, whose messages take 1 ms unless their link is held. */
function createNodes(bytesMax = 4 * LARGE_BYTES) {
  const clock = new SimClock();
  const held = new Map<string, StagingMessage[]>();
  const expected: ArgumentPart[][] = [[], [], []];
  const nodes: StagedValues[] = [0, 1, 2].map((self) =>
    new StagedValues({
      clock,
      idPrefix: () => `node${self}`,
      bytesMax,
      primaryTimeout: 1000,
      send(peer, message) {
        if (!held.get(`${self}>${peer}`)?.push(message)) clock.after(1, () => nodes[peer]!.receive(self, message));
        return true;
      },
      isDown: () => false,
      expectWrite() {},
      expectArgument: (part) => expected[self]!.push(part),
      idOf: (peer) => peer,
      peerOf: (id) => id === self ? undefined : id,
    })
  );
  const stage = (from = 0, script?: Staging["script"]) => {
    const result: { release?: () => void } = {};
    const replicas = new Map([0, 1, 2].filter((peer) => peer !== from).map((peer) => [peer, 0]));
    nodes[from]!.stage({ bytes: VALUE, copies: 0, hasReplica: true, replicas, script }).then((end) =>
      result.release = end
    );
    return result;
  };
  return { clock, nodes, held, expected, stage, empty: () => nodes.map(({ isEmpty }) => isEmpty) };
}

function cutValues(message: Uint8Array, values: readonly ValueBytes[]) {
  const rest = new CuttingWriter(values);
  rest.copy(message);
  return rest.message;
}

Deno.test("StagedValues keeps a value until no holder can refer to it any more", async () => {
  const { clock, nodes, held, stage, empty } = createNodes();
  const staged = stage();
  await clock.run(100);
  const cut = cutValues(VALUE, nodes[1]!.heldBy(2));
  held.set("1>2", []);
  staged.release!();
  await clock.run(100);
  assertEquals([empty(), nodes[2]!.heldBy(1)], [[true, true, false], []]);
  const { bytes, start, end } = nodes[2]!.receive(1, cut)!;
  assertEquals(Buffer.compare(bytes.subarray(start, end), VALUE), 0);
  for (const message of held.get("1>2")!) nodes[2]!.receive(1, message);
  assertEquals(empty(), [true, true, true]);
  assertThrows(() => nodes[2]!.receive(1, cut), BinaryError, "which this node doesn't have");
});

Deno.test("StagedValues announces each part of an argument only at the node that runs the script", async () => {
  const parts = Array.from({ length: LARGE_BYTES / STEP_BYTES }, (_, i) => {
    return { command: "eval", length: LARGE_BYTES, start: i * STEP_BYTES, end: (i + 1) * STEP_BYTES };
  });
  for (const [peer, wanted] of [[undefined, [parts, [], []]], [2, [[], [], parts]]] as const) {
    const { clock, expected, stage } = createNodes();
    stage(0, { command: "eval", peer });
    stage(0);
    await clock.run(200);
    assertEquals(expected, wanted.map((parts) => [...parts]));
  }
});

Deno.test("StagedValues sends 1 MB to a peer that doesn't answer, and continues without it", async () => {
  const { clock, nodes, held, stage } = createNodes();
  held.set("0>2", []);
  const staged = stage();
  await clock.run(500);
  assert(staged.release !== undefined);
  assertEquals(held.get("0>2")!.map(({ type }) => type), ["part", "part", "part", "part", "released"]);
  assertEquals([1, 2].map((peer) => nodes[0]!.heldBy(peer).length), [1, 0]);
  assertEquals(nodes[1]!.heldBy(2), []);
});

Deno.test("StagedValues refers to a value after a reconnection only if the peer still has it", async () => {
  const { clock, nodes, stage } = createNodes();
  stage();
  await clock.run(100);
  nodes[2]!.close();
  for (const [a, b] of [[0, 1], [1, 0], [0, 2], [2, 0]] as const) nodes[a]!.opened(b);
  assertEquals(nodes[0]!.heldBy(1), []);
  await clock.run(100);
  assertEquals([1, 2].map((peer) => nodes[0]!.heldBy(peer).length), [1, 0]);
});

Deno.test("StagedValues lets a value wait for memory, but not for a client that holds it", async () => {
  const { clock, nodes, stage } = createNodes(LARGE_BYTES);
  const [first, second, third] = [stage(), stage(), stage()];
  await clock.run(500);
  assertEquals(second.release, undefined);
  first.release!();
  await clock.run(100);
  assertEquals([second.release !== undefined, third.release], [true, undefined]);
  await clock.run(1_200);
  assert(third.release !== undefined);
  assertEquals(nodes[1]!.heldBy(2).map(({ id }) => id), ["node0/2"]);
});

Deno.test("StagedValues refuses a value beyond its limit, and drops one whose coordinator is gone", async () => {
  const { clock, nodes, stage, empty } = createNodes(LARGE_BYTES / 4);
  stage(0);
  await clock.run(100);
  const refused = stage(1);
  await clock.run(100);
  assertEquals(nodes[1]!.heldBy(2).map(({ id }) => id), ["node0/0"]);
  refused.release!();
  nodes[0]!.close();
  await clock.run(61_000);
  assertEquals(empty(), [true, true, true]);
});

Deno.test("StagedValues rejects a part that doesn't continue its value", () => {
  const { nodes: [node] } = createNodes();
  const bytes = { bytes: VALUE, start: 0, end: 10 };
  const part = { type: "part", id: "a", length: LARGE_BYTES, copies: 0, script: "", offset: 0, bytes } as const;
  node!.receive(1, part);
  for (const wrong of [{ offset: 11 }, { id: "b", length: 2 ** 40 }, { id: "b", copies: 1000 }]) {
    assertThrows(() => node!.receive(1, { ...part, ...wrong }), BinaryError);
  }
  assertThrows(() => node!.receive(1, { type: "cut", cuts: [{ id: "a", offset: 0 }], rest: bytes }), BinaryError);
});

function valueOf(id: string, text: string): ValueBytes {
  const value = new ValueBytes(id, text.length);
  value.bytes.set(encode(text));
  return value;
}

Deno.test("restoreValues() puts back what CuttingWriter has left out", () => {
  const [a, b] = ["a", "b"].map((id) => valueOf(id, `${"x".repeat(50)}${id}${"x".repeat(50)}`)) as ValueBytes[];
  const [head, far] = [encode("head"), new Uint8Array(70_000)];
  const cases = [
    [[a!.bytes], ["a"]],
    [[head, b!.bytes, head], ["b"]],
    [[head, a!.bytes, far], ["a"]],
    [[head, a!.bytes, head, a!.bytes, b!.bytes, head], ["a", "a", "b"]],
  ] as const;
  for (const [parts, ids] of cases) {
    const message = concatBytes(...parts);
    const cut = cutValues(message, [a!, b!]);
    assertEquals(cut.cuts.map(({ id }) => id), [...ids]);
    const { bytes, start, end } = restoreValues(cut, ids.map((id) => id === "a" ? a! : b!));
    assertEquals(bytes.subarray(start, end), message);
  }
  assertEquals(cutValues(concatBytes(head, b!.bytes), [a!]).cuts, []);
  const outside = { type: "cut", cuts: [{ id: "a", offset: 5 }], rest: { bytes: head, start: 0, end: 4 } } as const;
  assertThrows(() => restoreValues(outside, [a!]), BinaryError);
});
