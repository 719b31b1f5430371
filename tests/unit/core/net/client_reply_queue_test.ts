import { assert, assertEquals } from "@std/assert";
import type { Protocol } from "../../../../core/frontend/protocol.ts";
import { decode, encode } from "../../../../core/lib/bytes.ts";
import { RingBuffer } from "../../../../core/lib/ring_buffer.ts";
import { ClientReplyQueue, PendingRequests } from "../../../../core/net/client_reply_queue.ts";
import { readText, type Request } from "../../../../core/pipeline/request.ts";
import type { Session } from "../../../../core/pipeline/session.ts";
import { SlowLog } from "../../../../core/stats/slow_log.ts";
import { RedisProtocol } from "../../../../protocols/redis/protocol/mod.ts";
import { CollectedOutput } from "../../../support/collected_output.ts";
import { LineProtocol, lineRequest } from "../../../support/line_protocol.ts";
import fc from "../../../support/properties.ts";
import { queueParts } from "../../../support/queue_parts.ts";
import { QueuedRequest } from "../../../support/queued_request.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";
import { SimClock } from "../../../support/sim_clock.ts";
import { TestNodeView } from "../../../support/test_node_view.ts";
import { testRequestStats } from "../../../support/test_request_stats.ts";

/** The queue of one client. `ask` adds a request; `here` answers one at once. */
function setUp(protocol: Protocol = new RedisProtocol()) {
  const node = new TestNodeView(new SimClock(), new RecordingLogger(), protocol);
  node.metrics.slowLog.slowerThanUs = 1000;
  const requestStats = testRequestStats(protocol, node);
  const session: Session = protocol.createSession(true);
  const parser = protocol.createRequestParser({ maxRequestBytes: 1 << 20 }, session);
  const out = new CollectedOutput();
  const time = { now: 0, begunAt: 0 };
  const owner = { remote: "10.0.0.1:5000", onSpace() {} };
  const parts = queueParts(protocol, { time });
  const queue = new ClientReplyQueue(requestStats, parser.request, session, out, owner, parts);
  const parse = (line: string) => {
    const bytes = encode(line + "\r\n");
    assertEquals(parser.parse(bytes, 0, bytes.length), bytes.length, line);
  };
  const ask = (line: string) => {
    parse(line);
    return new QueuedRequest(queue);
  };
  const here = (line: string, answer: string, durationUs = 0) => {
    parse(line);
    const from = out.length;
    out.text(answer);
    queue.answered(from, durationUs);
  };
  const { commandStats, slowLog } = requestStats;
  return {
    queue,
    out,
    time,
    session,
    ask,
    here,
    slowLog,
    commandStats,
    calls: () =>
      commandStats.list().map(({ name, calls, rejected, failed, latencyUs }) =>
        `${name} ${calls} ${rejected} ${failed} ${latencyUs?.sum ?? 0}`
      ),
    slow: () =>
      slowLog.newest(100).map(({ durationUs, args }) => `${durationUs} ${args.map((arg) => decode(arg)).join(" ")}`),
  };
}

Deno.test("ClientReplyQueue records calls and latency by command", () => {
  const { time, ask, here, calls } = setUp();
  const [first, second] = [ask("GET a"), ask("SET a b")];
  time.now = 0.25;
  second.reply("+OK\r\n");
  time.now = 0.5;
  first.reply("$1\r\nx\r\n");
  here("PING", "+PONG\r\n");
  here("ECHO x", "$1\r\nx\r\n", 30);
  assertEquals(calls().toSorted(), ["echo 1 0 0 30", "get 1 0 0 500", "ping 1 0 0 0", "set 1 0 0 500"]);
});

Deno.test("ClientReplyQueue logs slow requests with their arguments and client", () => {
  const { time, ask, session, slowLog, slow } = setUp();
  const [first, second] = [ask("GET fast"), ask("SET slow value")];
  time.now = 0.999;
  first.reply("$-1\r\n");
  time.now = 1;
  Object.assign(session, { name: "worker" });
  second.reply("+OK\r\n");
  assertEquals(slow(), ["1000 SET slow value"]);
  assertEquals(slowLog.list().map(({ client, client_name }) => [client, client_name]), [["10.0.0.1:5000", "worker"]]);
});

