/**
 * An HTTP client for the stats port of a node. Uses node:http because `fetch` sends requests to the proxy in
 * HTTP_PROXY, even those to loopback addresses.
 */
import { type IncomingMessage, request } from "node:http";
import { request as secureRequest } from "node:https";
import { type GenericSchema, type InferOutput, safeParse } from "valibot";
import { ByteWriter, decode } from "../../../core/lib/bytes.ts";
import { type Clock, SystemClock } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { type Address, formatAddress, isRefusal } from "../../../core/system/transport.ts";

export type TcpAddress = Extract<Address, { kind: "tcp" }>;

/** A request that got no response, or an unexpected one. The message names the node. */
export class AdminError extends Error {
  override name = "AdminError";
}

/** A response with another status than 200. */
export class StatusError extends AdminError {
  /** `reason` is the first line of the body. */
  constructor(readonly status: number, message: string, readonly reason = message) {
    super(message);
  }
}

export interface AdminResponse {
  readonly status: number;
  readonly body: string;
}

/** Enough for a cluster of thousands of nodes with many tokens. */
const MAX_BODY_BYTES = 64 * 1024 * 1024;

/** How to check the certificate of a node whose stats port uses HTTPS (`stats_tls`). */
export interface HttpsOptions {
  /** The CA certificates to trust, in PEM format. */
  readonly ca: string;
  /** The certificate may be for another host: the node is reached over a loopback address. */
  readonly anyHost: boolean;
}

export interface AdminClientOptions {
  readonly token?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** Undefined for plain HTTP. */
  readonly https?: HttpsOptions | undefined;
}

export class AdminClient {
  readonly address: TcpAddress;
  /** The address as `host:port`. */
  readonly name: string;
  /** The clock by which commands poll the node. */
  readonly clock: Pick<Clock, "now" | "after"> = new SystemClock();
  readonly #options: AdminClientOptions;

  constructor(address: TcpAddress, options: AdminClientOptions) {
    this.address = address;
    this.name = formatAddress(address);
    this.#options = options;
  }

  /** A client for another node. The admin token isn't sent to that node. */
  forNode(address: TcpAddress, maxTimeoutMs: number): AdminClient {
    const https = this.#options.https && { ...this.#options.https, anyHost: false };
    return new AdminClient(address, { timeoutMs: Math.min(maxTimeoutMs, this.#options.timeoutMs), https });
  }

  /** A client for the same node that also sends these headers. */
  withHeaders(headers: Readonly<Record<string, string>>): AdminClient {
    return new AdminClient(this.address, { ...this.#options, headers });
  }

  /** Returns a response with any status. Throws an AdminError if there is none. */
  async get(path: string): Promise<AdminResponse> {
    const { timeoutMs } = this.#options;
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      return await this.#request(path, signal);
    } catch (error) {
      if (signal.aborted) throw new AdminError(`can't reach ${this.name}: no response within ${timeoutMs} ms`);
      throw new AdminError(`can't reach ${this.name}: ${isRefusal(error) ? "connection refused" : messageOf(error)}`);
    }
  }

  /** The body of a response with status 200. Throws an AdminError for any other. */
  async getText(path: string): Promise<string> {
    const { status, body } = await this.get(path);
    if (status === 200) return body;
    const what = `${this.name}${withoutQuery(path)}`;
    if (status === 401) {
      throw new StatusError(
        status,
        `${what} requires the admin_token of the node: set DYNOMITE_ADMIN_TOKEN, or use -c or --token`,
      );
    }
    const reason = body.trim().split("\n")[0] ?? "";
    throw new StatusError(status, `${what} failed with status ${status}: ${reason}`, reason);
  }

  /** The JSON body of a response with status 200. Throws an AdminError for any other, and if `schema` doesn't match. */
  async getObject<S extends GenericSchema>(path: string, schema: S): Promise<InferOutput<S>> {
    const body = await this.getText(path);
    const what = `${this.name}${withoutQuery(path)}`;
    let parsed: unknown;
    try {
      parsed = JSON.parse(body);
    } catch {
      throw new AdminError(`${what}: expected JSON, got other text; is this the stats port of a node?`);
    }
    const result = safeParse(schema, parsed);
    if (result.success) return result.output;
    throw new AdminError(`${what}: unexpected response: ${result.issues[0].message}`);
  }

  #request(path: string, signal: AbortSignal): Promise<AdminResponse> {
    const { host, port } = this.address;
    const { token, https } = this.#options;
    const headers = { ...this.#options.headers, ...token !== undefined && { authorization: `Bearer ${token}` } };
    return new Promise((resolve, reject) => {
      const options = { host, port, path, headers, agent: false, signal } as const;
      const onResponse = (response: IncomingMessage) => {
        readBody(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
      };
      const { ca, anyHost } = https ?? {};
      const sent = https === undefined
        ? request(options, onResponse)
        : secureRequest({ ...options, ca, ...(anyHost ? { checkServerIdentity: () => undefined } : {}) }, onResponse);
      sent.on("error", reject);
      sent.end();
    });
  }
}

async function readBody(response: IncomingMessage): Promise<string> {
  const body = new ByteWriter();
  for await (const chunk of response as AsyncIterable<Uint8Array>) {
    if (body.length + chunk.length > MAX_BODY_BYTES) throw new Error(`the response exceeds ${MAX_BODY_BYTES} bytes`);
    body.copy(chunk);
  }
  return decode(body.take());
}

function withoutQuery(path: string): string {
  return path.replace(/\?.*$/, "");
}
