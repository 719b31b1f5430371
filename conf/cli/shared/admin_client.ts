/**
 * An HTTP client for the stats port of a node. Uses node:http because `fetch` sends requests to the proxy in
 * HTTP_PROXY, even those to loopback addresses.
 *
 * A name can stand for several nodes, of which some hang or are starting. The client probes all its addresses at once,
 * and stays with one node until a request gets no response. It never repeats a request, which may be a change.
 */
import { type IncomingMessage, request } from "node:http";
import { request as secureRequest } from "node:https";
import { isIP } from "node:net";
import { type GenericSchema, type InferOutput, safeParse } from "valibot";
import { basicLogin, proofOf } from "../../../core/admin/access.ts";
import { ByteWriter, decode } from "../../../core/lib/bytes.ts";
import { DenoTransport } from "../../../core/net/deno_transport.ts";
import { STARTING_HEADER } from "../../../core/reports/status.ts";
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

/** The node doesn't run yet. Its `/status` says why. */
export class StartingError extends AdminError {}

export interface AdminResponse {
  readonly status: number;
  readonly body: string;
  /** The node doesn't run yet, and answers only `/status` and the health checks. */
  readonly isStarting?: boolean;
}

/** Enough for a cluster of thousands of nodes with many tokens. */
const MAX_BODY_BYTES = 64 * 1024 * 1024;

/** How long the addresses of a name have to answer a probe, unless the timeout is shorter. */
const PROBE_MS = 2_000;

/** How to check the certificate of a node whose stats port uses HTTPS (`stats_tls`). */
export interface HttpsOptions {
  /** The CA certificates to trust, in PEM format. */
  readonly ca: string;
  /** The certificate may be for another host: the node is reached over a loopback address. */
  readonly anyHost: boolean;
}

export interface AdminClientOptions {
  readonly token?: string | undefined;
  /** The nodes' secret, for a node without a token. Only a proof of it is sent. */
  readonly secret?: string | undefined;
  /** A user of the client port, for a node without a token. An empty name is the default user. */
  readonly login?: { readonly user: string; readonly password: string } | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** Undefined for plain HTTP. */
  readonly https?: HttpsOptions | undefined;
  /** Returns the IP addresses of a name. By default it asks the system. */
  readonly lookUp?: (host: string) => Promise<readonly string[]>;
}

export class AdminClient {
  readonly address: TcpAddress;
  /** The address as `host:port`. */
  readonly name: string;
  /** The clock by which commands poll the node. */
  readonly clock: Pick<Clock, "now" | "after"> = new SystemClock();
  readonly #options: AdminClientOptions;
  /** The address of the name that requests go to. Clients for the same node share it. */
  #chosen: { host?: Promise<string> | undefined } = {};

  constructor(address: TcpAddress, options: AdminClientOptions) {
    this.address = address;
    this.name = formatAddress(address);
    this.#options = options;
  }

  get password(): string | undefined {
    return this.#options.login?.password;
  }

