import { assertEquals, assertStringIncludes } from "@std/assert";
import { okUnless } from "../../../../core/admin/responses.ts";
import { setState, showState } from "../../../../core/admin/state.ts";

Deno.test("okUnless() returns the status and the problem, if there is one", async () => {
  const [good, bad] = [okUnless(undefined, 503), okUnless("it is down", 503)];
  assertEquals([good.status, await good.text(), bad.status, await bad.text()], [200, "OK\r\n", 503, "it is down\n"]);
});

Deno.test("showState() has C Dynomite's format", async () => {
  assertEquals(await showState("WRITES_ONLY").text(), "State: WRITES_ONLY\n");
});

Deno.test("setState() puts the node in the state of the path, or says why that failed", async () => {
  const set: string[] = [];
  const node = { states: { set: (state: string) => void set.push(state) as undefined } };
  for (const name of ["standby", "writes_only", "resuming", "normal", "leaving"]) {
    const answer = setState(node, name);
    assertEquals([answer.status, await answer.text()], [200, "OK\r\n"]);
  }
  assertEquals(set, ["STANDBY", "WRITES_ONLY", "RESUMING", "NORMAL", "LEAVING"]);
  for (const name of ["joining", "down", "NORMAL", "toString", ""]) {
    const answer = setState(node, name);
    assertEquals(answer.status, 400, name);
    const expected = `expected one of standby, writes_only, resuming, normal, leaving, got "${name}"\n`;
    assertStringIncludes(await answer.text(), expected);
  }
  const failed = setState({ states: { set: () => "gossip is off" } }, "leaving");
  assertEquals([failed.status, await failed.text(), set.length], [409, "gossip is off\n", 5]);
});
