/** Where a server is, and how to log in to it. */
import { UrlError } from "../../../../core/backup/errors.ts";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly usesTls: boolean;
  /** Additional CA certificates to trust, in PEM format. */
  readonly ca?: string | undefined;
  /** The client certificate and its private key, in PEM format. */
  readonly identity?: { readonly cert: string; readonly key: string } | undefined;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

export interface ServerUrl {
  /** One server, or the sentinels. */
  readonly endpoints: readonly Endpoint[];
  /** The name of the master at the sentinels. */
  readonly master: string | undefined;
  readonly database: number | undefined;
}

const REDIS_PORT = 6379;
const SENTINEL_PORT = 26379;
const EXPECTED = "expected redis://[user:password@]host[:port][/database], the same with rediss://, or " +
  "redis+sentinel://[user:password@]host[:port][,host[:port]...]/master";

export function isUrl(text: string): boolean {
  return /^[a-z][a-z\d+]+:\/\//i.test(text);
}

/** Parses the URL of a server or of sentinels. Throws `UrlError`. */
export function parseUrl(text: string): ServerUrl {
  const invalid = (reason: string) => new UrlError(`invalid URL (${reason}); ${EXPECTED}`);
  const match = /^redis(s?)(\+sentinel)?:\/\/(?:(.*)@)?([^/@?]+)(?:\/([^?]*))?$/.exec(text);
  if (match === null) throw invalid("unknown scheme, no host, or a query");
  const [, tls, sentinel, login, hosts, path = ""] = match;
  const unescape = (part: string | undefined) => {
    try {
      return part ? decodeURIComponent(part) : undefined;
    } catch {
      throw invalid("write % as %25");
    }
  };
  // As for redis-cli, a single word is the password.
  const [, user, password] = /^(?:([^:]*):)?(.*)$/.exec(login ?? "")!.map(unescape);
  const endpoints = hosts!.split(",").map((address) => {
    const [, ipv6, name, digits] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(address) ?? [];
    const [host, port] = [ipv6 ?? name, Number(digits ?? (sentinel ? SENTINEL_PORT : REDIS_PORT))];
    if (host === undefined || port < 1 || port > 65535) throw invalid("bad host or port");
    return { host, port, usesTls: tls !== "", user, password };
  });
  if (sentinel !== undefined) {
    if (path === "") throw invalid("no master name");
    return { endpoints, master: unescape(path), database: undefined };
  }
  if (endpoints.length > 1) throw invalid("several hosts");
  if (!/^\d{0,9}$/.test(path)) throw invalid("the database isn't a number");
  return { endpoints, master: undefined, database: path === "" ? undefined : Number(path) };
}
