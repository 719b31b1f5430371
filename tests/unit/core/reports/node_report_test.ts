import { assertEquals } from "@std/assert";
import { encode } from "../../../../core/lib/bytes.ts";
import { readReport } from "../../../../core/reports/node_report.ts";

const place = { datacenter: "dc1", rack: "r1", token: 7 };
const defaults = { hashing: "", isFirst: false, keys: null, requests: null, errors: null, p99: null, links: [] };

/** Without the fields that are undefined. */
function read(value: unknown) {
  const bytes = encode(typeof value === "string" ? value : JSON.stringify(value));
  const report = readReport(bytes, 0, bytes.length);
  return report && JSON.parse(JSON.stringify(report));
}

Deno.test("readReport() needs the place of the node", () => {
  for (const value of ["", "{", "null", "[]", "7", {}, { ...place, token: "7" }]) assertEquals(read(value), undefined);
});

Deno.test("readReport() replaces fields that are missing or invalid, and ignores unknown ones", () => {
  assertEquals(read({ ...place, later: 1 }), { ...place, ...defaults });
  const invalid = { hashing: 1, isFirst: 1, keys: "1", p99: [], links: 1, users: 1, clients: 1 };
  assertEquals(read({ ...place, ...invalid }), { ...place, ...defaults });
  const link = { datacenter: "dc2", silentMs: 1, waited: 2 };
  const links = [null, { datacenter: "dc3" }, { ...link, backlog: {} }, {
    ...link,
    backlog: { writes: 1, ms: 2, keysLeft: "" },
  }];
  assertEquals(read({ ...place, links }).links, [link, { ...link, backlog: { writes: 1, ms: 2, exceedsLog: false } }]);
});

Deno.test("readReport() takes no port with a fraction, and no host with spaces", () => {
  const clientsOf = (clients: unknown) => read({ ...place, clients }).clients;
  assertEquals(clientsOf({ host: "a", tlsHost: "a", plain: 1, tls: 1.5 }), {
    host: "a",
    tlsHost: "a",
    plain: 1,
    tls: null,
    isReady: true,
  });
  for (const tlsHost of [null, "b c"]) assertEquals(clientsOf({ host: "a", tlsHost }).tlsHost, null);
  assertEquals(clientsOf({ host: "a b", cluster: { tls: 2 }, isReady: false }), {
    host: null,
    tlsHost: null,
    plain: null,
    tls: null,
    cluster: { plain: null, tls: 2 },
    isReady: false,
  });
});
