/**
 * The types of configuration values. A type parses the text that was written, or returns what it expected instead. It
 * knows nothing of options, lines or files: schema.ts is the table of options, parse.ts reads files. Flags use the same
 * types, so `-m 5` and `mbuf_size: 5` fail with the same words.
 */
import {
  argumentOf,
  type HomeKeys,
  PREFIX_BYTES_MAX,
  printableStartOf,
  textOfPrefix,
} from "../../core/contracts/homes.ts";
import { decodeLatin1, encode } from "../../core/lib/bytes.ts";
import { WORKERS_MAX } from "../../core/ring/worker_tokens.ts";
import { formatBytes, parseBytes } from "../../core/lib/amounts.ts";
import { Consistency, consistencyNames, parseConsistency } from "../../core/pipeline/consistency.ts";
import {
  defaultOutputLimits,
  formatOutputLimits,
  type OutputLimits,
  parseOutputLimits,
} from "../../core/pipeline/output_limits.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";
import { type Address, addressOf, formatAddress, isWildcard } from "../../core/system/transport.ts";

/** Why a string isn't a valid value: `expected an integer from 1 to 255, got "5x"`. */
export class Problem {
  constructor(readonly text: string) {}
}

/** Parses and formats one type of value. `format` is the inverse of `parse`. */
export interface ValueType<T> {
  /** The valid values, as a noun: `an integer from 1 to 65535`. */
  readonly expected: string;
  /** Replaces `expected` in the manual, which explains units and addresses only once: `1 to 65535`. */
  readonly brief?: string;
  /** The unit of a plain number, such as `ms`. Counts have none, and sizes are written with their own. */
  readonly unit?: string;
  parse(text: string): T | Problem;
  format(value: T): string;
}

/** The datastore behind a node: a server over TCP or a unix socket, or the embedded engine. */
export type DataStoreAddress =
  | {
    readonly kind: "tcp";
    readonly host: string;
    readonly port: number;
    readonly name: string;
    readonly usesTls?: boolean;
  }
  | { readonly kind: "unix"; readonly path: string; readonly name: string }
  /** `path` undefined: in memory only. */
  | { readonly kind: "embedded"; readonly path: string | undefined; readonly name: string };

/** Another node, as a line of `dyn_seeds` or a record of a seeds provider describes it. It has at least one token. */
export interface SeedAddress extends Omit<NodeDescription, "claimed" | "worker"> {
  /** The number of its workers, if it has several. They have `port` and the ports that follow. */
  readonly workers?: number;
}

/** Longer values are truncated in errors. */
const SHOWN_LENGTH_MAX = 120;

/** `expected ..., got "..."`. `reason` says what is wrong where the two don't show it: `port out of range`. */
export function mismatch(expected: string, written: string, reason?: string): Problem {
  const shown = written.length > SHOWN_LENGTH_MAX ? `${written.slice(0, SHOWN_LENGTH_MAX)}...` : written;
  return new Problem(`expected ${expected}, got ${JSON.stringify(shown)}${reason === undefined ? "" : ` (${reason})`}`);
}

const TOKEN_MAX = 4294967295;

function isDigits(text: string): boolean {
  return /^[0-9]+$/.test(text);
}

/**
 * Integers from `min` to `max` that are multiples of `step`: ASCII digits, with a minus sign where `min` is negative.
 */
export function integer(min: number, max: number, step = 1): ValueType<number> {
  const expected = `${step === 1 ? "an integer" : `a multiple of ${step}`} from ${min} to ${max}`;
  return {
    expected,
    brief: step === 1 ? `${min} to ${max}` : undefined,
    parse(text) {
      const value = isDigits(min < 0 ? text.replace(/^-/, "") : text) ? Number(text) : NaN;
      return value >= min && value <= max && value % step === 0 ? value : mismatch(expected, text);
    },
    format: String,
  };
}

const microseconds: Readonly<Record<string, number>> = {
  "us": 1,
  "µs": 1,
  "ms": 1_000,
  "s": 1_000_000,
  "m": 60_000_000,
  "h": 3_600_000_000,
  "d": 86_400_000_000,
};

