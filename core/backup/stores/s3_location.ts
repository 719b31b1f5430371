/** Turns `s3://bucket/key` and the variables of the AWS tools into an address. */
import { TransferError, UrlError } from "../errors.ts";

export interface S3Location {
  /** `s3://bucket/key`, for messages. */
  readonly name: string;
  /** The bucket's URL, without a last slash. */
  readonly url: string;
  /** An object's key, or a prefix without its last slash. It can be empty. */
  readonly key: string;
  readonly region: string;
}
/** Returns an environment variable; undefined if it is unset or empty. */
export type Variable = (name: string) => string | undefined;

export function locateS3(
  text: string,
  givenEndpoint: string | undefined,
  variable: Variable,
): S3Location {
  const [, bucket, key = ""] = /^s3:\/\/(\w[\w.-]*)(?:\/(.*?))?\/?$/.exec(text) ?? [];
  if (bucket === undefined) throw new UrlError("invalid URL; expected s3://bucket/path, or a local path");
  // URLs can't express such keys.
  if (key !== "" && key.split("/").some((part) => /^\.{0,2}$/.test(part))) {
    throw new UrlError(`${text}: expected a path without empty parts, "." and ".."`);
  }
  const region = variable("AWS_REGION") || variable("AWS_DEFAULT_REGION") || "us-east-1";
  if (!/^[\w-]+$/.test(region)) throw new TransferError(`AWS_REGION: expected a region's name, got "${region}"`);
  const endpoint = givenEndpoint || variable("AWS_ENDPOINT_URL_S3") || variable("AWS_ENDPOINT_URL");
  return {
    name: text.replace(/\/$/, ""),
    url: endpoint ? urlAt(endpoint, bucket) : urlAtAws(bucket, region),
    key,
    region,
  };
}

/** The bucket goes into the path, unless the endpoint has a place for it. */
function urlAt(endpoint: string, bucket: string): string {
  const base = endpoint.replace(/\/+$/, "");
  const url = base.includes("{bucket}") ? base.replace("{bucket}", bucket) : `${base}/${bucket}`;
  if (/^https?:\/\/[^@?#]+$/.test(base) && URL.canParse(url)) return url;
  throw new UrlError("invalid endpoint; expected https://host[:port] or http://host[:port]");
}

export function domainAtAws(region: string): string {
  return `${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
}

function urlAtAws(bucket: string, region: string): string {
  const host = `s3.${domainAtAws(region)}`;
  // The wildcard certificate doesn't cover a bucket with a dot.
  return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
}
