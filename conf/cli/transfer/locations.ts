/** The places that backup and restore accept besides local files, which are folders and buckets, and their keys. */
import { scratchFolder, sizeOfLocal } from "../../../core/backup/scratch.ts";
import { Identities, isEncrypted, needsKey, Recipients } from "../../../core/backup/age.ts";
import { type ArchiveKeys, EncryptedStore } from "../../../core/backup/archive/encrypted_store.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { createFolder } from "../../../core/system/deno_file_system.ts";
import { findCredentials } from "../../../core/backup/stores/credential_sources.ts";
import { FolderStore } from "../../../core/backup/stores/folder_store.ts";
import { locateS3 } from "../../../core/backup/stores/s3_location.ts";
import { S3Store } from "../../../core/backup/stores/s3_store.ts";
import { describeReadError } from "../../../core/system/read_error.ts";
import { isUrl } from "../../../protocols/redis/wire/client/endpoint.ts";
import { oneOf } from "../../options/value_types.ts";
import { type SourceFile } from "../../transfer/files/file_import.ts";
import { writePlain } from "../../transfer/files/plain_copy.ts";
import { S3File } from "../../transfer/s3_file.ts";
import { readFlagFile } from "../shared/arguments.ts";
import { FlagError, type FlagRow, refuseFlags, textArgument } from "../shared/getopt.ts";
import { notice } from "../shared/progress.ts";
import { DEFAULT_RETRY_SECONDS, type SessionFlags } from "./session.ts";

export interface LocationFlags extends SessionFlags {
  readonly endpoint: string;
  readonly instanceRole: true;
  readonly sse: string;
  readonly sseKmsKeyId: string;
  readonly recipients: readonly string[];
  readonly identityFile: string;
  readonly stateDir: string;
}

const bucketFlags: readonly FlagRow[] = [
  {
    long: "endpoint",
    argument: { ...textArgument("a URL"), shown: "URL" },
    doc: "the server for s3:// (default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3)",
    wholeName: true,
  },
  { long: "instance-role", doc: "for s3://, get credentials from the EC2 metadata service", wholeName: true },
];
const sseFlags: readonly FlagRow[] = [
  {
    long: "sse",
    argument: { shown: "KIND", type: oneOf(["AES256", "aws:kms", "aws:kms:dsse"]) },
    doc: "for s3://, request server-side encryption: AES256, aws:kms or aws:kms:dsse",
  },
  { long: "sse-kms-key-id", argument: { ...textArgument("a key's id"), shown: "ID" }, doc: "the key for aws:kms" },
];
/** The flags for the place that a backup is read from, and for the one that it is written to. */
export const sourceFlags: readonly FlagRow[] = [...bucketFlags, {
  long: "identity",
  field: "identityFile",
  argument: { ...textArgument("a file name"), shown: "FILE" },
  doc: "decrypt with the private keys in this file of age-keygen",
  wholeName: true,
}];
export const targetFlags: readonly FlagRow[] = [...bucketFlags, ...sseFlags, {
  long: "recipient",
  field: "recipients",
  argument: { ...textArgument("a public key"), shown: "KEY" },
  repeated: true,
  doc: "encrypt with age for this public key; can be repeated",
}];

export async function readRecipients({ recipients }: Partial<LocationFlags>): Promise<Recipients | undefined> {
  return recipients && await Recipients.of(recipients);
}
async function readIdentities({ identityFile: path }: Partial<LocationFlags>): Promise<Identities | undefined> {
  // An error about the file would print the key.
  if (path?.startsWith("AGE-SECRET-KEY-")) throw new FlagError("--identity: expected a file name, got a private key");
  return path === undefined ? undefined : await Identities.of((await readFlagFile(path))!, path);
}

/** Returns a copy of a single backup that this process can read, or the file itself if it isn't encrypted. */
export async function decrypted(file: SourceFile, given: Partial<LocationFlags>): Promise<SourceFile> {
  if (!await isEncrypted(file.path)) return file;
  const identities = await readIdentities(given);
  if (identities === undefined) throw needsKey(file.name);
  const chunks = identities.decrypt(file.name, (await Deno.open(file.path)).readable);
  const path = `${await scratchFolder(given.stateDir ?? ".")}/backup.rdb`;
  await writePlain(file.name, chunks, path);
  return { ...file, path, size: sizeOfLocal(path) };
}

/** Returns undefined for a local path. */
async function findBucket(given: Partial<LocationFlags>, onRetry = notice) {
  const { operands, endpoint, sse, sseKmsKeyId, retrySeconds = DEFAULT_RETRY_SECONDS } = given;
  if (!isUrl(operands![0]!)) {
    refuseFlags(given, [...bucketFlags, ...sseFlags], "is for s3://, not for a local path");
    return undefined;
  }
  if (sseKmsKeyId !== undefined && !sse?.startsWith("aws:kms")) {
    throw new FlagError("--sse-kms-key-id needs --sse aws:kms");
  }
  const variable = (name: string) => Deno.env.get(name) || undefined;
  const location = locateS3(operands![0]!, endpoint, variable);
  const ca = await readFlagFile(variable("AWS_CA_BUNDLE"));
  const client = ca === undefined ? undefined : Deno.createHttpClient({ caCerts: [ca] });
  const credentials = await findCredentials({ ...location, variable, client, usesInstanceRole: given.instanceRole });
  const objectHeaders = {
    ...sse && { "x-amz-server-side-encryption": sse },
    ...sseKmsKeyId && { "x-amz-server-side-encryption-aws-kms-key-id": sseKmsKeyId },
  };
  return [location, { retryMs: 1000 * retrySeconds, notice: onRetry, credentials, client, objectHeaders }] as const;
}

/** The single backup that the operand names; undefined for a local path. */
export async function findRemoteFile(given: Partial<LocationFlags>): Promise<S3File | undefined> {
  const bucket = await findBucket(given);
  return bucket && new S3File(...bucket);
}

/** The archive that the operand names. `identity` is the same for each way to name it. */
export async function openStore(
  given: Partial<LocationFlags>,
  { isForAgent = false, onRetry = notice } = {},
): Promise<{ store: EncryptedStore; identity: string }> {
  const keys: ArchiveKeys = isForAgent
    ? { role: "agent", recipients: await readRecipients(given) }
    : { role: "reader", identities: await readIdentities(given) };
  const bucket = await findBucket(given, onRetry);
  if (bucket !== undefined) {
    return { store: new EncryptedStore(new S3Store(...bucket), keys), identity: `${bucket[0].url}/${bucket[0].key}` };
  }
  const path = given.operands![0]!;
  if (path === "-" || (await Deno.stat(path).catch(() => undefined))?.isDirectory === false) {
    throw new TransferError(`${path}: expected the folder or s3:// prefix of a continuous backup, got a file`);
  }
  if (isForAgent) createFolder(path, 0o700);
  const identity = await Deno.realPath(path).catch((error) => {
    throw new TransferError(`can't read ${path}: ${describeReadError(error)}`);
  });
  return { store: new EncryptedStore(new FolderStore(path), keys), identity };
}
