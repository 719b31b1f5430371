import { assertEquals, assertStringIncludes } from "@std/assert";
import { findOpenPorts } from "../../../../conf/options/open_ports.ts";
import { parseConf } from "../../../../conf/options/parse.ts";

function openPorts(...options: string[]): readonly string[] {
  const lines = ["dyn_o_mite:", "listen: 127.0.0.1:8102", "servers: [embedded]", ...options];
  return findOpenPorts(parseConf(lines.join("\n  "), "test.yml").conf);
}

Deno.test("findOpenPorts() names a dyn_listen that others can reach without a certificate, and what closes it", () => {
  const [line = ""] = openPorts("dyn_listen: 0.0.0.0:8101");
  assertStringIncludes(line, "can connect to 0.0.0.0:8101");
  assertStringIncludes(line, "set tls_ca_file");
  assertEquals(openPorts("dyn_listen: 10.0.0.1:8101").length, 1);
  assertEquals([openPorts(), openPorts("dyn_listen: 127.0.0.1:8101"), openPorts("dyn_listen: '[::1]:8101'")], [
    [],
    [],
    [],
  ]);
});

Deno.test("findOpenPorts() knows that tls_ca_file closes dyn_listen, unless nodes of C Dynomite may connect", () => {
  const tls = ["dyn_listen: 0.0.0.0:8101", "tls_cert_file: c", "tls_key_file: k", "tls_ca_file: a"];
  assertEquals(openPorts(...tls, "secure_server_option: all"), []);
  assertStringIncludes(openPorts(...tls, "allow_c_peers: true")[0] ?? "", "set allow_c_peers: false");
});
