import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { findOpenPorts, findWeaknesses } from "../../../../conf/options/open_ports.ts";
import { parseConf } from "../../../../conf/options/parse.ts";

function confOf(...options: string[]) {
  const lines = ["dyn_o_mite:", "listen: 127.0.0.1:8102", "servers: [embedded]", ...options];
  return parseConf(lines.join("\n  "), "test.yml").conf;
}
const openPorts = (...options: string[]) => findOpenPorts(confOf(...options)).join("\n");
const OPEN = "dyn_listen: 0.0.0.0:8101";
const seedsIn = (...racks: number[]) => [
  ...["dyn_listen: 127.0.0.1:8101", "tokens: 0", "datacenter: dc", "rack: r1"],
  `dyn_seeds: [${racks.map((rack) => `"127.0.0.${rack}:8101:r${rack}:dc:0"`)}]`,
];

Deno.test("findOpenPorts() says that peers need a credential, or that everything can use dyn_listen", () => {
  assertMatch(openPorts(OPEN), /^dyn_listen: peers on other machines must authenticate: .*allow_c_peers: true$/);
  assertMatch(openPorts(OPEN, "insecure: true"), /can connect to 0.0.0.0:8101 .*set secret or tls_ca_file/);
  assertMatch(openPorts(OPEN, "allow_c_peers: true"), /can connect to 0.0.0.0:8101 .*set allow_c_peers: false/);
  assertEquals(openPorts(OPEN, "secret: 0123456789abcdef", "insecure: true"), "");
  assertEquals(
    [openPorts(), openPorts("dyn_listen: 127.0.0.1:8101"), openPorts("dyn_listen: '[::1]:8101'")].join(""),
    "",
  );
});

Deno.test("findOpenPorts() knows that tls_ca_file closes dyn_listen, unless nodes of C Dynomite may connect", () => {
  const tls = [OPEN, "tls_cert_file: c", "tls_key_file: k", "tls_ca_file: a"];
  assertEquals(openPorts(...tls, "secure_server_option: all"), "");
  assertMatch(openPorts(...tls, "allow_c_peers: true"), /set allow_c_peers: false/);
});

Deno.test("parseConf() refuses a password that the peer port would bypass", () => {
  for (const password of ["requirepass: pw", "aclfile: users.acl"]) {
    assertThrows(
      () => confOf(...seedsIn(2), password),
      Error,
      "dyn_listen: clients must authenticate, so peers must too",
    );
    for (const way of ["secret: 0123456789abcdef", "allow_c_peers: true", "insecure: true"]) {
      assertEquals(confOf(...seedsIn(2), password, way).dynSeeds.length, 1);
    }
  }
});

Deno.test("findWeaknesses() says that a quorum needs both of two racks", () => {
  const find = (...options: string[]) => findWeaknesses(confOf(...options)).filter((line) => line.includes("racks"));
  assertMatch(find(...seedsIn(2)).join(), /^not fault-tolerant: dc has two racks, and a quorum needs both.* dc_one/);
  assertEquals(find(...seedsIn(2), "write_consistency: dc_one").length, 1);
  assertEquals(find(...seedsIn(2), "write_consistency: dc_one", "read_consistency: dc_one"), []);
  assertEquals([find(), find(...seedsIn(2, 3))], [[], []]);
});
