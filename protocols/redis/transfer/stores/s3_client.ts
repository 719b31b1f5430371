/** Sends signed requests to a bucket, and retries temporary failures with exponential backoff and jitter. */
import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { decode } from "../../../../core/lib/bytes.ts";
import { sleep } from "../../../../core/system/clock.ts";
import { messageOf } from "../../../../core/system/logger.ts";
import { TransferError, Unavailable } from "../../client/errors.ts";
import type { S3Location } from "./s3_location.ts";

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 20_000;
/** The time for one request, which carries at most one part of an object. */
const REQUEST_MS = 120_000;
/** Completing a multipart upload can take several minutes. */
const POST_MS = 900_000;
/** Errors that are temporary whatever their status. */
const TEMPORARY = /^(InternalError|ServiceUnavailable|SlowDown|RequestTimeout|OperationAborted|BadDigest)$/;

export interface S3Options {
  /** How long a request is retried. */
  readonly retryMs: number;
  readonly notice: (text: string) => void;
  /** Additional CA certificates to trust, in PEM format. */
  readonly ca?: string | undefined;
}
interface S3Request {
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}
export interface S3Response {
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** An error response that a retry wouldn't change. `code` is S3's name of the error, or else the status. */
export class S3Error extends TransferError {
  constructor(message: string, readonly code: string) {
    super(message);
  }
}

const entities: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The text of each element with this name. S3's elements with text have neither attributes nor children. */
export function textsOf(xml: Uint8Array, name: string): string[] {
  return [...decode(xml).matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"))].map(([, text]) =>
    text!.replaceAll(
      /&(?:#(x[\da-fA-F]+|\d+)|(amp|lt|gt|quot|apos));/g,
      (_, number, entity) => entities[entity] ?? String.fromCodePoint(Number(`0${number}`)),
    )
  );
}

export class S3Client {
  readonly #location: S3Location;
  readonly #options: S3Options;
  readonly #http: Deno.HttpClient | undefined;

  constructor(location: S3Location, options: S3Options) {
    this.#location = location;
    this.#options = options;
    this.#http = options.ca === undefined ? undefined : Deno.createHttpClient({ caCerts: [options.ca] });
  }

  /** Throws `S3Error`, or `Unavailable` after the last retry. */
  async send(method: string, key: string, request: S3Request = {}): Promise<S3Response> {
    const { retryMs, notice } = this.#options;
    for (let attempt = 0, since: number | undefined;; attempt++) {
      try {
        return await this.sendOnce(method, key, request);
      } catch (error) {
        since ??= performance.now();
        if (!(error instanceof Unavailable) || performance.now() - since >= retryMs) throw error;
        if (attempt === 0) notice(`${error.message}; retrying`);
        await sleep(Math.random() * Math.min(PAUSE_MS_MAX, retryMs, FIRST_PAUSE_MS * 2 ** attempt));
      }
    }
  }

  async sendOnce(method: string, key: string, request: S3Request): Promise<S3Response> {
    const { name, url, region } = this.#location;
    const { status, headers, body } = await this.#fetch(method, key, request).catch((error) => {
      throw new Unavailable(`${name}: can't reach ${new URL(url).host}: ${messageOf(error.cause ?? error)}`);
    });
    // CompleteMultipartUpload can fail after it has sent the status 200.
    if (status < 300 && !(method === "POST" && /<Error[\s>]/.test(decode(body)))) return { headers, body };
    const [[code = String(status)], [reason]] = [textsOf(body, "Code"), textsOf(body, "Message")];
    const actual = headers.get("x-amz-bucket-region") ?? region;
    const message = `${name}: ${method} failed with ${code}${reason ? `: ${reason}` : ""}` +
      (actual === region ? "" : `; set AWS_REGION to ${actual}`);
    const isTemporary = [408, 429, 500, 502, 503, 504].includes(status) || TEMPORARY.test(code);
    throw isTemporary ? new Unavailable(message) : new S3Error(message, code);
  }

  async #fetch(method: string, key: string, { query = {}, headers, body }: S3Request) {
    const { url, region, credentials } = this.#location;
    const search = Object.entries(query).map((pair) => pair.map(encodeURIComponent).join("=")).join("&");
    const signed = await new AwsV4Signer({
      ...credentials,
      service: "s3",
      region,
      method,
      url: `${url}/${key.split("/").map(encodeURIComponent).join("/")}${search && "?"}${search}`,
      headers: {
        ...headers,
        "x-amz-content-sha256": createHash("sha256").update(body ?? "").digest("hex"),
        // A bucket with Object Lock requires this header.
        ...body && { "content-md5": createHash("md5").update(body).digest("base64") },
      },
    }).sign();
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(new Error("timed out")), method === "POST" ? POST_MS : REQUEST_MS);
    try {
      const response = await fetch(signed.url, {
        method,
        headers: signed.headers,
        body: body as Uint8Array<ArrayBuffer> | undefined,
        redirect: "manual",
        signal: timeout.signal,
        client: this.#http,
      });
      return { status: response.status, headers: response.headers, body: await response.bytes() };
    } finally {
      clearTimeout(timer);
    }
  }
}
