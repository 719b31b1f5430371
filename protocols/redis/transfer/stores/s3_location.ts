/** Turns `s3://bucket/key` and the variables of the AWS tools into an address and credentials. */
import { UrlError } from "../../client/endpoint.ts";
import { TransferError } from "../../client/errors.ts";

export interface S3Location {
  /** `s3://bucket/key`, for messages. */
  readonly name: string;
  /** The bucket's URL, without a last slash. */
  readonly url: string;
  /** An object's key, or a prefix without its last slash. It can be empty. */
  readonly key: string;
  readonly region: string;
  readonly credentials: { accessKeyId: string; secretAccessKey: string; sessionToken: string | undefined };
}

export function locateS3(
  text: string,
  givenEndpoint: string | undefined,
  variable: (name: string) => string | undefined,
): S3Location {
  const [, bucket, key = ""] = /^s3:\/\/(\w[\w.-]*)(?:\/(.*?))?\/?$/.exec(text) ?? [];
  if (bucket === undefined) throw new UrlError("invalid URL; expected s3://bucket/path, or a local path");
  // URLs can't express such keys.
  if (key !== "" && key.split("/").some((part) => /^\.{0,2}$/.test(part))) {
    throw new UrlError(`${text}: expected a path without empty parts, "." and ".."`);
  }
  const [accessKeyId, secretAccessKey] = [variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")];
  if (!accessKeyId || !secretAccessKey) {
    throw new TransferError(`${text}: expected the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`);
  }
  const region = variable("AWS_REGION") || variable("AWS_DEFAULT_REGION") || "us-east-1";
  if (!/^[\w-]+$/.test(region)) throw new TransferError(`AWS_REGION: expected a region's name, got "${region}"`);
  const endpoint = givenEndpoint || variable("AWS_ENDPOINT_URL_S3") || variable("AWS_ENDPOINT_URL");
  return {
    name: text.replace(/\/$/, ""),
    url: endpoint ? `${checked(endpoint)}/${bucket}` : urlAtAws(bucket, region),
    key,
    region,
    credentials: { accessKeyId, secretAccessKey, sessionToken: variable("AWS_SESSION_TOKEN") || undefined },
  };
}

function checked(endpoint: string): string {
  if (/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint)) return endpoint.replace(/\/+$/, "");
  throw new UrlError("invalid endpoint; expected https://host[:port] or http://host[:port]");
}

function urlAtAws(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // The wildcard certificate doesn't cover a bucket with a dot.
  return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
}
