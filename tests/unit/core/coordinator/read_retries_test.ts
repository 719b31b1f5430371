import { assertEquals, assertNotEquals } from "@std/assert";
import { type Replica, SendFlags } from "../../../../core/contracts/replica.ts";
import { ReadRetries } from "../../../../core/coordinator/read_retries.ts";
import { NO_RETRY } from "../../../../core/frontend/reply_queue.ts";
import { decode } from "../../../../core/lib/bytes.ts";
import { Failure, FailureKind, type ReplySink } from "../../../../core/pipeline/reply.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import { Stats } from "../../../../core/stats/stats.ts";
import { Tick } from "../../../../core/system/clock.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { lineReply } from "../../../support/line_protocol.ts";
import { RecordingSink } from "../../../support/recording_sink.ts";
import { redisRequest } from "../../../support/redis_request.ts";
import { SimClock } from "../../../support/sim_clock.ts";

class CountingReplica implements Replica {
  readonly got: string[] = [];
  readonly metadata: unknown[] = [];
  /** Of its last request. */
  sink: ReplySink | undefined;
  /** It fails each request before `send` returns. */
  refuses = false;
  constructor(readonly name: string, public up: boolean) {}
  send(request: Request, sink: ReplySink, target: number, flags: number): void {
    this.got.push(decode(request.bytes, request.start, request.end));
    this.sink = sink;
    this.metadata.push([request.command.name, request.affinity, request.replyFormat, flags, target]);
    if (this.refuses) sink.onFailure(target, down(this.name));
  }
}

const down = (name: string) => new Failure(FailureKind.NotConnected, "Peer", `${name} is down`);
const lost = down("r0");
const allDown = (count: number) =>
  `Dynomite: read needs 1 of ${count} racks, 0 answered: ` +
  Array.from({ length: count }, (_, i) => `r${i} is down`).join(", ");

function setUp(...up: boolean[]) {
  const stats = new Stats();
  const reads = new ReadRetries(new RedisProtocol(), stats);
  const replicas = up.map((isUp, i) => new CountingReplica(`r${i}`, isUp));
  return { stats, reads, replicas, sink: new RecordingSink() };
}

Deno.test("ReadRetries.retry() tries each other candidate that is up, once", () => {
  const { stats, reads, replicas, sink } = setUp(true, true, false, true);
  const retry = reads.add(redisRequest("GET", "k"), [0, 1, 2, 3], 0, replicas);
  assertEquals(reads.retry(retry, lost, sink, 7), true);
  for (const [target, at] of [[~1, 1], [~2, 3]] as const) replicas[at]!.sink!.onFailure(target, down(`r${at}`));
  assertEquals(replicas.map(({ got }) => got.length), [0, 1, 0, 1]);
  assertEquals([sink.calls, stats.retried_reads], [[`7! ${allDown(4)}`], 2]);
});

Deno.test("ReadRetries.retry() fails the read without another candidate that is up, and after a timeout", () => {
  const { reads, replicas, sink, stats } = setUp(true, false, false);
  for (const at of [0, 2]) {
    const retry = reads.add(redisRequest("GET", "k"), [0, 1, 2], at, replicas);
    assertEquals(reads.retry(retry, lost, sink, at), true);
  }
  replicas[1]!.up = true;
  const retry = reads.add(redisRequest("GET", "k"), [0, 1, 2], 0, replicas);
  assertEquals(reads.retry(retry, new Failure(FailureKind.Timeout, "Peer", "late"), sink, 1), true);
  assertEquals([stats.retried_reads, sink.calls], [0, [
    `0! ${allDown(3)}`,
    "2! Dynomite: read needs 1 of 3 racks, 0 answered: r0 was not tried, r1 is down, r2 is down",
    "1! Dynomite: read needs 1 of 3 racks, 0 answered: r0 timed out, r1 was not tried, r2 is down",
  ]]);
});

Deno.test("ReadRetries.add() copies the request, of any length", () => {
  for (const length of [1, 80, ...Array.from({ length: 12 }, (_, i) => 83 + i), 1000, 100_000]) {
    const { reads, replicas, sink } = setUp(true, true);
    const request = redisRequest("GET", "k".repeat(length));
    request.affinity = 2 ** 30;
    request.replyFormat = 1;
    const bytes = decode(request.bytes, request.start, request.end);
    const retry = reads.add(request, [0, 1], 0, replicas);
    request.bytes.fill(0);
    assertEquals(reads.retry(retry, lost, sink, 5), true);
    assertEquals(replicas[1]!.got, [bytes]);
    assertEquals(replicas[1]!.metadata, [["get", 2 ** 30, 1, SendFlags.None, ~1]]);
  }
});

