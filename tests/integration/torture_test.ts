/** `dynomite torture` for a minute, as users run it: nodes and links fail, and every acknowledged write is found. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { runProgram } from "../support/program.ts";

Deno.test("dynomite torture finds every acknowledged write in every copy", async () => {
  const { code, stdout, stderr } = await runProgram(["torture", "--seed", "3", "--clients", "8"], ".");
  console.log(stdout);
  assertEquals([code, stderr], [0, ""]);
  for (
    const fault of [
      "killed all nodes of dc",
      "froze dc",
      "cut dc",
      "delayed everything",
      "cut the power",
      "restarting the",
    ]
  ) {
    assertStringIncludes(stdout, fault);
  }
  assertMatch(stdout, /\npassed: no acknowledged write was lost, and all copies are equal \(\d+ s\)\n/);
  assertMatch(stdout, /writes +\d+,\d+ acknowledged: 0 lost, 0 counted twice/);
  assertMatch(stdout, /histories +\d+ of .* with \d+,\d+ operations: 0 not linearizable/);
});
