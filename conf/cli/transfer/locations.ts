/** The places that backup and restore accept besides local files: folders and buckets. */
import { isUrl } from "../../../protocols/redis/client/endpoint.ts";
import { TransferError } from "../../../protocols/redis/client/errors.ts";
import { describeReadError } from "../../../core/system/read_error.ts";
import { findCredentials } from "../../../protocols/redis/transfer/stores/credential_sources.ts";
import { FolderStore } from "../../../protocols/redis/transfer/stores/folder_store.ts";
import { S3File } from "../../../protocols/redis/transfer/stores/s3_file.ts";
import { locateS3 } from "../../../protocols/redis/transfer/stores/s3_location.ts";
import { S3Store } from "../../../protocols/redis/transfer/stores/s3_store.ts";
import type { Store } from "../../../protocols/redis/transfer/stores/store.ts";
import { oneOf } from "../../options/value_types.ts";
import { FlagError, type FlagRow, refuseFlags, textArgument } from "../shared/getopt.ts";
import { notice } from "../shared/progress.ts";
import { DEFAULT_RETRY_SECONDS, readFlagFile, type SessionFlags } from "./session.ts";

export interface LocationFlags extends SessionFlags {
  readonly endpoint: string;
  readonly instanceRole: true;
  readonly sse: string;
  readonly sseKmsKeyId: string;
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
export const sourceFlags: readonly FlagRow[] = bucketFlags;
export const targetFlags: readonly FlagRow[] = [...bucketFlags, ...sseFlags];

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
  { creates = false, onRetry = notice } = {},
): Promise<{ store: Store; identity: string }> {
  const bucket = await findBucket(given, onRetry);
  if (bucket !== undefined) return { store: new S3Store(...bucket), identity: `${bucket[0].url}/${bucket[0].key}` };
  const path = given.operands![0]!;
  if (path === "-" || (await Deno.stat(path).catch(() => undefined))?.isDirectory === false) {
    throw new TransferError(`${path}: expected the folder or s3:// prefix of a continuous backup, got a file`);
  }
  if (creates) await Deno.mkdir(path, { recursive: true, mode: 0o700 });
  const identity = await Deno.realPath(path).catch((error) => {
    throw new TransferError(`can't read ${path}: ${describeReadError(error)}`);
  });
  return { store: new FolderStore(path), identity };
}
