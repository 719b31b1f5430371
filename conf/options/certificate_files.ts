/** Reads the files that the options of the group "Encryption" name. */
import { type Conf, options } from "./schema.ts";
import { readTextFile } from "./text_file.ts";

const fields = ["tlsCertFile", "tlsKeyFile", "tlsClientCaFile", "tlsCaFile", "datastoreCaFile"] as const;
export type CertificateField = typeof fields[number];

/** The content of each file in PEM format; undefined if its option isn't set. Throws if a file can't be read. */
export async function readCertificateFiles(conf: Conf): Promise<Partial<Record<CertificateField, string>>> {
  return Object.fromEntries(await Promise.all(fields.map(async (field) => [field, await readPemFile(conf, field)])));
}

/** Returns undefined if the option isn't set. Throws if the file can't be read. */
export async function readPemFile(conf: Conf, field: CertificateField | "pemKeyFile"): Promise<string | undefined> {
  const path = conf[field];
  if (path === undefined) return undefined;
  return await readTextFile(path).catch((error) => {
    throw new Error(`${options[field].key} ${path}: ${error.message}`);
  });
}
