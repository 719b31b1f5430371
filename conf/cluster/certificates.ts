/** The certificates of a cluster: an authority, and one for each node (`--generate-cluster --tls`). */
import { createKey, pemOf, writeCertificate } from "../../core/system/certificate.ts";
import { fileNameOf } from "./files.ts";
import type { PlannedNode } from "./plan.ts";

const YEARS = 10;

export const authorityFile = "ca.crt";

export interface CertificateFile {
  readonly name: string;
  readonly text: string;
  /** Only its owner may read it. */
  readonly isSecret: boolean;
}

/** `dc1-rack2-node1.crt` and `.key`. */
function namesOf(node: PlannedNode): { readonly certificate: string; readonly key: string } {
  const name = fileNameOf(node).replace(/\.yml$/, "");
  return { certificate: `${name}.crt`, key: `${name}.key` };
}

/** A node with the options for its certificate. */
export function withCertificate(node: PlannedNode): PlannedNode {
  const { certificate, key } = namesOf(node);
  const options = {
    tls_cert_file: certificate,
    tls_key_file: key,
    tls_ca_file: authorityFile,
    secure_server_option: "all",
  };
  return { ...node, values: { ...options, ...node.values } };
}

export async function createCertificates(nodes: readonly PlannedNode[]): Promise<readonly CertificateFile[]> {
  const validFrom = new Date();
  const validUntil = new Date(validFrom);
  validUntil.setUTCFullYear(validFrom.getUTCFullYear() + YEARS);
  const validity = { validFrom, validUntil };
  const issuer = { name: "dynomite", key: createKey() };
  const files: CertificateFile[] = [
    {
      name: authorityFile,
      text: await writeCertificate({ ...issuer, hosts: [], isAuthority: true, ...validity }),
      isSecret: false,
    },
    { name: "ca.key", text: pemOf(issuer.key), isSecret: true },
  ];
  for (const node of nodes) {
    const names = namesOf(node);
    const key = createKey();
    const text = await writeCertificate({ name: node.host, hosts: [node.host], key, issuer, ...validity });
    files.push({ name: names.certificate, text, isSecret: false }, {
      name: names.key,
      text: pemOf(key),
      isSecret: true,
    });
  }
  return files;
}
