import { assertEquals, assertStringIncludes } from "@std/assert";
import {
  describeReadRepairs,
  moveLogLevel,
  setLevel,
  setLogLevel,
  setTimeoutFactor,
  showLevels,
  showTimeoutFactor,
  switchReadRepairs,
} from "../../../../core/admin/settings.ts";
import { Consistency, type Levels } from "../../../../core/pipeline/consistency.ts";

Deno.test("setLevel() accepts the names of all four levels in any case; showLevels() shows them as C Dynomite does", async () => {
  const levels: Levels = { read: Consistency.One, write: Consistency.One };
  assertEquals(await showLevels(levels).text(), "Read Consistency: DC_ONE\r\nWrite Consistency: DC_ONE\r\n");
  const names = ["dc_quorum", "DC_SAFE_QUORUM", "Dc_Each_Safe_Quorum", "dc_one"] as const;
  for (const [index, name] of names.entries()) {
    const answer = setLevel(levels, "read", name);
    assertEquals([answer.status, await answer.text()], [200, "OK\r\n"]);
    assertEquals(levels, { read: (index + 1) % 4 as Consistency, write: Consistency.One });
  }
  assertEquals(setLevel(levels, "write", "dc_safe_quorum").status, 200);
  assertEquals(await showLevels(levels).text(), "Read Consistency: DC_ONE\r\nWrite Consistency: DC_SAFE_QUORUM\r\n");
});

Deno.test("setLevel() refuses unknown names and changes nothing", async () => {
  const levels: Levels = { read: Consistency.Quorum, write: Consistency.One };
  for (const [side, name] of [["read", "dc_quorumx"], ["write", "dc_"], ["write", ""], ["both", "dc_one"]] as const) {
    const answer = setLevel(levels, side, name);
    assertEquals([answer.status, (await answer.text()).includes("expected")], [400, true]);
  }
  assertEquals(levels, { read: Consistency.Quorum, write: Consistency.One });
});

Deno.test("setTimeoutFactor() accepts 1 to 10; showTimeoutFactor() shows it as C Dynomite does", async () => {
  const node = { timeouts: { factor: 1 } };
  assertEquals(await showTimeoutFactor(node).text(), "Timeout factor: 1\n");
  for (const [value, factor] of [["10", 10], ["3", 3], ["1", 1], ["07", 7]] as const) {
    const answer = setTimeoutFactor(node, value);
    assertEquals([answer.status, await answer.text(), node.timeouts.factor], [200, "OK\r\n", factor]);
  }
  for (const value of ["0", "11", "-1", "2.5", "fast", ""]) {
    const answer = setTimeoutFactor(node, value);
    assertEquals([answer.status, (await answer.text()).includes("from 1 to 10"), node.timeouts.factor], [400, true, 7]);
  }
});

Deno.test("setLogLevel() accepts the numbers of -v", async () => {
  const control = { level: 5 };
  for (const [value, level] of [["0", 0], ["7", 7], ["11", 11]] as const) {
    const answer = setLogLevel(control, value);
    assertEquals([answer.status, await answer.text(), control.level], [200, "OK\r\n", level]);
  }
  for (const value of ["12", "-1", "99999999999", "debug", "", "1.5", "0x1"]) {
    const answer = setLogLevel(control, value);
    assertEquals([answer.status, (await answer.text()).includes("from 0 to 11"), control.level], [400, true, 11]);
  }
});

Deno.test("moveLogLevel() changes the level by one, within its limits", () => {
  const control = { level: 10 };
  const move = (by: 1 | -1) => {
    assertEquals(moveLogLevel(control, by).status, 200);
    return control.level;
  };
  assertEquals([move(1), move(1), move(-1)], [11, 11, 10]);
  control.level = 0;
  assertEquals(move(-1), 0);
});

Deno.test("setLogLevel() and moveLogLevel() fail if the log belongs to the embedding program", () => {
  assertEquals([setLogLevel(undefined, "5").status, moveLogLevel(undefined, 1).status], [409, 409]);
});

Deno.test("switchReadRepairs() answers as C Dynomite, and says what keeps replicas equal", async () => {
  const read = async (answer: Response) => [answer.status, ...(await answer.text()).split("\r\n")] as const;
  const [, first, instead] = await read(describeReadRepairs());
  assertEquals(first, "Read Repairs: DISABLED");
  assertStringIncludes(instead!, "replication: ordered");
  assertEquals(await read(switchReadRepairs("enable")), [200, "Read Repairs: ENABLED", instead!]);
  assertEquals(await read(switchReadRepairs("disable")), [200, "Read Repairs: DISABLED", ""]);
  assertEquals(switchReadRepairs("on").status, 400);
});
