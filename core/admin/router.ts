/**
 * From a request on the stats port to its response: route, method, access, handler. The table of routes is routes.ts.
 */
import type { CredentialName } from "../contracts/credential.ts";
import type { Notice } from "../reports/admin_bodies.ts";
import type { LogLevelControl } from "../system/logger.ts";
import { type Access, type AccessRules, refusalOf } from "./access.ts";
import type { AdminNode } from "./admin_node.ts";
import { text } from "./responses.ts";

/** Reads the configuration again. Returns what has changed; throws if it can't be used. */
export type Reload = () => Promise<string>;

/** What the handlers work on. */
export interface AdminTarget {
  readonly node: AdminNode;
  /** Undefined if the log belongs to a program that embeds the node. */
  readonly logLevel: LogLevelControl | undefined;
  /** Undefined if the configuration belongs to a program that embeds the node. */
  readonly reload: Reload | undefined;
  /**
   * Undefined unless the node has the option `host`. `replace` returns why the node at this address can't be replaced.
   */
  readonly joined?: {
    readonly copies: number;
    /** Returns the value that `dynomite rotate` has sent. Throws if the value is refused. */
    readRotation(name: CredentialName, headers: Headers, secrets: readonly string[]): string;
    replace(address: string, losesKeys: boolean): Promise<string | undefined>;
    notices(): readonly Notice[];
  } | undefined;
}

/** A request that a handler gets. */
export interface AdminCall extends AdminTarget {
  /** True if the caller has operator access. */
  readonly isOperator?: boolean;
  /** The caller's address. */
  readonly client?: string | undefined;
  /** The decoded arguments of the path, in order. */
  readonly args: readonly string[];
  readonly query: URLSearchParams;
  readonly headers: Headers;
}

export interface Route {
  /** Each part in <> is an argument: `/set_consistency/<read|write>/<level>`. */
  readonly path: string;
  /** Default: `operator`. */
  readonly access?: Access;
  /** Changes the node. GET is accepted besides POST, because scripts written for C Dynomite use it. */
  readonly changes?: true;
  /** A successful request is recorded as a change of settings in the events. */
  readonly isSetting?: true;
  /** The handler waits for other nodes, and answers within this time. */
  readonly answerMs?: number;
  /** One sentence, for the table in docs/reference/http.md. */
  readonly doc: string;
  readonly handle: (call: AdminCall) => Response | Promise<Response>;
}

export function methodsOf(route: Route): readonly string[] {
  return route.changes ? ["GET", "POST"] : ["GET", "HEAD"];
}

export interface FoundRoute {
  readonly route: Route;
  readonly args: readonly string[];
}

/**
 * The first route of the table that matches the path, or undefined.
 *
 * @throws {URIError} when an argument isn't valid percent-encoding.
 */
export function findRoute(table: readonly Route[], path: string): FoundRoute | undefined {
  const parts = path.split("/");
  for (const route of table) {
    const pattern = route.path.split("/");
    if (pattern.length !== parts.length) continue;
    if (!pattern.every((part, index) => isArgument(part) || part === parts[index])) continue;
    const args = parts.filter((_, index) => isArgument(pattern[index]!)).map(decodeURIComponent);
    return { route, args };
  }
  return undefined;
}

function isArgument(part: string): boolean {
  return part.startsWith("<");
}

export interface AdminRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Headers;
  /** The caller's IP address. */
  readonly callerAddress: string;
  /** The request is repeated for a restarted worker. It was admitted earlier, perhaps with credentials that have changed. */
  readonly wasAdmitted?: true;
}

export interface RouterParts extends AdminTarget {
  readonly table: readonly Route[];
  readonly rules: AccessRules;
}

const commonHeaders = {
  "cache-control": "no-store",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

/** Throws only what a handler throws. */
export async function respond(request: AdminRequest, parts: RouterParts): Promise<Response> {
  const response = await dispatch(request, parts);
  for (const [name, value] of Object.entries(commonHeaders)) {
    if (!response.headers.has(name)) response.headers.set(name, value);
  }
  return response;
}

async function dispatch(request: AdminRequest, { table, rules, ...target }: RouterParts): Promise<Response> {
  const { method, headers, callerAddress } = request;
  if (!URL.canParse(request.url)) return text("invalid URL\n", 400);
  const url = new URL(request.url);
  let found: FoundRoute | undefined;
  try {
    found = findRoute(table, url.pathname);
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return text(`invalid percent-encoding in the path ${url.pathname}\n`, 400);
  }
  if (found === undefined) {
    const paths = table.map(({ path }) => `${path}\n`).join("");
    return text(`unknown path ${url.pathname}; the paths are\n${paths}`, 404);
  }
  const { route, args } = found;
  const methods = methodsOf(route);
  if (!methods.includes(method)) {
    const allow = methods.join(", ");
    return text(`${route.path}: expected method ${allow}, got ${method}\n`, 405, { allow });
  }
  const refusal = request.wasAdmitted ? undefined : refusalOf(route, { address: callerAddress, headers }, rules);
  if (refusal !== undefined) return text(`${refusal.reason}\n`, refusal.status, refusal.headers);
  if (route.changes) {
    const fields = { category: "admin", method, path: url.pathname, client: callerAddress };
    target.node.logger.notice("stats port: {method} {path} from {client}", fields);
  }
  const isOperator = refusalOf({ access: "operator" }, { address: callerAddress, headers }, rules) === undefined;
  const response = await route.handle({
    ...target,
    isOperator,
    client: callerAddress,
    args,
    query: url.searchParams,
    headers,
  });
  // Each worker gets the request.
  if (route.isSetting && response.ok && (target.node.workers?.number ?? 1) === 1) {
    target.node.eventLog.record("settings", `applied ${url.pathname}`, callerAddress);
  }
  return response;
}
