import { assertEquals, assertThrows } from "@std/assert";
import { addressOf } from "../../../core/system/transport.ts";
import { ApplicationState } from "../../../gossip/endpoint_state.ts";
import { parseAddress, toApplicationStates, toNodeDescription } from "../../../gossip/node_description.ts";

const self = { name: "n", host: "10.0.0.1", port: 8101, rack: "rack1", datacenter: "dc1", tokens: [0, 4294967295] };
const state = (changes: [number, string][] = []) => {
  const values = toApplicationStates(self, "1.0");
  for (const [key, value] of changes) values.set(key, { version: 9, value });
  return { generation: 1, heartbeat: 1, values };
};

Deno.test("toNodeDescription() reads what toApplicationStates() wrote", () => {
  assertEquals(toNodeDescription("10.0.0.1:8101", state()), { ...self, name: "10.0.0.1" });
});

Deno.test("toNodeDescription() rejects what is invalid in a configuration", () => {
  const rejects = (address: string, ...changes: [number, string][]) =>
    assertEquals(toNodeDescription(address, state(changes)), undefined);
  rejects("10.0.0.1");
  rejects("10.0.0.1:8101", [ApplicationState.Tokens, ""]);
  rejects("10.0.0.1:8101", [ApplicationState.Tokens, "4294967296"]);
  rejects("10.0.0.1:8101", [ApplicationState.Tokens, "1,1"]);
  rejects("10.0.0.1:8101", [ApplicationState.Tokens, "1, 2"]);
  rejects("10.0.0.1:8101", [ApplicationState.Tokens, "-1"]);
  rejects("10.0.0.1:8101", [ApplicationState.Rack, ""]);
  rejects("10.0.0.1:8101", [ApplicationState.Rack, "rack 1"]);
  rejects("10.0.0.1:8101", [ApplicationState.Datacenter, "a:b"]);
});

Deno.test("parseAddress() is the inverse of addressOf() and rejects everything else", () => {
  for (const address of ["10.0.0.1:8101", "node-1.example:1", "[::1]:65535"]) {
    assertEquals(addressOf(parseAddress(address)!), address);
  }
  for (
    const text of ["", "a", "a:", ":1", "a:0", "a:65536", "a b:1", "::1:8101", "[]:1", "a:01", "x".repeat(241) + ":1"]
  ) {
    assertEquals(parseAddress(text), undefined, text);
  }
});

Deno.test("toApplicationStates() rejects more tokens than fit into a message", () => {
  const tokens = Array.from({ length: 1000 }, (_, i) => 4_000_000_000 + i);
  assertThrows(
    () => toApplicationStates({ ...self, tokens }, "1.0"),
    Error,
    "tokens: 1000 tokens take 10999 bytes in gossip, expected at most 8192",
  );
});
