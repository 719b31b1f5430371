import { assertEquals, assertMatch } from "@std/assert";
import { SLOT, type StallReport } from "../../../../../core/contracts/request_guard.ts";
import { LOCKS_DATABASE } from "../../../../../core/effects/locks.ts";
import { decode } from "../../../../../core/lib/bytes.ts";
import { exitMsOf } from "../../../../../core/node/stalls/guarded_cluster.ts";
import { SERVER_REPORT_MS, StallGuard } from "../../../../../core/node/stalls/stall_guard.ts";
import { readWords } from "../../../../../core/node/stalls/subject.ts";
import { KEEP_MS, PROOF_MS, SUSPECTS_MAX } from "../../../../../core/node/stalls/suspects.ts";
import type { Request } from "../../../../../core/pipeline/request.ts";
import { createRedis } from "../../../../../protocols/redis/datastore.ts";
import type { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { transactionOf } from "../../../../../protocols/redis/session/transaction.ts";
import { resolvedRequest } from "../../../../../protocols/redis/wire/build_request.ts";

const STALLED = "10.0.0.1:8101";
const SCRIPT = "return 1";
const HASH = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";

function setUp() {
  const protocol = createRedis().protocol as RedisProtocol;
  const memory = new SharedArrayBuffer(SLOT.bytes);
  const world = {
    now: 0,
    down: new Set<string>(),
    stopped: new Set<string>(),
    isRecorder: true,
    waiting: new Map<string, Request>(),
  };
  const [events, slowLog, reports]: [string[], string[], Omit<StallReport, "address">[]] = [[], [], []];
  const guard = new StallGuard({
    protocol,
    clock: { now: () => world.now, wall: () => world.now },
    cluster: {
      settings: { address: "10.0.0.2:8101", peers: [STALLED], reportMs: 333, exitMs: 0 },
      isDown: (address) => world.down.has(address),
      hasStopped: (address) => world.stopped.has(address),
      isComplete: () => world.down.size === 0,
      isRecorder: () => world.isRecorder,
      findClient: (test) => [...world.waiting].find(([, request]) => test(request))?.[0] ?? "",
    },
    events: { record: (_, text, client) => void events.push(`${text} by ${client}`) },
    slowLog: {
      thresholdUs: 10_000,
      addExecution: (us, args) => slowLog.push(`${us} ${args.map((arg) => decode(arg)).join(" ")}`) - 1,
      setClient: (id, client) => void (slowLog[id] += ` by ${client}`),
    },
    watchdog: { memory, beat() {}, report: (report) => void reports.push(report) },
  });
  const request = (...words: string[]) => resolvedRequest(protocol.table, words);
  return {
    guard,
    world,
    events,
    slowLog,
    reports,
    request,
    transaction: (...commands: Request[]) => transactionOf(protocol.table, commands[0]!, commands),
    report: (subject: readonly string[], others: Partial<StallReport> = {}) =>
      guard.receive({
        stall: "1",
        address: STALLED,
        state: "running",
        isFatal: false,
        subject,
        ms: 400,
        client: "",
        ...others,
      }),
    isRefused: (...words: string[]) => guard.refusalOf(request(...words)) !== undefined,
    /** What the watchdog sees: the client and the subject of the running request. */
    running() {
      const [integers, bytes] = [new Int32Array(memory), new Uint8Array(memory)];
      if (integers[SLOT.sequence]! % 2 === 0) return undefined;
      const client = readWords(bytes, SLOT.clientOffset, SLOT.clientOffset + 1);
      return [...client, ...readWords(bytes, SLOT.subjectOffset, integers[SLOT.end]!)];
    },
  };
}

Deno.test("StallGuard.enter() names the command, its script and its keys, but no values", () => {
  const { guard, request, running } = setUp();
  const keys = Array.from({ length: 20 }, (_, i) => `${i}`.padEnd(300, "k"));
  const cases: [sent: string[], subject: string[]][] = [
    [["SeT", "k", "secret"], ["set", "k"]],
    [["MSET", "a", "1", "b", "2"], ["mset", "a", "b"]],
    [["KEYS", "a*"], ["keys", "a*"]],
    [["DBSIZE"], ["dbsize"]],
    [["EVAL", SCRIPT, "1", "k", "secret"], ["eval", HASH, "k"]],
    [["EVALSHA", "unknown", "0", "secret"], ["evalsha", "unknown"]],
    [["FCALL", "move", "2", "a", "b", "secret"], ["fcall", "move", "a", "b"]],
    [["DEL", ...keys], ["del", ...keys.slice(0, SLOT.wordsMax - 2).map((key) => key.slice(0, SLOT.wordBytesMax))]],
  ];
  for (const [index, [sent, subject]] of cases.entries()) {
    const client = index % 3 === 0 ? "" : `10.1.0.1:${index}`;
    guard.enter(request(...sent), client);
    assertEquals(running(), [client, ...subject]);
    guard.leave();
    assertEquals(running(), undefined);
  }
});

Deno.test("StallGuard.step() names a transaction's command, unless other transactions have it too", () => {
  const { guard, request, transaction, running } = setUp();
  const sort = request("SORT", "list");
  guard.enter(transaction(sort), "");
  assertEquals(running(), [""]);
  guard.step(sort);
  guard.step(request("SELECT", "1"));
  guard.step(Object.assign(request("HSET", "records", "id", "state"), { database: LOCKS_DATABASE }));
  assertEquals(running(), ["", "sort", "list"]);
  guard.leave();
  guard.step(sort);
  assertEquals(running(), undefined);
});

Deno.test("StallGuard.update() ends a request that has thrown a caught exception", () => {
  const { guard, request, running } = setUp();
  guard.enter(request("GET", "k"), "");
  guard.update(0);
  assertEquals(running(), undefined);
});

Deno.test("StallGuard refuses a request only after its node is down, and until the datacenter is complete", () => {
  const { world, report, isRefused } = setUp();
  report(["sort", "list"]);
  world.down.add("10.0.0.3:8101");
  assertEquals(isRefused("SORT", "list"), false);
  world.down.add(STALLED);
  assertEquals(isRefused("sort", "list", "DESC"), true);
  assertEquals([isRefused("SORT", "other"), isRefused("LLEN", "list")], [false, false]);
  world.down.delete(STALLED);
  assertEquals(isRefused("SORT", "list"), true);
  world.down.clear();
  assertEquals(isRefused("SORT", "list"), false);
});

Deno.test("StallGuard doesn't blame a request whose node has died", () => {
  for (const hasClosedPort of [true, false]) {
    const { guard, world, events, report, isRefused } = setUp();
    report(["sort", "list"]);
    world.down.add(STALLED);
    if (hasClosedPort) world.stopped.add(STALLED);
    // It was on its way when the node died.
    report(["sort", "list"]);
    assertEquals(isRefused("SORT", "list"), !hasClosedPort);
    guard.update(world.now = PROOF_MS);
    assertEquals([isRefused("SORT", "list"), events], [false, []]);
  }
});

Deno.test("StallGuard keeps refusing a proven stall after its node has exited", () => {
  const proofs: Record<string, (report: ReturnType<typeof setUp>["report"]) => void> = {
    "reports while the node is down": (report) => void [report(["sort", "list"]), report(["sort", "list"])],
    "a fatal report": (report) => void report(["sort", "list"], { isFatal: true }),
    "a second death": (report) => void report(["sort", "list"], { stall: "2" }),
  };
  for (const [name, prove] of Object.entries(proofs)) {
    const { guard, world, events, report, isRefused } = setUp();
    report(["sort", "list"]);
    world.down.add(STALLED);
    guard.update(0);
    prove(report);
    world.stopped.add(STALLED);
    guard.update(world.now = KEEP_MS);
    assertEquals([isRefused("SORT", "list"), events.length], [true, 1], name);
  }
});

Deno.test("StallGuard doesn't take the deaths during two different requests for a proof", () => {
  const { guard, world, report, isRefused } = setUp();
  report(["sort", "a"]);
  report(["sort", "b"], { stall: "2" });
  world.down.add(STALLED);
  guard.update(world.now = PROOF_MS);
  assertEquals([isRefused("SORT", "a"), isRefused("SORT", "b")], [false, false]);
});

Deno.test("StallGuard recognizes a script by its text, by its hash, and inside a transaction", () => {
  const { guard, world, request, transaction, report, isRefused } = setUp();
  report(["evalsha", HASH, "k"]);
  world.down.add(STALLED);
  assertEquals([isRefused("EVAL", SCRIPT, "1", "k", "x"), isRefused("EVALSHA", HASH, "1", "k")], [true, true]);
  assertEquals([isRefused("EVAL", SCRIPT, "1", "other"), isRefused("EVAL", "return 2", "1", "k")], [false, false]);
  const failure = guard.refusalOf(transaction(request("INCR", "n"), request("EVAL", SCRIPT, "1", "k")));
  assertMatch(String(failure), RegExp(`^Dynomite: EVALSHA "${HASH}" "k" has stalled ${STALLED}, `));
  assertEquals(failure!.canRetry, false);
});

Deno.test("StallGuard forgets a request that has ended, even if an earlier report arrives late", () => {
  const { world, report, isRefused } = setUp();
  world.down.add(STALLED);
  report(["get", "k"]);
  assertEquals(isRefused("GET", "k"), true);
  report(["get", "k"], { state: "ended" });
  report(["get", "k"]);
  assertEquals(isRefused("GET", "k"), false);
});

Deno.test("StallGuard forgets a request some time after its last report, and the oldest of too many", () => {
  const { guard, world, report, isRefused } = setUp();
  world.down.add(STALLED);
  report(["get", "k"]);
  world.now = 1_000;
  report(["get", "k"]);
  guard.update(world.now = KEEP_MS + 1_000);
  assertEquals(isRefused("GET", "k"), true);
  guard.update(KEEP_MS + 1_001);
  assertEquals(isRefused("GET", "k"), false);
  for (let i = 0; i <= SUSPECTS_MAX; i++) report(["get", `${i}`], { stall: `many ${i}` });
  assertEquals([isRefused("GET", "0"), isRefused("GET", "1")], [false, true]);
});

Deno.test("StallGuard records a blamed request once, with the client that waits for it", () => {
  const { guard, world, events, slowLog, request, report } = setUp();
  world.waiting.set("10.1.0.1:1", request("GET", "list")).set("10.1.0.1:2", request("SORT", "list"));
  assertEquals(report(["sort", "list"]), "10.1.0.1:2");
  world.waiting.clear();
  assertEquals(report(["sort", "list"]), "10.1.0.1:2");
  guard.update(250);
  assertEquals(events, []);
  world.down.add(STALLED);
  guard.update(world.now = 600);
  report(["sort", "list"]);
  guard.update(700);
  assertEquals(events, []);
  report(["sort", "list"]);
  guard.update(1_200);
  guard.update(1_300);
  assertEquals(events, [`refuses SORT "list", which has stalled ${STALLED} by 10.1.0.1:2`]);
  assertEquals(slowLog, ["1000000 sort list by 10.1.0.1:2"]);

  world.isRecorder = false;
  report(["get", "k"], { stall: "2", isFatal: true });
  guard.update(1_400);
  assertEquals(events.length, 1);
});

Deno.test("StallGuard blames a crash even if its node is back before it counts as down", () => {
  const { guard, events, report } = setUp();
  report(["set", "k"], { state: "crashed", client: "10.1.0.1:1" });
  guard.update(0);
  assertEquals(events, [`refuses SET "k", which has crashed ${STALLED} by 10.1.0.1:1`]);
});

Deno.test("StallGuard.follow() reports the oldest request of a silent server, and its end only if it is answered", () => {
  const { guard, world, reports, request, transaction } = setUp();
  const shown = () => reports.splice(0).map(({ state, subject }) => `${state} ${subject.join(" ")}`);
  guard.follow(request("KEYS", "quick"))(true);
  const first = guard.follow(transaction(request("INCR", "n"), request("SORT", "list")));
  const second = guard.follow(request("KEYS", "*"));
  guard.update(SERVER_REPORT_MS - 1);
  assertEquals(shown(), []);
  guard.update(world.now = SERVER_REPORT_MS);
  guard.update(++world.now);
  assertEquals(shown(), ["running sort list"]);
  first(true);
  assertEquals(shown(), ["ended sort list"]);
  // The second request has only waited so far.
  guard.update(world.now += SERVER_REPORT_MS - 1);
  assertEquals(shown(), []);
  guard.update(++world.now);
  second(false);
  assertEquals(shown(), ["running keys *"]);
});

Deno.test("exitMsOf() leaves scripts their time, unless the option is set", () => {
  const limits = [undefined, 5_000, 60_000, 0];
  assertEquals(limits.map((limit) => exitMsOf(undefined, limit)), [120_000, 120_000, 240_000, 0]);
  assertEquals(limits.map((limit) => exitMsOf(3_000, limit)), [3_000, 3_000, 3_000, 3_000]);
});
