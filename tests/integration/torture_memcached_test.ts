/** `dynomite torture --memcached`. */
import { assertStringIncludes } from "@std/assert";
import { joinLayout } from "../../conf/tools/torture/join_layout.ts";
import { runProgram } from "../support/program.ts";
import { pathOf, testWith } from "../support/real_servers.ts";
import { assertSurvives } from "../support/torture.ts";

Deno.test("Torture passes for Memcached when nodes are killed", async () => {
  await assertSurvives((options) => joinLayout({ ...options, memcached: {} }), [
    { kind: "kill", nodes: [0, 1, 2], deletesData: false },
    { kind: "power", nodes: [1] },
  ]);
});

testWith(["memcached"], "Torture passes in front of Memcached when nodes are killed", async () => {
  await assertSurvives((options) => joinLayout({ ...options, memcached: { server: pathOf("memcached")! } }), [
    { kind: "kill", nodes: [0, 1], deletesData: false },
    { kind: "kill", nodes: [0, 1, 2], deletesData: false },
    { kind: "spare", nodes: [1, 3], wakesUp: true },
  ]);
});

Deno.test("dynomite torture refuses --memcached with a continuous backup", async () => {
  const { stderr } = await runProgram(["torture", "--memcached", "--backup"], ".");
  assertStringIncludes(stderr, "can't be combined with --backup, because Memcached has no continuous backup");
});