/** An integer in `unit`, or a number with a unit of its own: `5s`. */
export function duration(min: number, max: number, unit: "ms" | "µs" = "ms"): ValueType<number> {
  const number = integer(min, max);
  const expected = `${number.expected}, in ${unit} or with a unit, such as 5s or 2m`;
  return {
    expected,
    brief: `${min} to ${max} ${unit}`,
    unit,
    parse(text) {
      const [, digits, name] = /^([0-9]+)\s?([a-zµ]+)$/.exec(text.toLowerCase()) ?? [];
      const converted = Number(digits) * microseconds[name ?? ""]! / microseconds[unit]!;
      const value = number.parse(digits === undefined ? text : String(converted));
      return value instanceof Problem ? mismatch(expected, text) : value;
    },
    format: String,
  };
}

/** A number of bytes, or a number with the unit kb, mb or gb (powers of 1024) in any case. */
export function byteSize(min: number, max: number): ValueType<number> {
  const expected = `a size from ${formatBytes(min)} to ${formatBytes(max)}, in bytes or with the unit kb, mb or gb`;
  return {
    expected,
    brief: `${formatBytes(min)} to ${formatBytes(max)}`,
    parse(text) {
      const value = parseBytes(text);
      return value >= min && value <= max ? value : mismatch(expected, text);
    },
    format: formatBytes,
  };
}

/** The value of `auto`: the program chooses the size. */
export const AUTO = 0;

/** `auto`, which stands for the number that `choose` returns, or a value of `type`. */
export function autoOr(type: ValueType<number>, choose = () => AUTO): ValueType<number> {
  const expected = `auto, or ${type.expected}`;
  return {
    expected,
    brief: `auto, or ${type.brief ?? type.expected}`,
    parse(text) {
      const value = text.toLowerCase() === "auto" ? choose() : type.parse(text);
      return value instanceof Problem ? mismatch(expected, text) : value;
    },
    format: (value) => value === AUTO ? "auto" : type.format(value),
  };
}

/** Only Linux spreads the connections to a port over several processes. */
export const canSharePorts: boolean = Deno.build.os === "linux";

/** A number of workers. `auto` is one for each core that the process may use. */
export const workerCount: ValueType<number> = autoOr(
  integer(1, WORKERS_MAX),
  () => canSharePorts ? Math.min(navigator.hardwareConcurrency, WORKERS_MAX) : 1,
);

/** `client-output-buffer-limit` as in a configuration file of Redis, without the name. */
export const outputLimits: ValueType<OutputLimits> = {
  expected: "normal or pubsub, a hard limit, a soft limit and its seconds, such as normal 64mb 16mb 60",
  brief: "normal or pubsub, hard limit, soft limit, seconds",
  parse(text) {
    const limits = parseOutputLimits(text, defaultOutputLimits);
    return limits instanceof SyntaxError || text.trim() === "" ? mismatch(outputLimits.expected, text) : limits;
  },
  format: (limits) => formatOutputLimits(limits, formatBytes),
};

/** `true` or `false`. The other booleans of YAML 1.1 (`yes`, `On`) are refused: YAML 1.2 reads them as strings. */
export const boolean: ValueType<boolean> = {
  expected: "true or false",
  parse: (text) => /^true$/i.test(text) ? true : /^false$/i.test(text) ? false : mismatch(boolean.expected, text),
  format: String,
};

/** One of `words`, in any case. `aliases` are other spellings of the same words. */
export function oneOf<const W extends string>(words: readonly W[], aliases: Record<string, W> = {}): ValueType<W> {
  const expected = `one of ${[...words, ...Object.keys(aliases)].join(", ")}`;
  return {
    expected,
    parse(text) {
      const found = words.find((word) => word.toLowerCase() === text.toLowerCase()) ??
        (Object.hasOwn(aliases, text) ? aliases[text] : undefined);
      return found ?? mismatch(expected, text);
    },
    format: (value) => value,
  };
}

