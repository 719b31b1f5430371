/** HTTP requests that may take any time, but fail once no byte has moved for a while. */
import { request as sendRequest } from "node:http";
import { duration } from "../../lib/amounts.ts";
import { messageOf } from "../../system/logger.ts";
import { TransferError, Unavailable } from "../errors.ts";

export const SILENCE_MS = 30_000;
const CHUNK_BYTES = 256 * 1024;

export interface HttpRequest {
  readonly method?: string;
  readonly headers?: HeadersInit;
  readonly body?: Uint8Array | undefined;
  readonly client?: Deno.HttpClient | undefined;
  readonly silenceMs?: number | undefined;
}
export interface HttpResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** `fetch` sends a stream without Content-Length, which S3 needs. A blob has a length, and is also read as a stream. */
class WatchedBody extends Blob {
  readonly #bytes: Uint8Array<ArrayBuffer>;
  readonly #onProgress: () => void;

  constructor(bytes: Uint8Array, onProgress: () => void) {
    super();
    this.#bytes = bytes as Uint8Array<ArrayBuffer>;
    this.#onProgress = onProgress;
  }
  override get size(): number {
    return this.#bytes.length;
  }
  override stream(): ReadableStream<Uint8Array<ArrayBuffer>> {
    return ReadableStream.from(this.#chunks());
  }
  *#chunks(): Generator<Uint8Array<ArrayBuffer>> {
    for (let start = 0; start < this.size; start += CHUNK_BYTES) {
      this.#onProgress();
      yield this.#bytes.subarray(start, start + CHUNK_BYTES);
    }
  }
}

/** Throws `Unavailable` without a whole response, or `TransferError` for a refused certificate. `name` begins errors. */
export async function exchange(name: string, url: URL, request: HttpRequest): Promise<HttpResponse> {
  const { method, headers, body, client, silenceMs = SILENCE_MS } = request;
  const silence = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let hasEnded = false;
  const onProgress = () => {
    clearTimeout(timer);
    // A server can respond before it has read the body.
    if (!hasEnded) timer = setTimeout(() => silence.abort(new Error(`silent for ${duration(silenceMs)}`)), silenceMs);
  };
  try {
    onProgress();
    const response = await fetch(url, {
      ...{ method, headers, client },
      body: body?.length ? new WatchedBody(body, onProgress) : body as Uint8Array<ArrayBuffer> | undefined,
      redirect: "manual",
      signal: silence.signal,
    });
    const parts: Uint8Array[] = [];
    onProgress();
    for await (const part of response.body ?? []) {
      parts.push(part);
      onProgress();
    }
    return { status: response.status, headers: response.headers, body: joined(parts) };
  } catch (error) {
    const reason = messageOf((error as Error).cause ?? error);
    const refusal = explainCertificate(reason, url.hostname);
    if (refusal === undefined) throw new Unavailable(`${name}: can't reach ${url.host}: ${reason}`);
    throw new TransferError(`${name}: the certificate of ${url.host} is refused: ${refusal}`);
  } finally {
    hasEnded = true;
    clearTimeout(timer);
  }
}

/** Like `exchange` for `http:`, but without the proxy that `fetch` takes from the environment. */
export async function exchangeDirectly(name: string, url: URL, request: HttpRequest): Promise<HttpResponse> {
  const { method, body, silenceMs = SILENCE_MS } = request;
  const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
  const options = {
    method,
    headers: Object.fromEntries(new Headers(request.headers)),
    timeout: silenceMs,
    agent: false,
  };
  const sent = sendRequest(url, options, (response) => {
    const head = { status: response.statusCode!, headers: new Headers(response.headers as Record<string, string>) };
    Array.fromAsync<Uint8Array>(response).then((parts) => resolve({ ...head, body: joined(parts) }), reject);
  });
  sent.on("timeout", () => sent.destroy(new Error(`silent for ${duration(silenceMs)}`))).on("error", reject).end(body);
  return await promise.catch((error) => {
    throw new Unavailable(`${name}: can't reach ${url.host}: ${messageOf(error)}`);
  });
}

/** A slow response can have more parts than a call can have arguments. */
function joined(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((total, { length }) => total + length, 0));
  parts.reduce((offset, part) => (bytes.set(part, offset), offset + part.length), 0);
  return bytes;
}

/** The runtime reports the errors of its TLS library only as text. */
function explainCertificate(error: string, host: string): string | undefined {
  const reason = /invalid peer certificate: (.*)/.exec(error)?.[1];
  if (reason === undefined) return undefined;
  if (reason.includes("CaUsedAsEndEntity")) {
    return "it is a CA certificate, as `openssl req -x509` makes by default. Make it again with " +
      "`-addext basicConstraints=critical,CA:FALSE`, and name it in AWS_CA_BUNDLE";
  }
  if (/UnknownIssuer|BadSignature/.test(reason)) {
    return "its issuer is unknown; name its CA certificate in AWS_CA_BUNDLE";
  }
  if (/NotValidForName|not valid for name/.test(reason)) return `its subjectAltName lacks ${host}`;
  if (/expired|not ?valid ?yet/i.test(reason)) return `${reason}; renew it, or correct this machine's clock`;
  return reason;
}

/** True for a status that a server, or a gateway in front of it, sends during a passing fault. */
export function isTemporaryStatus(status: number): boolean {
  // S3 redirects with 307 while a new bucket's DNS name spreads. 499 is a gateway's cancelled request.
  return [307, 408, 425, 429, 499].includes(status) || (status >= 500 && ![501, 505].includes(status));
}
