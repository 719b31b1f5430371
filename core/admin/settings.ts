/** What operators can read and change while the node runs: consistency levels, timeouts, log level, read repair. */
import { consistencyNames, type Levels, parseConsistency } from "../pipeline/consistency.ts";
import { LogLevel, type LogLevelControl, messageOf } from "../system/logger.ts";
import type { AdminNode } from "./admin_node.ts";
import { badValue, OK, parseInteger, text } from "./responses.ts";
import type { Reload } from "./router.ts";

/** `/get_consistency` */
export function showLevels({ read, write }: Levels): Response {
  const name = (level: Levels["read"]) => consistencyNames[level].toUpperCase();
  return text(`Read Consistency: ${name(read)}\r\nWrite Consistency: ${name(write)}\r\n`);
}

/** `/set_consistency/<read|write>/<level>`. Applies to the next request, even on open connections. */
export function setLevel(levels: Levels, side: string, name: string): Response {
  if (side !== "read" && side !== "write") return badValue("operation", side, "read or write");
  const level = parseConsistency(name);
  if (level === undefined) return badValue("consistency level", name, `one of ${consistencyNames.join(", ")}`);
  levels[side] = level;
  return text(OK);
}

/** C Dynomite's limit. */
const FACTOR_MAX = 10;

/** `/get_timeout_factor` */
export function showTimeoutFactor({ timeouts }: Pick<AdminNode, "timeouts">): Response {
  return text(`Timeout factor: ${timeouts.factor}\n`);
}

/** `/set_timeout_factor/<1-10>` */
export function setTimeoutFactor(node: Pick<AdminNode, "timeouts">, value: string): Response {
  const factor = parseInteger("timeout factor", value, 1, FACTOR_MAX);
  if (factor instanceof Response) return factor;
  node.timeouts.factor = factor;
  return text(OK);
}

/** `/setloglevel/<0-11>` */
export function setLogLevel(control: LogLevelControl | undefined, value: string): Response {
  const level = parseInteger("log level", value, LogLevel.Emergency, LogLevel.All);
  return level instanceof Response ? level : changeLogLevel(control, () => level);
}

/** `/loglevelup` and `/logleveldown`: one level more or less. */
export function moveLogLevel(control: LogLevelControl | undefined, by: 1 | -1): Response {
  return changeLogLevel(control, (level) => Math.min(Math.max(level + by, LogLevel.Emergency), LogLevel.All));
}

function changeLogLevel(control: LogLevelControl | undefined, next: (level: number) => number): Response {
  if (control === undefined) {
    return text("this node has no log level: the program that embeds it writes the log\n", 409);
  }
  control.level = next(control.level);
  return text(OK);
}

/** `/reload` */
export async function reloadConf(reload: Reload | undefined): Promise<Response> {
  if (reload === undefined) return text("this node has no configuration file: a program embeds it\n", 409);
  try {
    return text(`${await reload()}\n`);
  } catch (error) {
    return text(`no option has changed: ${messageOf(error)}\n`, 422);
  }
}

const READ_REPAIRS =
  "Reads don't repair replicas: replication: ordered keeps them equal, and dynomite verify --repair repairs them.\n";

/** `/read_repairs`: the first line is C Dynomite's answer. */
export function describeReadRepairs(): Response {
  return text(`Read Repairs: DISABLED\r\n${READ_REPAIRS}`);
}

/** `/read_repairs/<enable|disable>`, for scripts written for C Dynomite: the first line is its answer. */
export function switchReadRepairs(action: string): Response {
  if (action === "disable") return text("Read Repairs: DISABLED\r\n");
  if (action !== "enable") return badValue("action", action, "enable or disable");
  return text(`Read Repairs: ENABLED\r\n${READ_REPAIRS}`);
}