Deno.test("ClientReplyQueue distinguishes requests from messages in its statistics, log and traces", () => {
  const { queue, out, time, ask, slow, calls } = setUp();
  const ended: string[] = [];
  const message = encode("message\r\n");
  const requests = Array.from({ length: 30 }, (_, i) => {
    if (i % 10 === 5) queue.watch({ end: () => void ended.push(`${i}`) });
    const request = ask(`GET ${i}${"x".repeat(i * 4)}`);
    queue.pushMessage(message, message.length);
    return request;
  });
  time.now = 1;
  for (const [i, request] of requests.entries()) {
    request.reply(`$1\r\n${i % 10}\r\n`);
    assertEquals(ended.length, Math.floor((i + 5) / 10));
  }
  const lines = requests.map((_, i) => `$1\r\n${i % 10}\r\nmessage\r\n`);
  assertEquals([out.sent, queue.count], [lines.join(""), 0]);
  assertEquals([calls(), slow().length], [["get 30 0 0 30000"], 30]);
  assertEquals(slow().toReversed().map((line) => line.length), requests.map((_, i) => `1000 GET ${i}`.length + i * 4));
});

Deno.test("ClientReplyQueue.close() logs slow requests that are still pending", () => {
  const { queue, time, ask, slow, calls } = setUp();
  ask("GET hanging");
  time.now = 3000;
  queue.close();
  assertEquals([slow(), calls()], [["3000000 GET hanging"], ["get 1 0 0 3000000"]]);
});

Deno.test("ClientReplyQueue logs slow requests that the node answers itself", () => {
  const { here, slow } = setUp();
  here("CLIENT LIST", "$0\r\n\r\n", 1500);
  here("CLIENT LIST", "$0\r\n\r\n", 900);
  assertEquals(slow(), ["1500 CLIENT LIST"]);
});

Deno.test("ClientReplyQueue logs nothing while the slow log is off, and everything at a threshold of 0", () => {
  const { time, ask, here, slowLog, slow } = setUp();
  slowLog.slowerThanUs = -1;
  const first = ask("GET a");
  time.now = 9000;
  first.reply("$-1\r\n");
  assertEquals(slow(), []);
  slowLog.slowerThanUs = 0;
  ask("GET b").reply("$-1\r\n");
  here("PING", "+PONG\r\n");
  assertEquals(slow(), ["0 PING", "0 GET b"]);
});

Deno.test("ClientReplyQueue logs the command name if the arguments weren't kept", () => {
  const { time, ask, slowLog, slow } = setUp();
  Object.assign(slowLog, { textBytesMax: 0 });
  const slot = ask("GET a");
  time.now = 2;
  slot.reply("$-1\r\n");
  assertEquals(slow(), ["2000 get ... (arguments not recorded)"]);
});

Deno.test("ClientReplyQueue logs no passwords", () => {
  const { here, slowLog, slow } = setUp();
  slowLog.slowerThanUs = 0;
  here("AUTH hush", "+OK\r\n");
  here("HELLO 3 AUTH default hush", "+OK\r\n");
  here("CONFIG SET maxclients 5 requirepass hush", "+OK\r\n");
  assertEquals(slow(), [
    "0 CONFIG SET maxclients 5 requirepass (redacted)",
    "0 HELLO 3 AUTH (redacted) (redacted)",
    "0 AUTH (redacted)",
  ]);
});

Deno.test("ClientReplyQueue counts error replies as failed calls, and by error name", () => {
  const { ask, here, calls, commandStats } = setUp();
  const [first, second] = [ask("GET a"), ask("GET b")];
  second.reply("-WRONGTYPE Operation against a key\r\n");
  first.reply("-ERR Storage: timeout\r\n");
  here("CONFIG SET x y", "-ERR no setting x\r\n");
  ask("GET c").reply("$-1\r\n");
  assertEquals(calls().toSorted(), ["config|set 1 0 1 0", "get 3 0 2 0"]);
  assertEquals([...commandStats.errors()], [["ERR", 2], ["WRONGTYPE", 1]]);
});

Deno.test("ClientReplyQueue counts refused requests as rejected, and doesn't log them", () => {
  const { ask, here, slowLog, slow, calls, commandStats } = setUp();
  slowLog.slowerThanUs = 0;
  here("GET", "-ERR wrong number of arguments for 'get' command\r\n");
  here("NOSUCH", "-ERR unknown command 'NOSUCH'\r\n");
  here("CONFIG NOSUCH", "-ERR unknown subcommand 'NOSUCH'\r\n");
  here("MIGRATE", "-ERR MIGRATE: this command acts on one datastore\r\n");
  here("CONFIG GET maxclients", "-NOAUTH Authentication required.\r\n");
  // The same behind a pending request.
  const first = ask("GET a");
  const second = ask("SET k");
  second.reply("-ERR wrong number of arguments for 'set' command\r\n");
  first.reply("$-1\r\n");
  assertEquals(slow(), ["0 GET a"]);
  assertEquals(calls().toSorted(), ["config|get 0 1 0 0", "get 1 1 0 0", "migrate 0 1 0 0", "set 0 1 0 0"]);
  assertEquals([...commandStats.errors()], [["ERR", 5], ["NOAUTH", 1]]);
});