/** The name of a consistency level, in any case. */
export const consistency: ValueType<Consistency> = {
  expected: `one of ${consistencyNames.join(", ")}`,
  parse: (text) => parseConsistency(text) ?? mismatch(consistency.expected, text),
  format: (value) => consistencyNames[value],
};

/** The strings that `pattern` matches; by default, all but the empty one. */
export function textLike(expected: string, pattern = /^[^]+$/): ValueType<string> {
  return {
    expected,
    parse: (text) => pattern.test(text) ? text : mismatch(expected, text),
    format: (value) => value,
  };
}

export const text: ValueType<string> = textLike("a non-empty string");

/** The characters that an HTTP header can carry (RFC 6750). */
export const bearerToken: ValueType<string> = textLike("letters, digits and - . _ ~ + / =", /^[\w.~+\/=-]+$/);

/** The name of a rack or datacenter. Seed lines and gossip records use the excluded characters as separators. */
export const locationName: ValueType<string> = textLike(
  "a name without spaces, control characters or any of : , | $",
  // deno-lint-ignore no-control-regex
  /^[^\s:,|$\u0000-\u001f\u007f]+$/,
);

/** The two characters that enclose the hashed part of a key. */
export const hashTag: ValueType<string> = textLike("two ASCII characters, such as {}", /^[\x21-\x7e]{2}$/);

function parsePort(written: string): number | undefined {
  const port = isDigits(written) ? Number(written) : 0;
  return port >= 1 && port <= 65535 ? port : undefined;
}

const invalidPort = "the port must be from 1 to 65535";

/** The host without its brackets, or undefined when it isn't a valid one. */
function parseHost(written: string): string | undefined {
  const bracketed = /^\[([0-9a-fA-F:.]+(?:%[\w.]+)?)\]$/.exec(written);
  if (bracketed) return bracketed[1]!.includes(":") ? bracketed[1] : undefined;
  if (written.includes(":")) return /^[0-9a-fA-F:.]+(?:%[\w.]+)?$/.test(written) ? written : undefined;
  return /^[\w.-]+$/.test(written) ? written : undefined;
}

/**
 * Splits at the last colon, so an IPv6 address may have brackets (`[::1]:8102`) or none (`::1:8102`). Returns the
 * reason when either part is invalid.
 */
function parseHostPort(written: string): { host: string; port: number } | Problem {
  const colon = written.lastIndexOf(":");
  if (colon < 0) return new Problem("no port");
  const host = parseHost(written.slice(0, colon));
  if (host === undefined) return new Problem("invalid host");
  const port = parsePort(written.slice(colon + 1));
  return port === undefined ? new Problem(invalidPort) : { host, port };
}

/** `host:port` to listen on or connect to. */
export const tcpAddress: ValueType<Address> = {
  expected: "host:port, such as 127.0.0.1:8102 or [::1]:8102",
  brief: "host:port",
  parse(written) {
    const parts = parseHostPort(written);
    return parts instanceof Problem ? mismatch(tcpAddress.expected, written, parts.text) : { kind: "tcp", ...parts };
  },
  format: formatAddress,
};

const PEER_PORT = 8101;

/** Where other nodes reach a node. Names are compared as text, so they are read in lower case. */
export const peerAddress: ValueType<Address & { readonly kind: "tcp" }> = {
  expected: "a host name or IP address, with an optional port, such as a.example or 10.0.0.1:8101",
  brief: "host or host:port",
  parse(written) {
    const hasPort = /^(\[.*\]|[^:]*):[^:]*$/.test(written);
    const parts = parseHostPort((hasPort ? written : `${written}:${PEER_PORT}`).toLowerCase());
    if (parts instanceof Problem) return mismatch(peerAddress.expected, written, parts.text);
    if (isWildcard(parts.host)) return mismatch(peerAddress.expected, written, "no other node can connect to it");
    return { kind: "tcp", ...parts };
  },
  format: formatAddress,
};

export const peerAddresses: ValueType<readonly Address[]> = {
  expected: "hosts with optional ports, separated by commas, such as a.example,b.example",
  brief: "host or host:port, separated by commas",
  parse(written) {
    const addresses = written.split(",").map((text) => peerAddress.parse(text.trim()));
    return addresses.find((address) => address instanceof Problem) ?? addresses as Address[];
  },
  format: (addresses) => addresses.map(formatAddress).join(),
};