  /** A client for another node. No credential is sent to that node. */
  forNode(address: TcpAddress, maxTimeoutMs: number): AdminClient {
    const https = this.#options.https && { ...this.#options.https, anyHost: false };
    return new AdminClient(address, { timeoutMs: Math.min(maxTimeoutMs, this.#options.timeoutMs), https });
  }

  /** A client for the same node that also sends these headers. `secret` replaces one that is changing. */
  withHeaders(headers: Readonly<Record<string, string>>, secret = this.#options.secret): AdminClient {
    const client = new AdminClient(this.address, { ...this.#options, headers, secret });
    client.#chosen = this.#chosen;
    return client;
  }

  /** Returns a response with any status. Throws an AdminError if there is none. */
  async get(path: string): Promise<AdminResponse> {
    const { timeoutMs, secret, token = secret && proofOf(secret), login, headers } = this.#options;
    try {
      const host = await (this.#chosen.host ??= this.#choose());
      const authorization = token === undefined ? login && basicLogin(login.user, login.password) : `Bearer ${token}`;
      const response = await this.#request(
        host,
        path,
        { ...headers, ...authorization && { authorization } },
        timeoutMs,
      );
      if (response.isStarting) this.#chosen.host = undefined;
      return response;
    } catch (error) {
      this.#chosen.host = undefined;
      throw new AdminError(`can't reach ${this.name}: ${messageOf(error)}`);
    }
  }

  /** The host that has answered the last request: the name, or one of its addresses if it has several. */
  async answeringHost(): Promise<string> {
    return await this.#chosen.host ?? this.address.host;
  }

  /** The address of the first node that is ready, or else of one that runs, or else of one that is starting. */
  async #choose(): Promise<string> {
    const { timeoutMs, lookUp = (name: string) => new DenoTransport().lookUp(name) } = this.#options;
    const name = this.address.host;
    if (isIP(name)) return name;
    const late = Promise.withResolvers<never>();
    const cancel = this.clock.after(timeoutMs, () => late.reject(new Error(`no address within ${timeoutMs} ms`)));
    const hosts = [...new Set(await Promise.race([lookUp(name), late.promise]).finally(cancel))];
    if (hosts.length < 2) return name;
    const done = new AbortController();
    const probes = hosts.map((host) => this.#request(host, "/readyz", {}, Math.min(timeoutMs, PROBE_MS), done.signal));
    const first = (isGood: (response: AdminResponse) => boolean) =>
      Promise.any(probes.map(async (probe, i) => isGood(await probe) ? hosts[i]! : Promise.reject()));
    try {
      return await first(({ status }) => status === 200).catch(() => first(({ isStarting }) => !isStarting))
        .catch(() => first(() => true));
    } catch (error) {
      const reasons = (error as AggregateError).errors.map(messageOf);
      throw new Error(
        new Set(reasons).size === 1 ? reasons[0] : hosts.map((host, i) => `${host}: ${reasons[i]}`).join("; "),
      );
    } finally {
      done.abort();
    }
  }

  /** The body of a response with status 200. Throws an AdminError for any other. */
  async getText(path: string): Promise<string> {
    const { status, body, isStarting } = await this.get(path);
    if (status === 200) return body;
    if (isStarting) throw new StartingError(`${this.name}: ${body.trim()}`);
    const what = `${this.name}${withoutQuery(path)}`;
    if (status === 401) {
      const remedy = body.includes("needs the admin_token")
        ? "the admin_token of the node: set DYNOMITE_ADMIN_TOKEN, or use -c or --token"
        : "the password of an administrator: use --password-file, or the node's --data or -c. If no user has one, " +
          "set admin_token";
      throw new StatusError(status, `${what} requires ${remedy}`);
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

  /** `host` is the name of this client, or one of its addresses. The error says why there is no response. */
  #request(
    host: string,
    path: string,
    headers: Readonly<Record<string, string>>,
    timeoutMs: number,
    cancelled?: AbortSignal,
  ): Promise<AdminResponse> {
    const [{ host: name, port }, { https }] = [this.address, this.#options];
    const late = AbortSignal.timeout(timeoutMs);
    const signal = cancelled === undefined ? late : AbortSignal.any([late, cancelled]);
    return new Promise<AdminResponse>((resolve, reject) => {
      // The node checks the name in Host, and its certificate is for that name.
      const named = host === name ? { headers } : { headers: { ...headers, host: this.name }, servername: name };
      const options = { host, port, path, agent: false, signal, ...named } as const;
      const onResponse = (response: IncomingMessage) => {
        const [status, isStarting] = [response.statusCode ?? 0, STARTING_HEADER in response.headers];
        readBody(response).then((body) => resolve({ status, body, ...isStarting && { isStarting } }), reject);
      };
      const { ca, anyHost } = https ?? {};
      const sent = https === undefined
        ? request(options, onResponse)
        : secureRequest({ ...options, ca, ...(anyHost ? { checkServerIdentity: () => undefined } : {}) }, onResponse);
      sent.on("error", reject);
      sent.end();
    }).catch((error) => {
      if (late.aborted) throw new Error(`no response within ${timeoutMs} ms`);
      throw isRefusal(error) ? new Error("connection refused") : error;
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
