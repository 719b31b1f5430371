import { assertEquals } from "@std/assert";
import { findNotices, type NodeStatus, type RingView } from "../../../../core/admin/cluster.ts";
import { ringView } from "../../../support/ring_view.ts";

const records = [1, 2, 3, 4].map((i) => `10.0.0.${i}:8101:rack${i}:dc1:0`);

function viewOf(states: Readonly<Record<string, NodeStatus>>, view: Partial<RingView> = {}): RingView {
  return {
    ...ringView(records),
    stateOf: ({ name }) => states[name] ?? "NORMAL",
    problemOf: () => "can't serve writes: Storage: OOM",
    ...view,
  };
}

Deno.test("findNotices() tells of datacenters, and whether that is a problem", () => {
  const status = { name: "dc2", ms: 1, writes: 1, text: "dc2 ..." };
  const datacenters = [
    { ...status, state: "unreachable", isPartial: true },
    { ...status, state: "recovering" },
    { ...status, state: "behind" },
  ] as const;
  const about = { about: "datacenter", name: "dc2", text: "dc2 ..." } as const;
  assertEquals(findNotices(viewOf({}, { datacenters })), [
    { ...about, state: "unreachable", problem: true, remedy: "Check the network between dc1 and dc2." },
    { ...about, state: "recovering", problem: false },
  ]);
});

Deno.test("findNotices() tells of datastores that can't serve, in one line", () => {
  assertEquals(findNotices(viewOf({ "10.0.0.1": "STANDBY", "10.0.0.2": "DOWN" })), []);
  assertEquals(findNotices(viewOf({ "10.0.0.2": "READ_ONLY" })), [{
    about: "datastore",
    name: "10.0.0.2:8101",
    state: "READ_ONLY",
    problem: true,
    text: "the datastore of 10.0.0.2:8101 (dc1/rack2) can't serve writes: Storage: OOM",
  }]);
  const textOf = (...states: NodeStatus[]) =>
    findNotices(viewOf(Object.fromEntries(states.map((state, i) => [`10.0.0.${i + 1}`, state])))).map(({ text }) =>
      text
    );
  assertEquals(textOf("READ_ONLY", "READ_ONLY"), [
    "the datastores of 2 nodes can't serve writes: 10.0.0.1:8101 (dc1/rack1), 10.0.0.2:8101 (dc1/rack2)",
  ]);
  assertEquals(textOf("READ_ONLY", "UNAVAILABLE", "UNAVAILABLE", "UNAVAILABLE"), [
    "the datastores of 4 nodes can't serve all requests: 10.0.0.1:8101 (dc1/rack1), 10.0.0.2:8101 (dc1/rack2), " +
    "10.0.0.3:8101 (dc1/rack3) and 1 more",
  ]);
});