/** The arguments of several `dynomite merge` commands. */
export const mergedKeys: ValueType<readonly HomeKeys[]> = {
  expected: "prefixes, --db N or --all, separated by commas, such as session:,--db 1",
  brief: "prefixes, --db N or --all, separated by commas",
  parse(written) {
    const all = written.split(",").map((entry) => entry.trim()).map((entry): HomeKeys | Problem => {
      const [database, prefix] = [/^--db[ =](\d{1,3})$/.exec(entry)?.[1], decodeLatin1(encode(entry))];
      if (entry === "--all") return { type: "all" };
      if (database !== undefined) return { type: "database", database: Number(database) };
      if (entry.endsWith("*")) return mismatch(mergedKeys.expected, entry, "a prefix is not a pattern");
      const isPrefix = /^[^-]/.test(entry) && printableStartOf(entry) === entry && prefix.length <= PREFIX_BYTES_MAX;
      return isPrefix ? { type: "prefix", prefix } : mismatch(mergedKeys.expected, entry);
    });
    return all.find((keys) => keys instanceof Problem) ?? all as HomeKeys[];
  },
  format: (all) => all.map((keys) => keys.type === "prefix" ? textOfPrefix(keys.prefix) : argumentOf(keys)).join(),
};

/** `host:port`, or the absolute path of a unix socket. */
export const anyAddress: ValueType<Address> = {
  expected: "host:port, such as 127.0.0.1:8102 or [::1]:8102, or the absolute path of a unix socket",
  brief: "host:port, or an absolute path",
  parse(written) {
    if (written.startsWith("/")) return { kind: "unix", path: written };
    const parts = parseHostPort(written);
    return parts instanceof Problem ? mismatch(anyAddress.expected, written, parts.text) : { kind: "tcp", ...parts };
  },
  format: formatAddress,
};

/** Unsigned 32-bit integers separated by commas, in the order written. */
export const tokenList: ValueType<readonly number[]> = {
  expected: `integers from 0 to ${TOKEN_MAX}, separated by commas without spaces`,
  brief: `0 to ${TOKEN_MAX}, separated by commas without spaces`,
  parse(written) {
    const tokens: number[] = [];
    for (const part of written.split(",")) {
      const token = isDigits(part) ? Number(part) : Infinity;
      if (token > TOKEN_MAX) {
        return mismatch(tokenList.expected, written, part === written ? undefined : `invalid token "${part}"`);
      }
      if (tokens.includes(token)) return mismatch(tokenList.expected, written, `${part} is repeated`);
      tokens.push(token);
    }
    return tokens;
  },
  format: (tokens) => tokens.join(","),
};

/** `address name` -> its two parts; the name is optional. */
function splitName(written: string): { address: string; name: string | undefined } {
  const line = written.trim();
  const space = line.lastIndexOf(" ");
  if (space < 0) return { address: line, name: undefined };
  return { address: line.slice(0, space).trimEnd(), name: line.slice(space + 1) };
}

function parseEmbedded(written: string): DataStoreAddress | Problem {
  if (!written.includes(":")) return { kind: "embedded", path: undefined, name: "embedded" };
  const path = written.slice("embedded:".length);
  // `embedded:6379` would be a host with that name, which is surely a mistake.
  if (path === "" || /^[0-9:]+$/.test(path)) return mismatch(dataStoreAddress.expected, written, "no path");
  return { kind: "embedded", path, name: "embedded" };
}

const TLS_SCHEME = "rediss://";

