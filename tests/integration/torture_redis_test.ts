/** `dynomite torture --redis-server`. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { joinLayout } from "../../conf/tools/torture/join_layout.ts";
import { runProgram } from "../support/program.ts";
import { pathOf, testWith } from "../support/real_servers.ts";
import { assertSurvives } from "../support/torture.ts";

testWith(["redis-server"], "Torture passes in front of Redis when a node and a server are killed", async () => {
  await assertSurvives((options) => joinLayout({ ...options, redisServer: pathOf("redis-server")! }), [
    { kind: "kill", nodes: [0], deletesData: false },
    { kind: "power", nodes: [1] },
  ]);
});

Deno.test("dynomite torture names a server program that it can't start", async () => {
  const { code, stdout, stderr } = await runProgram(["torture", "--redis-server=./no-such-server"], ".");
  await Deno.remove(/logs and data of the nodes: (.*)/.exec(stdout)![1]!, { recursive: true });
  assertEquals(code, 1);
  assertStringIncludes(stderr, "dynomite torture: failed to start ./no-such-server: ");
});

Deno.test("dynomite torture refuses --redis-server with two datacenters", async () => {
  const { stderr } = await runProgram(["torture", "--redis-server=redis-server", "--layout=datacenters"], ".");
  assertStringIncludes(stderr, "option --redis-server: needs a layout with --host, got datacenters");
});