Deno.test("ReadRetries.retry() returns false when the read has failed at all replicas", () => {
  const { reads, replicas } = setUp(true, true, true);
  for (const replica of replicas) replica.refuses = true;
  for (let round = 0; round < 2; round++) {
    const retry = reads.add(redisRequest("GET", "k"), [0, 1, 2], 0, replicas);
    const failures: string[] = [];
    const sink: ReplySink = {
      onReply: () => false,
      onFailure(target, failure) {
        if (reads.retry(retry, failure, sink, target)) return;
        failures.push(failure.toString());
        reads.release(retry);
      },
    };
    sink.onFailure(0, lost);
    assertEquals(failures, [allDown(3)]);
  }
  assertEquals([replicas.map(({ got }) => got.length), reads.count], [[0, 2, 2], 0]);
});

Deno.test("ReadRetries limits the time of a read from its start, also if the clock wraps", () => {
  const { replicas, sink } = setUp(true, true);
  const clock = new SimClock(2 ** 31 - 3000);
  const reads = new ReadRetries(new RedisProtocol(), new Stats(), {
    tick: new Tick(clock),
    clock,
    limitMs: () => 5000,
  });
  const [failed, silent] = [1, 2].map(() => reads.add(redisRequest("GET", "k"), [0, 1], 0, replicas));
  clock.advance(4000);
  assertEquals(reads.retry(failed!, lost, sink, 1), true);
  assertEquals(reads.hedge(silent!, sink, 2), replicas[1]!.sink);
  clock.advance(999);
  assertEquals(sink.calls, []);
  clock.advance(1);
  assertEquals(sink.calls, [
    "1! Dynomite: read needs 1 of 2 racks, 0 answered: r0 is down, r1 timed out",
    "2! Dynomite: read needs 1 of 2 racks, 0 answered: r0 timed out, r1 timed out",
  ]);
  const late = reads.add(redisRequest("GET", "k"), [0, 1], 0, replicas);
  clock.advance(5000);
  assertEquals([reads.hedge(late, sink, 3), reads.retry(late, lost, sink, 3)], [undefined, true]);
});

Deno.test("ReadRetries.release() ends a hedged read: its number is used again", () => {
  const { replicas, sink } = setUp(true, true, true);
  const clock = new SimClock();
  const reads = new ReadRetries(new RedisProtocol(), new Stats(), {
    tick: new Tick(clock),
    clock,
    limitMs: () => 5000,
  });
  const retry = reads.add(redisRequest("GET", "k"), [0, 1, 2], 0, replicas);
  reads.hedge(retry, sink, 1);
  reads.release(retry);
  assertEquals(clock.timerCount, 0);
  assertEquals(replicas[1]!.sink!.onReply(1, lineReply("value")), false);
  assertEquals([sink.calls, replicas[2]!.got], [[], []]);
});

Deno.test("ReadRetries.release() frees the record for another read", () => {
  const { reads, replicas, sink } = setUp(true, true);
  const first = reads.add(redisRequest("GET", "x".repeat(10_000)), [0, 1], 0, replicas);
  reads.release(first);
  assertEquals(reads.count, 0);
  assertEquals(reads.add(redisRequest("GET", "b"), [0, 1], 0, replicas), first);
  reads.retry(first, lost, sink, 0);
  assertEquals(replicas[1]!.got, ["*2\r\n$3\r\nGET\r\n$1\r\nb\r\n"]);
});

Deno.test("ReadRetries has room for 65536 reads", () => {
  const { reads, replicas, sink } = setUp(true, true);
  const keep = (key: string) => reads.add(redisRequest("GET", key), [0, 1], 0, replicas);
  const retries = Array.from({ length: 65_536 }, (_, i) => keep(`key${i}`));
  assertEquals([new Set(retries).size, reads.count], [65_536, 65_536]);
  assertEquals(keep("one more"), NO_RETRY);
  for (const i of [0, 63, 64, 65_535]) {
    reads.retry(retries[i]!, lost, sink, 0);
    assertEquals(replicas[1]!.got.at(-1)!.split("\r\n")[4], `key${i}`);
  }
  reads.release(retries[40_000]!);
  assertNotEquals(keep("now"), NO_RETRY);
});
