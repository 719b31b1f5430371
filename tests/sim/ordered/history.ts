/**
 * Checks the requests of a script against each other, and against the data in the end. A script uses each key in one
 * way: as a counter (`incr`, `get`), a register (`set`, `del`) or a list (`lpush`, `lpop`, `lmove`). For any other
 * mix, the replicas only have to be equal.
 */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { checkCount } from "./checks.ts";
import { type Command, type Data, itemsOf, type Reply } from "./data.ts";
import type { Report } from "./violations.ts";

export interface Call {
  readonly command: Command;
  readonly level: Consistency;
  readonly datacenter: number;
  readonly sentAt: number;
  /** Undefined while the outcome is unknown. */
  reply: Reply | undefined;
  /** Infinity without a reply. */
  repliedAt: number;
}

/** `calls`: in the order in which they were sent. */
export function checkHistory(calls: readonly Call[], data: Data, report: Report): void {
  for (const [key, own] of Map.groupBy(calls, ({ command }) => command.key)) {
    const usesOnly = (...names: Command["name"][]) => named(own, ...names).length === own.length;
    if (usesOnly("incr", "get")) checkCounter(key, own, data, report);
    else if (usesOnly("set", "del")) checkRegister(key, own, data, report);
    else if (usesOnly("lpush", "lpop", "lmove")) checkList(key, own, data, report);
  }
}

function checkCounter(key: string, calls: readonly Call[], data: Data, report: Report): void {
  const writes = named(calls, "incr");
  const acknowledged = writes.filter(isAnswered);
  checkCount(key, Number(data.get(key) ?? 0), { min: acknowledged.length, max: writes.length }, report);
  if (new Set(acknowledged.map(({ datacenter, reply }) => `${datacenter} ${reply}`)).size < acknowledged.length) {
    report("granted-twice", `INCR ${key} returned ${acknowledged.map(({ reply }) => reply).join(", ")}`);
  }
  for (const read of named(calls, "get").filter(isAnswered)) {
    const [value, min] = [Number(read.reply), writes.filter((write) => mustSee(read, write)).length];
    const text = `GET ${key} returned ${value}, expected ${min} to ${writes.length}`;
    if (value < min) report("stale-read", text);
    if (value > writes.length) report("repeated-write", text);
    else if (value > Number(data.get(key) ?? 0) && read.level !== Consistency.One) {
      report("lost-write", `GET ${key} returned ${value}, but it is ${data.get(key) ?? 0} in the end`);
    }
  }
}
function mustSee(read: Call, write: Call): boolean {
  if (read.level === Consistency.One || write.level === Consistency.One || write.repliedAt > read.sentAt) return false;
  return write.datacenter === read.datacenter || [write.level, read.level].includes(Consistency.EachSafeQuorum);
}

/** The last acknowledged write wins, or one without a reply. */
function checkRegister(key: string, calls: readonly Call[], data: Data, report: Report): void {
  const last = calls.findLast(isAnswered);
  const values = calls.filter((call) => call === last || !isAnswered(call))
    .map(({ command }) => command.name === "set" ? command.value : undefined);
  if (last === undefined || values.some((value) => value === data.get(key))) return;
  report("lost-write", `${key} is ${data.get(key)}, expected ${values.map(String).join(" or ")}`);
}

/** Each element is in one place: in a list, or with the client that has popped it. */
function checkList(key: string, calls: readonly Call[], data: Data, report: Report): void {
  const pops = named(calls, "lpop");
  const lists = new Set([key, ...calls.flatMap(({ command }) => command.name === "lmove" ? command.other : [])]);
  const items = [...[...lists].flatMap((list) => itemsOf(data.get(list))), ...pops.map(({ reply }) => reply)];
  for (const { command } of calls.filter(isAnswered)) {
    if (command.name !== "lpush") continue;
    const count = items.filter((item) => item === command.value).length;
    if (count > 1) report("granted-twice", `the element ${command.value} is in ${count} places`);
    if (count === 0 && pops.every(isAnswered)) report("lost-write", `the element ${command.value} is lost`);
  }
}

function named(calls: readonly Call[], ...names: Command["name"][]): readonly Call[] {
  return calls.filter(({ command }) => names.includes(command.name));
}
export function isAnswered({ reply }: Call): boolean {
  return reply !== undefined;
}
