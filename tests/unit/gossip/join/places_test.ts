import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { JoinBlocked, type JoinRequest, type Member } from "../../../../gossip/join/calls.ts";
import { choosePlace, type ClusterState, grownPlace } from "../../../../gossip/join/places.ts";
import { workersAt } from "../../../../gossip/join/workers.ts";
import { isEven, RING_SIZE, sizeOf } from "../../../../core/ring/rack_tokens.ts";
import { addressOf } from "../../../../core/system/transport.ts";

const request: JoinRequest = { datacenter: "dc1", copies: 3 };
const calm = { downMs: new Map(), activity: undefined, replaced: undefined, lossOf: () => undefined };
const replaced = { node: "n1:1", losesKeys: false };

function clusterOf(count: number, copies = 3): Member[] {
  const members: Member[] = [];
  for (let i = 0; i < count; i++) {
    const place = choosePlace({ ...calm, members }, `n${i}:1`, { ...request, copies }, i);
    assert(!(place instanceof JoinBlocked));
    members.push({ ...place, host: `n${i}`, port: 1 });
  }
  return members;
}
function assertEven(members: readonly Member[]): void {
  for (const nodes of Map.groupBy(members, ({ rack }) => rack).values()) {
    const rack = new Map(nodes.map((node) => [addressOf(node), node.tokens]));
    for (const node of rack.keys()) {
      assert(isEven(sizeOf(rack, node) * rack.size / RING_SIZE), `${node} of ${rack.size}`);
    }
  }
}

Deno.test("choosePlace() makes the copies first, and then racks with equal tokens and even shares", () => {
  assertEquals(clusterOf(7).map(({ rack }) => rack.at(-1)).join(""), "1231231");
  const members = clusterOf(36);
  for (const [i, { tokens }] of members.entries()) {
    assertEquals(tokens, members[i - i % 3]!.tokens);
    assertEven(members.slice(0, i + 1));
  }
  assertEven(clusterOf(12, 1));
});

Deno.test("grownPlace() makes a rack even after the removal of any node, and then rests", () => {
  for (let size = 2; size <= 9; size++) {
    for (let removed = 0; removed < size; removed++) {
      const members = clusterOf(size, 1).toSpliced(removed, 1);
      const grow = (node: Member) => grownPlace({ ...calm, members }, addressOf(node));
      for (let steps = 0, node; (node = members.find(grow)) !== undefined; steps++) {
        assert(steps < size && node.tokens.every((token) => grow(node!)!.tokens.includes(token)));
        Object.assign(node, grow(node));
      }
      assertEven(members);
    }
  }
});

Deno.test("choosePlace() gives away the place of a node only when that is asked for and loses nothing", () => {
  const choose = (state: Partial<ClusterState>, own: Partial<JoinRequest> = {}, address = "new:1") =>
    JSON.stringify(choosePlace({ ...calm, members: clusterOf(3), ...state }, address, { ...request, ...own }, 0));
  const [downMs, second] = [new Map([["n1:1", 500]]), '"rack":"rack2","tokens":[0]'];
  assertStringIncludes(choose({ downMs }), "n1:1 is down; start it");
  assertStringIncludes(choose({ downMs }, {}, "n1:1"), second);
  assertStringIncludes(choose({ downMs, replaced }), second);
  assertStringIncludes(choose({ downMs }, { replaceAfterMs: 500 }), second);
  for (const own of [{ replaceAfterMs: 501 }, { replaceAfterMs: 0 }, { replaceAfterMs: 1, rack: "rack3" }]) {
    assertStringIncludes(choose({ downMs }, own), "none is needed");
  }
  assertStringIncludes(choose({ downMs: new Map([...downMs, ["n2:1", 0]]) }, { replaceAfterMs: 1 }), "none is needed");
  const lossOf = () => "may have writes";
  assertStringIncludes(choose({ downMs, lossOf }, { replaceAfterMs: 1 }), "may have writes");
  assertStringIncludes(choose({ downMs, lossOf, replaced }), "may have writes");
  assertStringIncludes(choose({ downMs, lossOf, replaced: { ...replaced, losesKeys: true } }), second);
  assertStringIncludes(choose({ replaced }), '"rack":"rack2","tokens":[1]');
  const members = [...clusterOf(3), { ...clusterOf(3)[1]!, host: "successor", tokens: [1] }];
  assertStringIncludes(choose({ members, replaced }, { replaceAfterMs: 0 }), "none is needed");
  assertEquals(grownPlace({ ...calm, members }, "successor:1"), undefined);
});

function machinesWith(...counts: number[]): Member[] {
  const members: Member[] = [];
  for (const [i, workers] of counts.entries()) {
    const grant = choosePlace({ ...calm, members }, `n${i}:1`, { ...request, workers }, i);
    assert(!(grant instanceof JoinBlocked));
    const { workerTokens = [grant.tokens], ...place } = grant;
    members.push(...workersAt(`n${i}:1`, workers).map((one, k) => ({ ...place, ...one, tokens: workerTokens[k]! })));
  }
  return members;
}

Deno.test("choosePlace() counts machines for the racks, and gives all their workers even shares", () => {
  const members = machinesWith(4, 1, 2, 3, 2, 1, 16);
  assertEquals(members.map(({ rack }) => rack.at(-1)).join(""), `1111233111223${"1".repeat(16)}`);
  assertEven(members);
  assertEquals(new Set(machinesWith(4, 4, 4, 4, 4, 4).flatMap(({ tokens }) => tokens)).size, 8);
});

Deno.test("choosePlace() replaces all workers of a machine or none", () => {
  const choose = (state: Partial<ClusterState>, workers = 2, address = "new:1") =>
    JSON.stringify(
      choosePlace({ ...calm, members: machinesWith(2, 2, 2), ...state }, address, { ...request, workers }, 0),
    );
  const downMs = new Map([["n1:1", 0], ["n1:102", 0]]);
  const second = '"rack":"rack2","tokens":[0],"workerTokens":[[0],[2147483648]]';
  assertStringIncludes(choose({ downMs }, 2, "n1:1"), second);
  assertStringIncludes(choose({ downMs }, 1, "n1:1"), "expected at least 2");
  assertStringIncludes(choose({ downMs }, 1, "n1:102"), "another member");
  assertStringIncludes(choose({ downMs, replaced }), second);
  assertStringIncludes(choose({ downMs, replaced }, 3), "start with --workers 2");
  assertStringIncludes(choose({ downMs: new Map([["n1:1", 0]]), replaced }), "a worker of n1:1 isn't running");
  const lossOf = ({ worker }: Member) => worker === 2 ? "may have writes" : undefined;
  assertStringIncludes(choose({ downMs, replaced, lossOf }), "may have writes");
  assertStringIncludes(choose({ replaced }), '"workerTokens":[[1],[2147483649]]');
});
