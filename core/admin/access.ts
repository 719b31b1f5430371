/**
 * Access control of the stats port. A pure function of the caller, the route and the configuration.
 *
 *     access of the route    with admin_token                     without admin_token
 *     anyone                 allowed                              allowed
 *     page                   allowed                              callers on this machine
 *     operator               with `Authorization: Bearer TOKEN`   callers on this machine, except other websites
 *
 * Without a token, the port gives a caller no more than the client port does. So unless anonymous clients may do
 * everything, an operator also needs the password of a user that may, or proof of the nodes' secret.
 *
 * Without a token, a browser on this machine could be used by any page it shows. Two checks prevent that:
 * - DNS rebinding: a page whose own name was made to resolve to this machine sends that name as Host, which must be a
 *   name of this machine.
 * - Cross-site requests: a change must not come from a page of another site, which browsers name in Sec-Fetch-Site,
 *   Origin or Referer. They send Sec-Fetch-Site only to loopback names, so changes are accepted only under those.
 *
 * Requests forwarded by a proxy on this machine count as remote. With a token these checks are unnecessary, because
 * such a page doesn't have it.
 */
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { isPassword } from "../lib/password.ts";
import { isLoopback } from "../system/transport.ts";

/**
 * Callers that may use a route. `anyone`: harmless, and needed by load balancers, monitoring and client libraries.
 * `operator`: everything else. `page`: the files of the dashboard, which hold no data; the page loads that with the
 * operator's token.
 */
export type Access = "anyone" | "operator" | "page";

/** A proxy adds at least one of these headers. */
const PROXY_HEADERS = ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/** The credentials that a node accepts now. */
export interface Guard {
  /** The value of the option `admin_token`. */
  readonly adminToken: string | undefined;
  /** True if a client that logs in like this may do everything. An empty `user` is the default one. */
  isAdministrator(user: string, password: string): boolean;
}

export interface AccessRules {
  readonly guard: Guard;
  /** The secrets that the node accepts from its peers. */
  readonly secrets: readonly string[];
  /** Names of this machine besides addresses and localhost. */
  readonly hostNames: readonly string[];
}

export interface Caller {
  /** The caller's IP address. */
  readonly address: string;
  readonly headers: Headers;
}

export interface Refusal {
  readonly status: 401 | 403;
  readonly reason: string;
  readonly headers?: Record<string, string>;
}

/** Returns undefined if the caller may use the route. */
export function refusalOf(
  { access = "operator", changes }: { readonly access?: Access; readonly changes?: true },
  caller: Caller,
  { guard, secrets, hostNames }: AccessRules,
): Refusal | undefined {
  if (access === "anyone") return undefined;
  const { headers } = caller;
  const { user, password } = loginOf(headers.get("authorization") ?? "");
  if (guard.adminToken !== undefined) {
    if (access === "page" || isPassword(guard.adminToken, password)) return undefined;
    return unauthorized("this path needs the admin_token of the configuration, sent as Authorization: Bearer TOKEN");
  }
  if (!isLoopback(caller.address) || PROXY_HEADERS.some((name) => headers.has(name))) {
    return forbidden("this path is open only to callers on this machine; set admin_token to use it from elsewhere");
  }
  const host = headers.get("host");
  if (host !== null && !isOwnName(host, changes ? [] : hostNames)) {
    const expected = "expected a name of this machine, such as 127.0.0.1 or localhost";
    return forbidden(`Host header: ${expected}, got ${JSON.stringify(host)}; set admin_token to allow any name`);
  }
  if (changes && isCrossSite(headers)) {
    return forbidden(
      "a page of another website can't change this node; set admin_token for tools that run in a browser",
    );
  }
  // A restricted user may do whatever an anonymous caller may.
  if (access === "page" || guard.isAdministrator(user, password) || guard.isAdministrator("", "")) return undefined;

  if (secrets.some((secret) => isPassword(proofOf(secret), password))) return undefined;
  return unauthorized("this path needs the password of an administrator, because no admin_token is set");
}

/** What a command sends in place of the nodes' secret, which can't be derived from it. */
export function proofOf(secret: string): string {
  return createHmac("sha256", secret).update("stats port").digest("hex");
}

/** The value of `Authorization` for a user of the client port. */
export function basicLogin(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;
}

function unauthorized(reason: string): Refusal {
  return { status: 401, reason, headers: { "www-authenticate": 'Bearer realm="dynomite"' } };
}

function forbidden(reason: string): Refusal {
  return { status: 403, reason };
}

/** Reads the schemes Bearer and Basic. What the header lacks is empty. */
function loginOf(header: string): { readonly user: string; readonly password: string } {
  const [, scheme = "", value = ""] = /^(bearer|basic) +(\S+)\s*$/i.exec(header) ?? [];
  if (scheme.toLowerCase() !== "basic") return { user: "", password: value };
  const [, user = "", password = ""] = /^([^:]*):(.*)$/s.exec(Buffer.from(value, "base64").toString()) ?? [];
  return { user, password };
}

/** True for a loopback address, localhost, and each of `hostNames`. */
function isOwnName(host: string, hostNames: readonly string[]): boolean {
  const name = host.replace(/:\d+$/, "").replace(/\.$/, "").toLowerCase();
  if (isLoopback(name.replace(/^\[(.*)\]$/, "$1")) || name === "localhost" || name.endsWith(".localhost")) return true;
  return hostNames.some((own) => own.toLowerCase() === name);
}

/** True if a browser sent the request for a page of another site. `none` is an address that the user typed. */
function isCrossSite(headers: Headers): boolean {
  const site = headers.get("sec-fetch-site");
  if (site !== null && site !== "same-origin" && site !== "none") return true;
  const host = headers.get("host")?.toLowerCase();
  return [headers.get("origin"), headers.get("referer")].some((page) =>
    page !== null && (!URL.canParse(page) || new URL(page).host !== host)
  );
}
