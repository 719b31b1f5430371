/** The certificates that nodes write. The fixture has the identities that 0.7.0 derived. */
import { X509Certificate } from "node:crypto";
import { assert, assertEquals } from "@std/assert";
import { tlsOfSecrets } from "../../conf/setup/secret_network.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { connectToSelf } from "../../core/net/own_handshake.ts";
import { Tls, type TlsFiles } from "../../core/net/tls.ts";
import { createKey, deriveIdentity, writeCertificate } from "../../core/system/certificate.ts";
import stored from "../fixtures/derived_identities.json" with { type: "json" };

/** Throws unless each side accepts the other's certificate. */
async function shakeHands(client: TlsFiles, server: TlsFiles): Promise<void> {
  const [near, far] = await connectToSelf(new DenoTransport());
  const ends = await Promise.all([new Tls(client).connect(near, undefined), new Tls(server).accept(far)]);
  for (const end of ends) end.close();
}

Deno.test("a secret and a key file give the key of 0.7.0, and both releases accept each other's certificate", async () => {
  let ofSecret: TlsFiles | undefined;
  await tlsOfSecrets([stored.ofSecret.secret], new DenoTransport(), (identity) => ofSecret = identity);
  const ofKeyFile = await deriveIdentity(stored.ofKeyFile.keyFile);
  for (const [own, { key, certificate }] of [[ofSecret!, stored.ofSecret], [ofKeyFile, stored.ofKeyFile]] as const) {
    const former = { key, certificate, authorities: certificate };
    assertEquals(own.key, key);
    await shakeHands(own, former);
    await shakeHands(former, own);
  }
});

Deno.test("writeCertificate() keeps every kind of host, and dates on both sides of 2050", async () => {
  const issuer = { name: "dynomite", key: createKey() };
  const validity = { validFrom: new Date("2049-12-31T23:59:59Z"), validUntil: new Date("2050-01-01T00:00:00Z") };
  const authority = new X509Certificate(
    await writeCertificate({ ...issuer, hosts: [], isAuthority: true, ...validity }),
  );
  assertEquals([authority.ca, authority.subjectAltName], [true, undefined]);
  const addresses = ["10.0.0.1", "::1", "fd00::", "2001:db8::a:1", "1:2:3:4:5:6:7:8", "::ffff:10.0.0.1"];
  for (const host of ["node_1.example.com", ...addresses]) {
    const request = { name: host, hosts: [host], key: createKey(), issuer, ...validity };
    const issued = new X509Certificate(await writeCertificate(request));
    assert(issued.verify(authority.publicKey), host);
    assertEquals([issued.ca, issued.subject, issued.issuer], [false, `CN=${host}`, "CN=dynomite"]);
    assertEquals(addresses.includes(host) ? issued.checkIP(host) : issued.checkHost(host), host);
    assertEquals([new Date(issued.validFrom), new Date(issued.validTo)], Object.values(validity));
  }
});