Deno.test("ClientReplyQueue.emit() of an empty reply counts no error", () => {
  const { ask, calls, out } = setUp();
  const [first, second] = [ask("GET a"), ask("GET b")];
  second.reply("");
  first.reply("-ERR x\r\n");
  assertEquals([calls(), out.sent], [["get 2 0 1 0"], "-ERR x\r\n"]);
});

const TEXT_BYTES_MAX = 16 * 1024;

function slowLog(): SlowLog {
  return new SlowLog(new LineProtocol(), new SimClock(), { now: 0 }, { slowerThanUs: 10_000, lengthMax: 10 });
}
function requestOf(size: number, number: number): Request {
  return lineRequest(`put ${number} ${"v".repeat(size)}`);
}
/** Pending requests in a ring of their own. */
class RequestRing {
  readonly #ring = new RingBuffer((capacity) => this.pending.grow(capacity));
  readonly pending: PendingRequests;

  constructor(log: SlowLog) {
    this.pending = new PendingRequests(this.#ring, log);
  }
  push(row: number, request: Request): void {
    this.pending.set(this.#ring.append(), row, request);
  }
  shift(): void {
    this.pending.shift();
    this.#ring.removeHead();
  }
  close(): void {
    while (this.#ring.count > 0) this.shift();
    this.pending.close();
  }
}
const textOf = (pending: PendingRequests) =>
  pending.start < 0
    ? undefined
    : readText(pending.bytes, pending.start, pending.argCount).map((arg) => decode(arg)).join(" ");

Deno.test("PendingRequests returns rows and arguments in order, within its limit", async () => {
  const step = fc.record({ push: fc.boolean(), size: fc.oneof(fc.nat(60), fc.nat(400)) });
  await fc.assert(fc.property(fc.array(step, { maxLength: 400 }), (steps) => {
    const log = slowLog();
    const requests = new RequestRing(log);
    const { pending } = requests;
    const expected: { row: number; text: string }[] = [];
    let number = 0;
    const take = () => {
      const { row, text } = expected.shift()!;
      assertEquals(pending.row, row);
      assertEquals(textOf(pending), text);
      requests.shift();
    };
    for (const { push, size } of steps) {
      if (!push && expected.length > 0) take();
      else if (expected.length < 60) {
        const shown = size > 128 ? `${"v".repeat(128)}... (${size - 128} more bytes)` : "v".repeat(size);
        requests.push(number % 200, requestOf(size, number));
        expected.push({ row: number % 200, text: `put ${number} ${shown}`.trimEnd() });
        number++;
      }
      assert(log.textBytes <= TEXT_BYTES_MAX);
    }
    while (expected.length > 0) take();
    pending.close();
    assertEquals(log.textBytes, 0);
  }));
});

Deno.test("PendingRequests.set() beyond the limit keeps only the command", () => {
  const log = slowLog();
  const requests = new RequestRing(log);
  const { pending } = requests;
  const count = 1000;
  for (let i = 0; i < count; i++) requests.push(i, requestOf(100, i));
  assert(log.textBytes <= TEXT_BYTES_MAX);
  let kept = 0;
  for (let i = 0; i < count; i++) {
    assertEquals(pending.row, i);
    const text = textOf(pending);
    if (text !== undefined) {
      assertEquals(text, `put ${i} ${"v".repeat(100)}`);
      kept++;
    }
    requests.shift();
  }
  assert(kept > 100 && kept < count, `${kept} texts were kept`);
  assert(log.textBytes <= 4096, "unused memory is kept");
});

Deno.test("PendingRequests of all clients share a limit", () => {
  const log = slowLog();
  Object.assign(log, { textBytesMax: 20 * 1024 });
  const clients = Array.from({ length: 50 }, () => new RequestRing(log));
  for (const requests of clients) for (let i = 0; i < 30; i++) requests.push(1, requestOf(100, i));
  assert(log.textBytes <= 20 * 1024);
  assert(clients.some(({ pending }) => pending.start < 0));
  for (const requests of clients) requests.close();
  assertEquals(log.textBytes, 0);
});

Deno.test("PendingRequests.set() keeps no arguments while the slow log is off", () => {
  const log = slowLog();
  const requests = new RequestRing(log);
  const { pending } = requests;
  requests.push(1, requestOf(1, 1));
  log.slowerThanUs = -1;
  requests.push(2, requestOf(1, 2));
  log.slowerThanUs = 0;
  requests.push(3, requestOf(1, 3));
  const seen: (string | undefined)[] = [];
  for (let i = 0; i < 3; i++) {
    seen.push(textOf(pending));
    requests.shift();
  }
  assertEquals(seen, ["put 1 v", undefined, "put 3 v"]);
});
