import { assertEquals } from "@std/assert";
import type { LogPrefix } from "../../../../../core/contracts/change_feed.ts";
import { answerLogQuery, type LogQuestion } from "../../../../../core/replication/feed/log_queries.ts";
import { EndedLogs, type ReadableLog } from "../../../../../core/replication/log/ended_logs.ts";
import { PLACEHOLDER_TIMESTAMP } from "../../../../../core/replication/log/hybrid_clock.ts";

/** Has the entries 3 to 9, each one byte with its position. Epoch 1 ends at 6. `lost` is a placeholder's epoch at 6. */
function logOf(lost?: number): ReadableLog {
  const epochs = [{ epoch: 1, start: 0, isDegraded: false }, { epoch: 2, start: 6, isDegraded: false }];
  const bytes = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8, 9);
  return {
    epochs,
    epoch: epochs[1]!,
    intactAfter: 2,
    end: 9,
    rangeAfter: (after) => ({ bytes, start: after, end: 9, count: 9 - after, loans: { count: 0 } }),
    headAt: (position) => ({
      id: { epoch: lost ?? 1, position },
      timestamp: lost !== undefined && position === 6 ? PLACEHOLDER_TIMESTAMP : position,
    }),
  };
}
/** Parses `epoch:position`. */
function prefixOf(text: string): LogPrefix {
  const [epoch, position] = text.split(":").map(Number);
  return { log: 5, epoch: epoch!, position: position! };
}
const entries = (after: string, end?: string): LogQuestion => ({
  type: "entries",
  after: prefixOf(after),
  end: end === undefined ? undefined : prefixOf(end),
});

function ask(query: LogQuestion, running?: ReadableLog, ended?: EndedLogs): string {
  const answer = answerLogQuery(query, (id) => id === 5 ? running : undefined, ended);
  if (answer.type === "none") return answer.isFinal ? `never: ${answer.reason}` : "not yet";
  if (answer.type === "successors") return `logs ${answer.logs}`;
  return `[${answer.bytes}] of ${answer.end.epoch}:${answer.end.position}`;
}

const LOST = "never: a shard has lost writes, or started over";
const RESTARTED = "never: a node has restarted before it had logged its server's last writes";
const cases: readonly (readonly [name: string, query: LogQuestion, answer: string, lost?: number])[] = [
  ["returns entries across epochs", entries("1:2", "2:9"), "[3,4,5,6,7,8,9] of 2:9"],
  ["returns no uncommitted entries", entries("1:4", "2:7"), "[5,6,7] of 2:7"],
  ["returns what a lagging replica has", entries("2:7", "2:12"), "[8,9] of 2:12"],
  ["confirms a cursor at the end", entries("1:6", "2:6"), "[] of 2:6"],
  ["waits for entries that haven't arrived", entries("2:9", "2:12"), "not yet"],
  ["waits for an unknown epoch", entries("1:4", "3:9"), "not yet"],
  ["waits if the end is beyond its epoch", entries("1:4", "1:7"), "not yet"],
  ["waits until a log has ended here too", entries("1:4"), "not yet"],
  ["refuses dropped entries", entries("1:1", "2:9"), "never: the logs no longer reach back that far"],
  ["refuses a cursor whose entries were replaced", entries("1:7", "2:9"), LOST],
  ["refuses a cursor of an unknown epoch", entries("7:4", "2:9"), LOST],
  ["refuses a cursor beyond the end", entries("2:8", "2:7"), LOST],
  ["refuses to cross lost entries", entries("1:5", "2:6"), RESTARTED, 1],
  ["returns the entries before lost ones", entries("1:3", "1:5"), "[4,5] of 1:5", 1],
  ["returns the entries after lost ones", entries("2:6", "2:8"), "[7,8] of 2:8", 1],
  ["crosses the placeholders of another epoch", entries("1:5", "2:7"), "[6,7] of 2:7", 0],
];
for (const [name, query, answer, lost] of cases) {
  Deno.test(`answerLogQuery() ${name}`, () => assertEquals(ask(query, logOf(lost)), answer));
}

Deno.test("answerLogQuery() gives no reason for a log that it doesn't know", () => {
  assertEquals(ask(entries("1:4", "2:9")), "never: ");
  assertEquals(ask({ type: "successors", logs: [5] }), "never: ");
});

Deno.test("answerLogQuery() has the end and the successors of an ended log", () => {
  const ended = new EndedLogs(() => 0);
  ended.add(1, [], { from: [5], to: [6, 7] });
  ended.find = (id) => id === 5 ? logOf() : undefined;
  assertEquals(ask(entries("2:7"), undefined, ended), "[8,9] of 2:9");
  assertEquals(ask(entries("2:7", "2:8"), undefined, ended), "[8] of 2:8");
  assertEquals(ask({ type: "successors", logs: [5] }, undefined, ended), "logs 6,7");
});
