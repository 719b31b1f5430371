/**
 * `florida_provider`: seeds from an HTTP service. Florida was Netflix's; any service works whose response body is a seed list.
 *
 * C Dynomite sends the bytes of DYNOMITE_FLORIDA_REQUEST as they are. Here the request is parsed and sent with `fetch`,
 * which supports chunked and compressed responses, redirects and proxies.
 */
import type { NodeDescription } from "../../core/ring/topology.ts";
import { addressOf, type Transport } from "../../core/system/transport.ts";
import { invalidVariable, parsePort, type ReadVariable } from "./environment.ts";
import type { SeedsProvider } from "./provider.ts";
import { type ParseRecord, readSeedList } from "./seed_list.ts";

const DEFAULT_HOST = "127.0.0.1";
const DEFAULT_PORT = "8080";
/** C Dynomite's default request, without `Host: 127.0.0.1`: `fetch` sets that header to the actual host. */
export const defaultRequest = "GET /REST/v1/admin/get_seeds HTTP/1.0\r\nUser-Agent: HTMLGET 1.0\r\n\r\n";

export class FloridaProvider implements SeedsProvider {
  readonly name: string;
  readonly #url: string;
  readonly #request: HttpRequest;
  readonly #parse: ParseRecord;
  readonly #lookUp: () => Promise<unknown> | undefined;

  /** Throws if an environment variable is invalid. */
  constructor(read: ReadVariable, parse: ParseRecord, names: Pick<Transport, "lookUp"> = {}) {
    const host = read("DYNOMITE_FLORIDA_IP") ?? DEFAULT_HOST;
    const port = parsePort("DYNOMITE_FLORIDA_PORT", read("DYNOMITE_FLORIDA_PORT") ?? DEFAULT_PORT);
    this.#request = parseHttpRequest(read("DYNOMITE_FLORIDA_REQUEST") ?? defaultRequest);
    this.#url = `http://${addressOf({ host, port })}${this.#request.target}`;
    if (!URL.canParse(this.#url)) throw invalidVariable("DYNOMITE_FLORIDA_IP", "an IP address or a host name", host);
    this.name = `florida_provider ${this.#url}`;
    this.#parse = parse;
    this.#lookUp = () => names.lookUp?.(host);
  }

  async getSeeds(signal: AbortSignal): Promise<readonly NodeDescription[]> {
    // `fetch` needs the name, for proxies, and an aborted call leaves its lookup behind on a thread. So it is only
    // called after a lookup has ended in time.
    await this.#lookUp();
    signal.throwIfAborted();
    // A client per call leaves no idle connection open. `allowHost` lets the request set its own Host header.
    using client = Deno.createHttpClient({ allowHost: true, poolMaxIdlePerHost: 0 });
    const { method, headers, body } = this.#request;
    const response = await fetch(this.#url, { client, signal, method, headers, body }).catch((error) => {
      throw signal.aborted ? signal.reason : new Error(rootCause(error), { cause: error });
    });
    if (response.status !== 200 || response.body === null) {
      await response.body?.cancel();
      throw new Error(`expected HTTP status 200, got ${response.status}`);
    }
    return readSeedList(response.body, this.#parse);
  }
}

/** The innermost cause of an error of `fetch`, such as `connection refused`. */
function rootCause(error: unknown): string {
  let cause = error;
  while (cause instanceof Error && cause.cause !== undefined) cause = cause.cause;
  const text = cause instanceof Error ? cause.message : String(cause);
  return text.replace(/ \(os error \d+\)$/, "").split(": ").at(-1)!.toLowerCase();
}

export interface HttpRequest {
  readonly method: "GET" | "POST";
  /** Path and query. */
  readonly target: string;
  readonly headers: [name: string, value: string][];
  readonly body: string | undefined;
}

/** Headers that belong to the connection or the encoding of the body: `fetch` sets its own. */
const connectionHeaders = new Set([
  "accept-encoding",
  "connection",
  "content-length",
  "expect",
  "keep-alive",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/**
 * Parses DYNOMITE_FLORIDA_REQUEST. Environment files can't contain line breaks, so `\n` and `\r\n` may be written as
 * these characters. Throws if the request is invalid.
 */
export function parseHttpRequest(value: string): HttpRequest {
  const invalid = (expected: string, got: string) => invalidVariable("DYNOMITE_FLORIDA_REQUEST", expected, got);
  const text = value.includes("\n") ? value : value.replaceAll("\\r", "\r").replaceAll("\\n", "\n");
  const [head, ...rest] = text.split(/\r?\n\r?\n/);
  const [requestLine, ...headerLines] = head!.trimEnd().split(/\r?\n/);
  const match = /^(GET|POST) (\/\S*)(?: HTTP\/1\.[01])?$/.exec(requestLine!.trim());
  if (match === null) throw invalid("a request line such as GET /seeds HTTP/1.1", requestLine!);
  const method = match[1] as HttpRequest["method"];
  const headers = headerLines.map((line): [string, string] => {
    const header = /^([\w!#$%&'*+.^`|~-]+):[ \t]*(.*?)[ \t]*$/.exec(line);
    if (header === null) throw invalid("a header such as Host: seeds.example", line);
    return [header[1]!, header[2]!];
  });
  return {
    method,
    target: match[2]!,
    headers: headers.filter(([name]) => !connectionHeaders.has(name.toLowerCase())),
    body: method === "POST" ? rest.join("\r\n\r\n") : undefined,
  };
}
