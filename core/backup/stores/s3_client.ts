/** Sends signed requests to a bucket, and retries temporary failures with exponential backoff and jitter. */
import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { decode } from "../../lib/bytes.ts";
import { sleep } from "../../system/clock.ts";
import { TransferError, Unavailable } from "../errors.ts";
import { CredentialCache, type Credentials, type CredentialSource } from "./credentials.ts";
import { exchange, isTemporaryStatus } from "./http.ts";
import type { S3Location } from "./s3_location.ts";
import { textsOf } from "./xml.ts";

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 20_000;
/** Errors that are temporary whatever their status. */
const TEMPORARY = /^(InternalError|ServiceUnavailable|SlowDown|RequestTimeout|OperationAborted|BadDigest)$/;

export interface S3Options {
  /** How long a request is retried. */
  readonly retryMs: number;
  readonly notice: (text: string) => void;
  readonly credentials: CredentialSource;
  /** The client for HTTPS, if it has to trust more certificates. */
  readonly client?: Deno.HttpClient | undefined;
  /** The headers of each new object, which request server-side encryption. */
  readonly objectHeaders?: Readonly<Record<string, string>>;
  /** How long a request may make no progress. */
  readonly silenceMs?: number | undefined;
}
interface S3Request {
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly silenceMs?: number;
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

export class S3Client {
  readonly #location: S3Location;
  readonly #options: S3Options;
  readonly #credentials: CredentialCache;

  constructor(location: S3Location, options: S3Options) {
    this.#location = location;
    this.#options = options;
    this.#credentials = new CredentialCache(options.credentials, options.notice);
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
    const { name, region } = this.#location;
    const credentials = await this.#credentials.get();
    let response = await this.#exchange(method, key, request, credentials);
    // Credentials can be revoked, or expire by another clock. The response to HEAD doesn't say so.
    if ([400, 401, 403].includes(response.status) && await this.#credentials.replace(credentials)) {
      response = await this.#exchange(method, key, request, await this.#credentials.get());
    }
    const { status, headers, body } = response;
    // CompleteMultipartUpload can fail after it has sent the status 200.
    if (status < 300 && !(method === "POST" && /<Error[\s>]/.test(decode(body)))) return { headers, body };
    const { Code: [code = String(status)] = [], Message: [reason] = [] } = textsOf(body);
    const actual = headers.get("x-amz-bucket-region") ?? region;
    const message = `${name}: ${method} failed with ${code}${reason ? `: ${reason}` : ""}` +
      (actual === region ? "" : `; set AWS_REGION to ${actual}`);
    const isTemporary = isTemporaryStatus(status) || TEMPORARY.test(code);
    throw isTemporary ? new Unavailable(message) : new S3Error(message, code);
  }

  async #exchange(method: string, key: string, request: S3Request, credentials: Credentials) {
    const { name, url, region } = this.#location;
    const { query = {}, headers, body, silenceMs = this.#options.silenceMs } = request;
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
    // Compression would hide an object's size. Front ends rewrite this header, so it isn't signed.
    signed.headers.set("accept-encoding", "identity");
    const { client } = this.#options;
    return await exchange(name, signed.url, { method, headers: signed.headers, body, client, silenceMs });
  }
}
