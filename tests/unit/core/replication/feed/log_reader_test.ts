import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { FeedGap, type LogPrefix, type SnapshotCut } from "../../../../../core/contracts/change_feed.ts";
import { concatBytes } from "../../../../../core/lib/bytes.ts";
import { type LogAnswer, type LogQuestion, NOT_YET } from "../../../../../core/replication/feed/log_queries.ts";
import { type LogAccess, LogReader } from "../../../../../core/replication/feed/log_reader.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { codec, entriesOf, START, TextSink } from "./text_logs.ts";

/** Logs of epoch 1, numbered from 0, that are read one entry at a time. The time is 5000. */
class Logs implements LogAccess {
  readonly clock = new SimClock(1000, START + 5_000);
  readonly entries: Uint8Array[][];
  aheadBytesMax = Infinity;
  /** The logs that haven't ended; undefined without a quorum. */
  current: number[] | undefined;
  /** The answers of the nodes that are asked first. */
  refusals: LogAnswer[] = [];
  hasAnswers = true;
  endReads = 0;
  /** The log of each query for entries. */
  readonly asked: number[] = [];

  constructor(...logs: string[]) {
    this.entries = logs.map(entriesOf);
    this.current = [...logs.keys()];
  }

  readEnds(): Promise<LogPrefix[] | undefined> {
    this.endReads++;
    return Promise.resolve(this.current?.map((log) => this.#endOf(log)));
  }
  async *ask(query: LogQuestion): AsyncIterable<LogAnswer> {
    yield* this.refusals;
    if (!this.hasAnswers) return;
    if (query.type === "successors") return yield { type: "successors", logs: this.current! };
    const { after: { log, position }, end = this.#endOf(log) } = query;
    assert(this.asked.push(log) < 100, "the reader makes no progress");
    const bytes = concatBytes(...this.entries[log]!.slice(position, Math.min(position + 1, end.position)));
    yield { type: "entries", end, bytes };
  }
  #endOf(log: number): LogPrefix {
    return { log, epoch: 1, position: this.entries[log]!.length };
  }

  open(start: string | SnapshotCut = cutAt(this.current!.map(() => 0), 0, 0)): LogReader {
    return new LogReader(start, this, codec);
  }
  /** The changes up to the next point. */
  async next(reader: LogReader): Promise<string> {
    const sink = new TextSink();
    let isDone = false;
    await Promise.all([reader.next(sink).finally(() => isDone = true), this.clock.until(() => isDone)]);
    return sink.take();
  }
  /** The changes until the reader is current, with a bar at each point. */
  async catchUp(reader: LogReader): Promise<string> {
    const points = [await this.next(reader)];
    while (!reader.isCurrent && points.length < 10) points.push(await this.next(reader));
    return points.join(" | ").trim();
  }
}

function cutAt(positions: number[], from = 10, to = 20, epoch = 1): SnapshotCut {
  const prefixes = positions.map((position, log) => ({ log, epoch, position }));
  return { prefixes, from: START + from, to: START + to };
}
const never = (reason: string): LogAnswer => ({ type: "none", isFinal: true, reason });

Deno.test("LogReader merges the logs, and asks for their ends once per round", async () => {
  const logs = new Logs("1 a1, 300 a2", "2 b1");
  const reader = logs.open();
  assertEquals(await logs.catchUp(reader), "a1, b1, | a2, |");
  assertEquals([reader.time - START, logs.endReads, logs.clock.now()], [4999, 1, 1000]);
  logs.entries[1]!.push(...entriesOf("4999 b2"));
  assertEquals([await logs.catchUp(reader), logs.endReads], ["b2,", 2]);
});

Deno.test("LogReader resumes at a cursor, without the finishes that it has passed on early", async () => {
  const logs = new Logs("2 a1 commit:T", "1 prepare:T, 500 c1, 501 b1 finish:T");
  const reader = logs.open();
  assertEquals(await logs.next(reader), "a1 b1,");
  assertEquals(JSON.parse(reader.cursor), [START + 2, [0, 1, 1], [1, 1, 1, 3]]);
  assertEquals(reader.isAt(cutAt([1, 1])), false);
  assertEquals(await logs.catchUp(logs.open(reader.cursor)), "c1, |");
});

Deno.test("LogReader reports an invalid cursor as a gap", () => {
  for (const cursor of ["", "{}", "[]", "[1,[0,1]]", "[1,[0,1,-1]]", "[1.5]"]) {
    assertThrows(() => new Logs().open(cursor), FeedGap, "the cursor is invalid");
  }
});

Deno.test("LogReader delays an entry from the future by one round", async () => {
  const logs = new Logs("9000 a1");
  const reader = logs.open();
  assertEquals([await logs.catchUp(reader), await logs.catchUp(reader)], ["", "a1,"]);
});

Deno.test("LogReader reports a gap if the clock was set back by over a minute", async () => {
  const logs = new Logs("");
  const reader = logs.open();
  await logs.catchUp(reader);
  logs.clock.jumpWall(-60_000);
  await logs.catchUp(reader);
  logs.clock.jumpWall(-10);
  await assertRejects(() => logs.next(reader), FeedGap, "set back");
});

Deno.test("LogReader retries for 5 s without a quorum, and can continue later", async () => {
  const logs = new Logs("1 a1");
  const reader = logs.open();
  logs.current = undefined;
  const error = await assertRejects(() => logs.next(reader), Error, "no quorum");
  assertEquals([error instanceof FeedGap, Math.floor(logs.clock.now() / 1000)], [false, 6]);
  logs.clock.after(300, () => logs.current = [0]);
  assertEquals(await logs.next(reader), "a1,");
});

Deno.test("LogReader asks nothing once it is closed", async () => {
  const logs = new Logs("1 a1");
  const reader = logs.open();
  reader.close();
  await assertRejects(() => logs.next(reader));
  assertEquals(logs.endReads, 0);
});

const refusals: readonly (readonly [name: string, answers: LogAnswer[], reason: string, seconds: number])[] = [
  ["with the first reason if all nodes refuse", [never(""), never("dropped"), never("other")], "dropped", 0],
  ["if no node knows the log", [never("")], "from before a ring change or restart", 0],
  ["after 10 s if a node may still get the entries", [NOT_YET, never("dropped")], "no node has the next changes", 10],
];
for (const [name, answers, reason, seconds] of refusals) {
  Deno.test(`LogReader reports a gap ${name}`, async () => {
    const logs = new Logs("1 a1");
    [logs.refusals, logs.hasAnswers] = [answers, false];
    await assertRejects(() => logs.next(logs.open()), FeedGap, reason);
    assertEquals(Math.floor((logs.clock.now() - 1000) / 1000), seconds);
  });
}

Deno.test("LogReader asks the next node after a refusal", async () => {
  const logs = new Logs("1 a1");
  logs.refusals = [never("dropped"), NOT_YET];
  assertEquals(await logs.next(logs.open()), "a1,");
});

Deno.test("LogReader waits 10 s for the rest of a transaction", async () => {
  const logs = new Logs("2 a1 commit:T", "1 prepare:T");
  await assertRejects(() => logs.next(logs.open()), FeedGap, "hasn't reached all shards");
  logs.clock.after(9_000, () => logs.entries[1]!.push(...entriesOf("3 b1 finish:T")));
  assertEquals(await logs.next(logs.open()), "a1 b1,");
});

Deno.test("LogReader reads ahead only in the log that is furthest behind", async () => {
  const logs = new Logs("50 a1 commit:T, 51 a2, 52 a3", "1 prepare:T, 55 c1, 56 b1 finish:T", "60 d1, 61 d2");
  assertEquals(await logs.next(logs.open()), "a1 b1, a2, a3, c1, d1, d2,");
  assertEquals(logs.asked, [0, 1, 2, 1, 0, 0, 1, 2]);
});

Deno.test("LogReader limits what it reads ahead since the last point", async () => {
  const many = (from: number, step: number) => Array.from({ length: 30 }, (_, i) => `${from + i * step} c1`).join(", ");
  const read = async (other: string) => {
    const logs = new Logs("4001 a1 commit:T", other);
    logs.aheadBytesMax = 20 * entriesOf("1 c1")[0]!.length;
    const reader = logs.open();
    while (reader.time < START + 4001) await logs.next(reader);
  };
  await read(`${many(1, 110)}, 4000 prepare:T, 4002 c1, 4003 finish:T`);
  await assertRejects(() => read(`4000 prepare:T, ${many(4002, 1)}, 4100 finish:T`), FeedGap, "too many writes");
});

Deno.test("LogReader reads an ended log to its end, and then its successors", async () => {
  const logs = new Logs("1 a1, 2 a2", "3 b1", "4 c1");
  const reader = logs.open(cutAt([0], 0, 0));
  [logs.current, logs.refusals, logs.hasAnswers] = [[1, 2], [NOT_YET], false];
  logs.clock.after(50, () => logs.hasAnswers = true);
  assertEquals(await logs.catchUp(reader), "a1, a2, b1, c1, |");
  assertEquals(JSON.parse(reader.cursor).slice(1), [[1, 1, 1], [2, 1, 1]]);
});

Deno.test("LogReader keeps the end that it has learned for an ended log", async () => {
  const logs = new Logs("1 a1, 500 a2", "");
  const reader = logs.open(cutAt([0], 0, 0));
  logs.current = [1];
  await logs.next(reader);
  await assertRejects(() => reader.aimAt(cutAt([2])), Error, "the ring changed");
  assertEquals([await logs.catchUp(reader), logs.asked], ["a2, |", [0, 0, 1]]);
});

Deno.test("LogReader stops exactly at a cut, whatever the times of the entries are", async () => {
  const logs = new Logs("1 a1, 900 a2, 901 a3", "2 b1, 3 b2");
  const [reader, cut] = [logs.open(), cutAt([2, 1])];
  await reader.aimAt(cut);
  assertEquals([reader.isCurrent, reader.isAt(cut)], [false, false]);
  assertEquals(await logs.catchUp(reader), "a1, b1, a2,");
  assertEquals([reader.isAt(cut), reader.isAt(cutAt([1, 2])), reader.time], [true, false, cut.to]);
});

for (
  const [name, cut] of [
    ["of another epoch", cutAt([1, 1], 10, 20, 2)],
    ["with uncommitted entries", cutAt([1, 3])],
    ["that it has passed", cutAt([0, 1])],
    ["that lacks a log", cutAt([1])],
  ] as const
) {
  Deno.test(`LogReader refuses a cut ${name}`, async () => {
    const reader = new Logs("1 a1, 2 a2", "1 b1, 2 b2").open(cutAt([1, 1]));
    await assertRejects(() => reader.aimAt(cut), Error, "changed while the snapshot began");
  });
}
