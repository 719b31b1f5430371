/** The places that backup and restore accept besides local files: folders and buckets. */
import { isUrl } from "../../../protocols/redis/client/endpoint.ts";
import { TransferError } from "../../../protocols/redis/client/errors.ts";
import { describeReadError } from "../../../core/system/read_error.ts";
import { FolderStore } from "../../../protocols/redis/transfer/stores/folder_store.ts";
import { S3File } from "../../../protocols/redis/transfer/stores/s3_file.ts";
import { locateS3 } from "../../../protocols/redis/transfer/stores/s3_location.ts";
import { S3Store } from "../../../protocols/redis/transfer/stores/s3_store.ts";
import type { Store } from "../../../protocols/redis/transfer/stores/store.ts";
import { FlagError, type FlagRow, textArgument } from "../shared/getopt.ts";
import { notice } from "../shared/progress.ts";
import { DEFAULT_RETRY_SECONDS, readFlagFile, type SessionFlags } from "./session.ts";

export interface LocationFlags extends SessionFlags {
  readonly endpoint: string;
  readonly stateDir: string;
}

export const endpointFlag: FlagRow = {
  long: "endpoint",
  argument: { ...textArgument("a URL"), shown: "URL" },
  doc: "the server for s3:// (default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3)",
  wholeName: true,
};

/** Returns undefined for a local path. */
async function findBucket(given: Partial<LocationFlags>, onRetry = notice) {
  const { operands, endpoint, retrySeconds = DEFAULT_RETRY_SECONDS } = given;
  if (!isUrl(operands![0]!)) {
    if (endpoint !== undefined) throw new FlagError("--endpoint is for s3://, not for a local path");
    return undefined;
  }
  const location = locateS3(operands![0]!, endpoint, (name) => Deno.env.get(name));
  const ca = await readFlagFile(Deno.env.get("AWS_CA_BUNDLE") || undefined);
  return [location, { retryMs: 1000 * retrySeconds, notice: onRetry, ca }] as const;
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
