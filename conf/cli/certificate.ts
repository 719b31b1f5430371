/** `dynomite certificate`: issues a certificate for a new node of a cluster created by `--generate-cluster --tls`. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { join } from "node:path";
import { createKey, pemOf, writeCertificate } from "../../core/system/certificate.ts";
import { messageOf } from "../../core/system/logger.ts";
import { exists, readTextFile } from "../options/text_file.ts";
import { peerAddress, Problem } from "../options/value_types.ts";
import { AdminError } from "./shared/admin_client.ts";
import type { LocalCommand } from "./shared/command.ts";
import { FlagError, textArgument } from "./shared/getopt.ts";

export const certificate: LocalCommand<{ operands: readonly string[]; dir: string }> = {
  isLocal: true,
  operands: ["HOST"],
  flags: [{ long: "dir", argument: textArgument("a folder"), doc: "the folder with ca.crt and ca.key (default: .)" }],
  details: "It writes HOST.crt and HOST.key into the folder, and never overwrites a file.",
  async run({ operands, dir = "." }) {
    const address = peerAddress.parse(operands![0]!);
    if (address instanceof Problem) throw new FlagError(`HOST: ${address.text}`);
    const read = <T>(name: string, parse: (pem: string) => T) =>
      readTextFile(join(dir, name)).then(parse).catch((error) => {
        throw new AdminError(`${join(dir, name)}: ${messageOf(error)}`);
      });
    const authority = await read("ca.crt", (pem) => new X509Certificate(pem));
    if (authority.subject !== "CN=dynomite") {
      throw new AdminError(`expected the CA of --generate-cluster --tls, got one of ${authority.subject}`);
    }
    const [{ host }, key] = [address, createKey()];
    const issuer = { name: "dynomite", key: await read("ca.key", createPrivateKey) };
    const validity = { validFrom: new Date(), validUntil: new Date(authority.validTo) };
    const pem = await writeCertificate({ name: host, hosts: [host], key, issuer, ...validity }).catch(() => undefined);
    if (pem === undefined || !new X509Certificate(pem).verify(authority.publicKey)) {
      throw new AdminError("ca.key doesn't belong to ca.crt");
    }
    const path = join(dir, host.replaceAll(":", "-"));
    const taken = [`${path}.crt`, `${path}.key`].find(exists);
    if (taken !== undefined) throw new AdminError(`${taken}: already exists`);
    await Deno.writeTextFile(`${path}.key`, pemOf(key), { createNew: true, mode: 0o600 });
    await Deno.writeTextFile(`${path}.crt`, pem, { createNew: true });
    console.log(`tls_cert_file: ${path}.crt\ntls_key_file: ${path}.key`);
    return 0;
  },
};
