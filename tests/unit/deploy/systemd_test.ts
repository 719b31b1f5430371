/** The systemd unit uses existing flags and limits. tests/integration/deploy_test.ts checks it with systemd. */
import { assert, assertEquals } from "@std/assert";
import { parseFlags } from "../../../conf/cli/flags.ts";
import unit from "../../../conf/deploy/dynomite.service" with { type: "text" };

const settings = unit.split("\n").filter((line) => /^\w+=/.test(line)).map((line) => {
  const equals = line.indexOf("=");
  return [line.slice(0, equals), line.slice(equals + 1)] as const;
});
const valuesOf = (name: string) => settings.filter(([key]) => key === name).map(([, value]) => value);

Deno.test("the unit checks the configuration before it starts the node", () => {
  const [test] = valuesOf("ExecStartPre").map((line) => line.split(" "));
  const [start] = valuesOf("ExecStart").map((line) => line.split(" "));
  assertEquals(test!.filter((word) => word !== "-t"), start);
  assertEquals(parseFlags(test!.slice(1)).testConf, true);
  assertEquals(parseFlags(start!.slice(1)).daemonize, false);
});

Deno.test("the unit waits until the node has started, and a reload checks the configuration", () => {
  assertEquals([valuesOf("Type"), valuesOf("TimeoutStartSec")], [["notify"], ["infinity"]]);
  assertEquals(valuesOf("ExecReload"), ["kill -HUP $MAINPID", ...valuesOf("ExecStartPre")]);
});

Deno.test("the unit limits memory, and the program adapts to the limit", () => {
  assertEquals(valuesOf("Environment"), [
    "DENO_USE_CGROUPS=1",
    "DENO_TOKIO_MAX_IO_EVENTS_PER_TICK=128",
    "DENO_USR2_MEMORY_TRIM=1",
  ]);
  assertEquals(valuesOf("MemoryMax").length, 1);
});

Deno.test("the unit drops privileges", () => {
  for (const name of ["NoNewPrivileges", "DynamicUser", "PrivateDevices", "PrivateTmp", "RestrictNamespaces"]) {
    assertEquals(valuesOf(name), ["yes"], name);
  }
  assertEquals(valuesOf("ProtectSystem"), ["strict"]);
  assertEquals(valuesOf("CapabilityBoundingSet"), [""]);
  // V8 compiles code at run time.
  assert(!settings.some(([key]) => key === "MemoryDenyWriteExecute"));
});
