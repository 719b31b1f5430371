/**
 * The time per request from its bytes to those of its reply, without a network: two racks with fake replicas, and 500
 * clients with 16 requests in flight each, enough that the state of a request leaves the CPU caches before its reply.
 *
 *     deno run -A tests/bench/pipeline_bench.ts
 *
 * Prints nanoseconds per request: minimum and median of 9 samples after a warm-up.
 */
import type { Replica } from "../../core/contracts/replica.ts";
import { ByteWriter, encode } from "../../core/lib/bytes.ts";
import { ClientReplyQueue } from "../../core/net/client_reply_queue.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { Reply, ReplyKind, type ReplySink } from "../../core/pipeline/reply.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { buildTopology } from "../../core/ring/topology.ts";
import { SystemClock } from "../../core/system/clock.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { clientView } from "../support/client_view.ts";
import { queueParts } from "../support/queue_parts.ts";
import { testCoordinator } from "../support/test_coordinator.ts";
import { TestNodeView } from "../support/test_node_view.ts";
import { testRequestStats } from "../support/test_request_stats.ts";
import { median } from "./estimate.ts";

const CLIENTS = 500;
const DEPTH = 16;
const ROUNDS = 20;
const WARM_UP_ROUNDS = 60;
const SAMPLES = 9;

/** Keeps requests until `answerAll` replies to them. */
class FakeReplica implements Replica {
  readonly up = true;
  readonly legacy = false;
  count = 0;
  readonly #sinks: ReplySink[] = [];
  readonly #targets: number[] = [];
  constructor(readonly name: string) {}

  send(_request: Request, sink: ReplySink, target: number): void {
    this.#sinks[this.count] = sink;
    this.#targets[this.count++] = target;
  }
  answerAll(reply: Reply): void {
    for (let i = 0; i < this.count; i++) this.#sinks[i]!.onReply(this.#targets[i]!, reply);
    this.count = 0;
  }
}

class Output extends ByteWriter {
  scheduleFlush(): void {}
  delayFlush(): void {}
}

/** `bytes` are sent `DEPTH` times, and `answer` is the reply of each replica that gets a request. */
function measure(name: string, racks: 1 | 2, level: Consistency, bytes: Uint8Array, answer: Uint8Array): void {
  const protocol = new RedisProtocol();
  const self = { name: "a", host: "127.0.0.1", port: 1, rack: "rack1", datacenter: "dc1", tokens: [0] };
  const topology = buildTopology(
    1,
    self,
    racks === 1 ? [] : [{ ...self, name: "b", host: "127.0.0.2", rack: "rack2" }],
  );
  const replicas = [new FakeReplica("a"), new FakeReplica("b")].slice(0, racks);
  const { coordinator, stats } = testCoordinator(protocol, topology, replicas, { read: level, write: level });
  const node = new TestNodeView(new SystemClock(), silentLogger);
  const parser = protocol.createRequestParser({ maxRequestBytes: 1024 }, protocol.createSession(true));
  const parts = queueParts(protocol, { early: coordinator.earlyReplies, retries: coordinator.retries });
  const requestStats = testRequestStats(protocol, node);
  const clients = Array.from({ length: CLIENTS }, () => {
    const out = new Output(4096);
    const session = protocol.createSession(true);
    const owner = { remote: "", onSpace() {} };
    const replies = new ClientReplyQueue(requestStats, parser.request, session, out, owner, parts);
    return { ...clientView(session), replies, stats, out, end() {}, watchedKeys: undefined, receivedBytes: 0 };
  });
  const reply = new Reply().set(answer, 0, answer.length, ReplyKind.Value);
  const run = (rounds: number) => {
    for (; rounds > 0; rounds--) {
      for (const client of clients) {
        for (let i = 0; i < DEPTH; i++) {
          for (let start = 0; start < bytes.length;) {
            start = parser.parse(bytes, start, bytes.length);
            coordinator.submit(parser.request, client);
          }
        }
      }
      for (const replica of replicas) replica.answerAll(reply);
      for (const { out } of clients) out.clear();
    }
  };
  run(WARM_UP_ROUNDS);
  const samples = Array.from({ length: SAMPLES }, () => {
    const start = performance.now();
    run(ROUNDS);
    return (performance.now() - start) / (ROUNDS * CLIENTS * DEPTH) * 1e6;
  });
  console.log(`${name.padEnd(16)} ${Math.min(...samples).toFixed(0)} ${median(samples).toFixed(0)}`);
}

const get = encode("*2\r\n$3\r\nGET\r\n$16\r\nkey:000000000000\r\n");
const set = encode("*3\r\n$3\r\nSET\r\n$16\r\nkey:000000000000\r\n$3\r\nxxx\r\n");
measure("GET, dc_one", 2, Consistency.One, get, encode("$3\r\nxxx\r\n"));
measure("SET, dc_one", 2, Consistency.One, set, encode("+OK\r\n"));
const setEx = encode("*5\r\n$3\r\nSET\r\n$16\r\nkey:000000000000\r\n$3\r\nxxx\r\n$2\r\nEX\r\n$4\r\n1000\r\n");
measure("SET EX, dc_one", 2, Consistency.One, setEx, encode("+OK\r\n"));
measure("GET, dc_quorum", 2, Consistency.Quorum, get, encode("$3\r\nxxx\r\n"));
measure("SET, dc_quorum", 2, Consistency.Quorum, set, encode("+OK\r\n"));
measure(
  "MULTI INCR EXEC",
  1,
  Consistency.One,
  encode("*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$16\r\nkey:000000000000\r\n*1\r\n$4\r\nEXEC\r\n"),
  encode("*1\r\n:1\r\n"),
);
