import { assertEquals, assertStringIncludes } from "@std/assert";
import type { DataStore } from "../../../../core/contracts/datastore.ts";
import { type ReadinessNode, whyNotReady } from "../../../../core/node/readiness.ts";
import { Kinds, type NodeState } from "../../../../core/contracts/node_state.ts";
import type { Outage } from "../../../../core/contracts/outage.ts";
import { Failure, FailureKind } from "../../../../core/pipeline/reply.ts";

Deno.test("whyNotReady() returns the reason until the node serves all requests", () => {
  interface Node {
    readonly serving?: boolean;
    readonly state?: NodeState;
    readonly up?: boolean;
    readonly outage?: Outage;
    readonly clientOutage?: Outage;
  }
  const show = ({ serving = true, state = "NORMAL", up = true, outage, clientOutage }: Node) => {
    const dataStore = { name: "127.0.0.1:6379", up, outage } as DataStore;
    const logs = { formation: {}, members: {}, ring: {}, status: { hasCaughtUp: true } };
    const others = { logs, insight: { findClientProblems: () => [] }, levels: { read: 0, write: 0 } };
    const parts = { ports: { serving }, states: { own: state }, ring: { clientOutage } };
    return whyNotReady({ ...others, ...parts, dataStore } as unknown as ReadinessNode);
  };
  const failure = new Failure(FailureKind.Unavailable, "Storage", "LOADING the dataset");
  assertEquals(show({}), undefined);
  for (
    const [node, reason] of [
      [{ serving: false }, "client port is closed"],
      [{ state: "STANDBY" }, "STANDBY"],
      [{ up: false }, "127.0.0.1:6379 is down"],
      [{ outage: { kinds: Kinds.Writes, failure } }, "127.0.0.1:6379 can't serve writes: Storage: LOADING the dataset"],
      [{ outage: { kinds: Kinds.All, failure } }, "127.0.0.1:6379 can't serve reads and writes: Storage: LOADING"],
      [{ clientOutage: { kinds: Kinds.All, failure } }, "this node can't serve reads and writes: Storage: LOADING"],
    ] as const
  ) {
    assertStringIncludes(show(node)!, reason);
  }
});
