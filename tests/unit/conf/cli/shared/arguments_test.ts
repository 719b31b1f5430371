import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { describeCommand } from "../../../../../conf/cli/help.ts";
import { readCommand } from "../../../../../conf/cli/shared/arguments.ts";
import { commands, isCommand } from "../../../../../conf/cli/shared/command.ts";
import { FlagError } from "../../../../../conf/cli/shared/getopt.ts";
import { reachableHost } from "../../../../../core/system/transport.ts";

function refused(args: string[], message: string): void {
  assertEquals(assertThrows(() => readCommand(args, { flags: [] }), FlagError).message, message);
}

Deno.test("readCommand() reads an address in any form, and the common flags", () => {
  const given = readCommand(["10.0.0.1:22222", "-c", "node.yml", "--token=t", "--timeout", "500"], { flags: [] });
  assertEquals(given, {
    address: { kind: "tcp", host: "10.0.0.1", port: 22222 },
    isSecure: false,
    confFile: "node.yml",
    token: "t",
    timeoutMs: 500,
  });
  for (const address of ["http://[::1]:80/", "[::1]:80", "http://[::1]:80/ui/index.html"]) {
    assertEquals(readCommand([address], { flags: [] }).address, { kind: "tcp", host: "::1", port: 80 });
  }
  assertEquals(readCommand(["https://a:1/ui"], { flags: [] }), {
    address: { kind: "tcp", host: "a", port: 1 },
    isSecure: true,
  });
  assertEquals(readCommand([], { flags: [] }), { address: undefined, isSecure: false });
});

Deno.test("readCommand() explains invalid arguments in one line", () => {
  refused(["a:1", "b:2"], 'unexpected argument "b:2"; expected one address');
  refused(["here"], 'address: expected host:port, such as 127.0.0.1:8102 or [::1]:8102, got "here" (no port)');
  refused(["--live"], "unrecognized option '--live'");
});

Deno.test("readCommand() takes the operands of a command before the address", () => {
  const command = { flags: [], operands: ["FILE"] };
  const { operands, address } = readCommand(["b:2", "a:1"], command);
  assertEquals([operands, address?.host], [["b:2"], "a"]);
  assertThrows(() => readCommand([], command), FlagError, "expected FILE");
});

Deno.test("describeCommand() shows the usage, and the command's own and the common flags", () => {
  for (const { name, usage, doc } of commands.filter(({ name }) => name !== "torture")) {
    const text = describeCommand(name, { flags: [{ long: "mine", doc: "what it does" }], details: "More." });
    const parts = [`Usage: dynomite ${name} ${usage}`, doc.slice(1, 20), "More.", "--mine", "--token=S", "--help"];
    for (const part of parts) assertStringIncludes(text, part);
  }
});

Deno.test("a command that queries no node takes no address, and has only its own flags", () => {
  const command = { isLocal: true, flags: [{ long: "mine", field: "mine", doc: "what it does" }] } as const;
  assertEquals(readCommand(["--mine"], command), { mine: true, address: undefined, isSecure: false } as object);
  assertEquals(describeCommand("torture", command).includes("--token"), false);
  const refusal = assertThrows(() => readCommand(["a:1"], command), FlagError).message;
  assertEquals(refusal, 'unexpected argument "a:1"; expected only options');
});

Deno.test("isCommand() accepts only complete names", () => {
  const names = ["top", "describe", "healthcheck", "to", "-t", undefined];
  assertEquals(names.map(isCommand), [true, true, true, false, false, false]);
});

Deno.test("reachableHost() replaces the address of all interfaces by a loopback address", () => {
  const hosts = ["0.0.0.0", "::", "10.0.0.1"].map(reachableHost);
  assertEquals(hosts, ["127.0.0.1", "::1", "10.0.0.1"]);
});