/** A line of `servers`. The weight must be a number and has no effect: a node has one datastore. */
export const dataStoreAddress: ValueType<DataStoreAddress> = {
  expected: "host:port:weight [name], rediss://host:port [name], /path/to.sock:weight [name], embedded, or " +
    "embedded:/path/to.db",
  parse(written) {
    // `EMBEDDED:6379:1` is a server with that name.
    if (written.startsWith("embedded:") || /^embedded($|:(?!\d+(:| |$)))/i.test(written)) return parseEmbedded(written);
    if (written.startsWith(TLS_SCHEME)) {
      const server = dataStoreAddress.parse(written.slice(TLS_SCHEME.length));
      const isTcp = !(server instanceof Problem) && server.kind === "tcp";
      return isTcp ? { ...server, usesTls: true } : mismatch(dataStoreAddress.expected, written);
    }
    const { address, name } = splitName(written);
    if (address.startsWith("/")) {
      const path = address.replace(/:[0-9]+$/, "");
      return { kind: "unix", path, name: name ?? path };
    }
    // host:port has one colon, host:port:weight two. More colons are an IPv6 address without brackets, which needs its
    // weight.
    const hasWeight = address.startsWith("[") ? /\]:[^:]*:[^:]*$/.test(address) : address.split(":").length > 2;
    const weightColon = address.lastIndexOf(":");
    if (hasWeight && !isDigits(address.slice(weightColon + 1))) {
      return mismatch(dataStoreAddress.expected, written, "the weight isn't a number");
    }
    const parts = parseHostPort(hasWeight ? address.slice(0, weightColon) : address);
    if (parts instanceof Problem) return mismatch(dataStoreAddress.expected, written, parts.text);
    const { host, port } = parts;
    // C Dynomite leaves Memcached's own port, 11211, out of the name, which is a key of the statistics.
    const defaultName = port === 11211 ? host : addressOf(parts);
    return { kind: "tcp", host, port, name: name ?? defaultName };
  },
  format(value) {
    if (value.kind === "embedded") return value.path === undefined ? "embedded" : `embedded:${value.path}`;
    const address = value.kind === "unix" ? value.path : formatAddress(value);
    return `${value.kind === "tcp" && value.usesTls ? TLS_SCHEME : ""}${address}:1 ${value.name}`;
  },
};

/**
 * A line of `dyn_seeds`, and a record of a seeds provider. Split from the right, because the host may contain colons.
 */
export const seedAddress: ValueType<SeedAddress> = {
  expected: "host:port:rack:datacenter:tokens [name], such as 10.0.0.2:8101:rack2:dc1:0",
  parse(written) {
    const invalid = (reason: string) => mismatch(seedAddress.expected, written, reason);
    const { address, name } = splitName(written);
    const parts = address.split(":");
    if (parts.length < 5) return invalid("too few fields");
    const [writtenTokens, datacenter, rack, writtenPort] = parts.reverse() as [string, string, string, string];
    const host = parseHost(parts.slice(4).reverse().join(":"));
    if (host === undefined) return invalid("invalid host");
    const [, firstPort = writtenPort, lastPort = firstPort] = /^(\d+)-(\d+)$/.exec(writtenPort) ?? [];
    const port = parsePort(firstPort);
    if (port === undefined || parsePort(lastPort) === undefined) return invalid(invalidPort);
    const workers = Number(lastPort) - port + 1;
    if (workers < 1 || workers > WORKERS_MAX) return invalid(`a range has 1 to ${WORKERS_MAX} ports, one per worker`);
    if (locationName.parse(rack) instanceof Problem) return invalid("invalid rack");
    if (locationName.parse(datacenter) instanceof Problem) return invalid("invalid datacenter");
    const tokens = tokenList.parse(writtenTokens);
    if (tokens instanceof Problem) return invalid("invalid tokens");
    // C Dynomite's rule for a peer's name: the given text up to its last colon, by default the host.
    const nameEnd = name?.lastIndexOf(":") ?? -1;
    const seed = { host, port, rack, datacenter, tokens, name: nameEnd > 0 ? name!.slice(0, nameEnd) : name ?? host };
    return workers > 1 ? { ...seed, workers } : seed;
  },
  format(seed) {
    const lastPort = (seed.workers ?? 1) === 1 ? "" : `-${seed.port + seed.workers! - 1}`;
    return `${addressOf(seed)}${lastPort}:${seed.rack}:${seed.datacenter}:${seed.tokens.join(",")}` +
      (seed.name === seed.host ? "" : ` ${seed.name}`);
  },
};
