/** The `SpanningCodec` for Redis, which handles cross-shard requests. */
import type { SpanContext, SpanningCodec } from "../../../core/contracts/spanning.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { swappedBy } from "../../../core/pipeline/flushes.ts";
import { Access, KeyList, Request, Routing } from "../../../core/pipeline/request.ts";
import { hasKeyPattern } from "../commands/multi_key.ts";
import { Batch, dataOf, replyOf } from "../commands/parsed_commands.ts";
import { SNAPSHOT } from "../commands/rows.ts";
import { buildQuery } from "../effects/queries.ts";
import { databasesRefusal, flushedBy } from "../effects/replica_requests.ts";
import { onlyBegins } from "../engine/snapshots.ts";
import type { RedisSession } from "../session/session.ts";
import { KnownScripts } from "../spanning/known_scripts.ts";
import { lockCodec } from "../spanning/locks.ts";
import { programOf } from "../spanning/program.ts";
import { counterOf, streamReads } from "../spanning/rules.ts";
import { Scratch } from "../spanning/scratch.ts";
import { splitProgramOf } from "../spanning/split_program.ts";
import { Tries } from "../spanning/tries.ts";
import { commandOf, resolvedRequest } from "../wire/build_request.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { hasCommand, withoutDiscarded } from "../wire/transaction_codec.ts";
import { countRequests } from "../wire/try_codec.ts";
import type { RedisProtocol } from "./mod.ts";

/** `createProtocol` is called for the first request that runs on copies of its keys. `limitMs` limits each such run. */
export function spanningCodec(
  protocol: RedisProtocol,
  createProtocol: () => RedisProtocol,
  limitMs: () => number,
): SpanningCodec {
  const { table, effects, blocking } = protocol;
  let scratch: { readonly engine: Scratch; readonly generation: number; readonly version: object } | undefined;
  const scratchFor = (context: SpanContext): Scratch => {
    if (scratch?.generation === table.generation && scratch.version === table.version) return scratch.engine;
    const own = createProtocol();
    // A command that only the server has must refuse the whole request, not fail in the middle of a script.
    const ofServer = table.rows.filter(({ isLearned, row }) => isLearned && row.run === undefined);
    own.table.learn(new Map(ofServer.map(({ name, metadata }) => [name, metadata])));
    scratch = { engine: new Scratch(own, table, context), generation: table.generation, version: table.version };
    return scratch.engine;
  };
  const scripts = new KnownScripts(table, effects.scripts, protocol.scriptPermissions);
  const part = new Request(table.unknown);
  const inPlaceOf = (request: Request, words: readonly string[]) => {
    const other = resolvedRequest(table, words);
    other.copyOrigin(request);
    return other;
  };
  const countsReceivers = (command: Request) => {
    const script = command.command.scripts === "run" ? scripts.find(command) : undefined;
    return script?.publishes === true && script.facts.countsReceivers;
  };
  return {
    forAnyOwner: (request, session, context) => scripts.forAnyOwner(request, session as RedisSession, context),
    forAnyPrimary: (request, session) => scripts.forAnyPrimary(request, session as RedisSession),
    askForScripts: (request) => scripts.askFor(request),
    askForReceivers: (message, add) => ({
      request: buildQuery(table, message.command.name, message.arg(1)),
      take: (answer) => add(integerOf(answer)),
    }),
    explainError: (error) => scripts.explainError(error),
    runsAtCoordinator: (request, tags) =>
      hasCommand(
        table,
        request,
        part,
        (command) =>
          command.command.scripts === "run"
            ? scripts.mayLeave(command, tags)
            : command.command.routing === Routing.AllNodes || hasKeyPattern(command) ||
              (tags.hasDatabaseRule && command.command.namesDatabases === true),
      ),
    countsReceivers: (request) => hasCommand(table, request, part, countsReceivers),
    tries: new Tries(table, scripts),
    keyLists: {
      kindOf: ({ command: { name, isPlaceholder } }) =>
        name === "keys" ? "list" : name === "dbsize" && !isPlaceholder ? "count" : undefined,
      listAll: (request) => inPlaceOf(request, ["KEYS", "*"]),
      listPage: (request, cursor, count) => inPlaceOf(request, ["SCAN", cursor, "COUNT", String(count)]),
      readPage(reply) {
        const page = new ReplyCursor().begin(reply);
        const cursor = page.next().text;
        return { cursor, keys: Array.from({ length: page.next().count }, () => page.next().value) };
      },
      readCount: integerOf,
      readList(reply) {
        const cursor = new ReplyCursor().begin(reply);
        return Array.from({ length: cursor.count }, () => cursor.next().value);
      },
      replyOf: dataOf,
    },
    countRequests,
    locks: lockCodec(table, effects, protocol.createRequestParser({ maxRequestBytes: Infinity })),
    programOf: (request, context) =>
      protocol.host?.guard?.refusalOf(request) ?? programOf(request, {
        table,
        scripts,
        context,
        limitMs: limitMs(),
        onCaughtDenial: (denial) => protocol.scriptPermissions.noteCaught(denial, context.clock.now()),
        runOnCopies(work, ms) {
          protocol.host?.guard?.enter(request, request.sender);
          const result = scratchFor(context).run(work, ms, protocol.allowsDeniedCommands);
          protocol.host?.guard?.leave();
          return result;
        },
      }),
    splitProgramOf,
    flushReplyOf(request) {
      const isValid = flushedBy(request, 0)
        ? !databasesRefusal(request, { isWhole: true })
        : swappedBy(request).length > 0;
      return isValid ? replyOf("+OK\r\n") : undefined;
    },
    beginsSnapshot: (request) => request.command.name === SNAPSHOT && onlyBegins(request),
    hasSnapshot: (reply) => new ReplyCursor().begin(reply).count > 0,
    snapshotsReply: (cursors) => replyOf(commandOf(...cursors.map(String))),
    replyTo: (request, outcome) => request.command === table.transaction ? outcome : withoutDiscarded(outcome),
    observerOf(request) {
      if (request.command.name !== "xreadgroup") return request;
      const keys = streamReads(request).map(({ key }) => key);
      const observer = resolvedRequest(table, [
        "XREAD",
        "COUNT",
        "1",
        "BLOCK",
        "0",
        "STREAMS",
        ...keys,
        ...keys.map(() => "$"),
      ]);
      observer.copyOrigin(request);
      return observer;
    },
    wakeReads(observer, { rangeOf }) {
      const reads = observer.command.name === "xread" ? streamReads(observer) : countReads(observer);
      const { database } = observer;
      const batch = new Batch(ReplyFormat.Resp2);
      for (const { key, words } of reads) {
        batch.add(rangeOf({ database, key: decodeLatin1(key) }), database, Access.Read, words);
      }
      const awaited = Map.groupBy(
        reads.map(({ key }) => ({ database, key: decodeLatin1(key) })),
        rangeOf,
      );
      return new Map([...batch.commands].map(([range, read]) => [range, { ...read, awaited: awaited.get(range)! }]));
    },
  };

  function countReads(request: Request) {
    const keys = new KeyList();
    blocking.findAwaitedKeys(request, keys);
    return Array.from(keys.args.subarray(0, keys.count), (arg) => request.arg(arg))
      .map((key) => ({ key, words: [counterOf(request), key] }));
  }
}
