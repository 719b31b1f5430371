import { assertEquals, assertThrows } from "@std/assert";
import { parseDemoArguments } from "../../../../../conf/tools/demo/main.ts";
import { FlagError } from "../../../../../conf/cli/shared/getopt.ts";

Deno.test("parseDemoArguments() defaults to two datacenters of three racks", () => {
  assertEquals(parseDemoArguments([]), {
    help: false,
    datacenters: [{ name: "dc1", racks: 3, nodes: 1 }, { name: "dc2", racks: 3, nodes: 1 }],
    port: 8102,
  });
});

Deno.test("parseDemoArguments() reads a layout and a port in any order", () => {
  for (const args of [["a:1x2", "--port=9002"], ["--port", "9002", "a:1x2"], ["-p", "9002", "a:1x2"]]) {
    assertEquals(parseDemoArguments(args), {
      help: false,
      datacenters: [{ name: "a", racks: 1, nodes: 2 }],
      port: 9002,
    });
  }
  assertEquals(parseDemoArguments(["--help"]).help, true);
});

Deno.test("parseDemoArguments() names the invalid argument", () => {
  const refused = (args: string[], message: string) => assertThrows(() => parseDemoArguments(args), FlagError, message);
  refused(["--port"], "option --port requires an integer from 1025 to 65000");
  refused(["--port", "80"], 'option --port: expected an integer from 1025 to 65000, got "80"');
  refused(["a:1x1", "b:1x1"], 'unexpected argument "b:1x1"; expected one layout');
  refused(["--ports=1"], "unrecognized option '--ports'");
  refused(["dc1"], "layout: expected datacenter:RACKSxNODES");
  refused(["a:13x1"], "layout: expected at most 12 nodes, got 13");
});
