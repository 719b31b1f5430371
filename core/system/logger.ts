/**
 * The interface of the node log. conf/setup/process/log.ts implements it; a simulated node can be silent.
 *
 * A line is a message and its fields. The fields fill the placeholders of the message, and are separate in a JSON log:
 *
 *     logger.warn("peer {peer} is unreachable: {reason}; reconnecting", { peer, reason });
 *
 * Field names are the same everywhere: `peer` (host:port of another node), `client` (host:port), `datastore`, `rack`
 * and `datacenter` (of the peer), `provider`, `reason`, `count`. `category` is the part of the node.
 */

/** The levels of C Dynomite. A line is logged if its level is at most the configured one. */
export const LogLevel = {
  Emergency: 0,
  Alert: 1,
  Critical: 2,
  Error: 3,
  Warning: 4,
  Notice: 5,
  Info: 6,
  Debug: 7,
  Verbose: 8,
  VeryVerbose: 9,
  VeryVeryVerbose: 10,
  All: 11,
} as const;

/** Changes the level of the log at runtime, 0 to 11. */
export interface LogLevelControl {
  /** Lines with a higher level are dropped. */
  level: number;
}

/** The methods of a logger, most severe first. */
export type Severity = "error" | "warn" | "notice" | "info" | "debug";
export const severities: readonly Severity[] = ["error", "warn", "notice", "info", "debug"];

/** The level from which lines of each severity are logged. */
export const levelOf: Readonly<Record<Severity, number>> = {
  error: LogLevel.Alert,
  warn: LogLevel.Warning,
  notice: LogLevel.Notice,
  info: LogLevel.Info,
  debug: LogLevel.Debug,
};

/** Undefined fields are left out. */
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

/**
 * A message says what happened to which peer or client, then what happens next. It is a constant; variable parts are
 * fields. So repeated lines are recognised by their message (repeat_limiter.ts). Never log once per request.
 */
export type Logger = { readonly [S in Severity]: (message: string, fields?: LogFields) => void };

/** The base of a logger that handles the lines of all severities in one method. */
export abstract class BaseLogger implements Logger {
  readonly error: Logger["error"] = (message, fields) => this.log("error", message, fields);
  readonly warn: Logger["warn"] = (message, fields) => this.log("warn", message, fields);
  readonly notice: Logger["notice"] = (message, fields) => this.log("notice", message, fields);
  readonly info: Logger["info"] = (message, fields) => this.log("info", message, fields);
  readonly debug: Logger["debug"] = (message, fields) => this.log("debug", message, fields);

  protected abstract log(severity: Severity, message: string, fields: LogFields | undefined): void;
}

/** A logger that passes the lines of all severities to one function. */
export function loggerOf(log: (severity: Severity, message: string, fields?: LogFields) => void): Logger {
  return Object.fromEntries(severities.map((severity) => [severity, log.bind(undefined, severity)])) as Logger;
}

/** Drops every line. */
export const silentLogger: Logger = loggerOf(() => {});

/** A logger that adds `common` fields to every line. */
export function withFields(logger: Logger, common: LogFields): Logger {
  return loggerOf((severity, message, fields) => logger[severity](message, { ...common, ...fields }));
}

const FIELD_LENGTH_MAX = 1_000;

/** Shortens a long value: it may come from a client. */
export function clipField(value: string): string {
  return value.length <= FIELD_LENGTH_MAX ? value : `${value.slice(0, FIELD_LENGTH_MAX)}...`;
}

/** Fills the placeholders of a message. A placeholder without a field stays as it is. */
export function formatMessage(message: string, fields: LogFields = {}): string {
  return message.replaceAll(/\{(\w+)\}/g, (placeholder, name: string) => {
    const value = Object.hasOwn(fields, name) ? fields[name] : undefined;
    return value === undefined ? placeholder : clipField(String(value));
  });
}

/** The runtime's error for a protected system path. Its advice doesn't apply, because permissions are fixed. */
const SYSTEM_PATH = /Requires all access to "(.*)", (?:run again with|specify the required permissions).*$/;

/** The message of a thrown value. */
export function messageOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return message.replace(SYSTEM_PATH, "$1 belongs to the system, and can't be used");
}

/** Like `messageOf`, with the stack, for the errors of bugs. */
export function stackOf(error: unknown): string {
  return error instanceof Error ? error.stack ?? error.message : String(error);
}
