/** Client-side caching, as far as it depends on Redis' commands and messages. See core/pubsub/tracking.ts. */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { ChangeKind } from "../../../core/contracts/datastore.ts";
import type { Credentials, Handshake, PubSubCodec } from "../../../core/frontend/protocol.ts";
import { ByteWriter, concatBytes, encode, equalBytes, LF } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Access, KeyList, Request } from "../../../core/pipeline/request.ts";
import type { TrackingCodec } from "../../../core/pubsub/tracking.ts";
import { buildRedirected } from "../answers/redirects.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { findKeys, findWrittenKeys } from "../commands/multi_key.ts";
import { RedisRequestParser } from "../commands/request_parser.ts";
import type { Scripts } from "../effects/scripts.ts";
import type { RedisSession } from "../session/session.ts";
import { buildRequest } from "../wire/build_request.ts";
import { isResp3, ReplyFormat, RespWriter } from "../wire/encode.ts";
import { integerAt, integerOf } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, readCommand } from "../wire/transaction_codec.ts";
import { ARRAY } from "../wire/type_bytes.ts";

const CHANNEL = "__redis__:invalidate";
const scripts = new Set(["eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro"]);
const ALWAYS_CHANGES = /^(mset|p?setex|(in|de)cr(by)?|append|hm?set|hincrby|[lr]push)$/;

export function trackingCodec(table: CommandTable, known: Scripts): TrackingCodec {
  const exec = table.find("exec")!;
  const part = new Request(table.unknown);
  const keys = new KeyList();

  /** Only the datastore knows if a script reads its keys. False if its text shows that it doesn't. */
  const mayRead = (script: Request): boolean => {
    if (!script.command.name.startsWith("eval") || script.command.name.startsWith("evalsha")) return true;
    const { namesAll, commands } = known.learn(script, 1).facts;
    return !namesAll || commands.some(({ metadata }) => metadata.flags.includes("readonly"));
  };

  const mayReadUndeclared = (script: Request): boolean => {
    const { name } = script.command;
    if (name.startsWith("fcall")) return known.findFunction(script)?.facts.keys !== "declared";
    return (name.startsWith("evalsha") ? known.find(script) : known.learn(script, 1))?.facts.keys !== "declared";
  };

  /**
   * Calls `visit` with the command that runs now: none while a transaction is queued, and all of its commands at EXEC.
   */
  const eachCommand = (request: Request, { session }: ClientView, visit: (command: Request) => void): void => {
    const { transaction } = session as RedisSession;
    if (transaction === undefined) return visit(request);
    if (request.command !== exec || transaction.isLocal) return;
    const all = transaction.request;
    for (let arg = FIRST_COMMAND; arg < all.argCount;) {
      arg = readCommand(table, all, arg, part);
      visit(part);
    }
  };
  const eachKey = (
    request: Request,
    find: (request: Request, keys: KeyList) => void,
    onKey: (key: Uint8Array) => void,
  ): void => {
    keys.clear();
    find(request, keys);
    for (let i = 0; i < keys.count; i++) onKey(request.arg(keys.args[i]!));
  };

  return {
    findReadKeys(request, client, onKey) {
      let mayReadAny = false;
      eachCommand(request, client, (command) => {
        const { access, name } = command.command;
        const reads = scripts.has(name) ? mayRead(command) : access === Access.Read;
        if (reads) eachKey(command, findKeys, onKey);
        if (reads && scripts.has(name)) mayReadAny ||= mayReadUndeclared(command);
      });
      return mayReadAny;
    },
    findWrittenKeys(request, client, onKey) {
      eachCommand(request, client, (command) => {
        const { access, name } = command.command;
        if (access !== Access.Write) return;
        const isCertain = name === "set" ? command.argCount === 3 : ALWAYS_CHANGES.test(name);
        eachKey(command, findWrittenKeys, (key) => onKey(key, isCertain));
      });
    },
    endsCaching({ command }, { session }) {
      if (command.name.startsWith("client|") || command.name === "multi") return false;
      return (session as RedisSession).transaction === undefined || command === exec;
    },
    writeInvalidation(keys, { session }, isOther, out) {
      const writer = new RespWriter(out, session.replyFormat);
      if (isResp3(session.replyFormat)) {
        writer.push(2);
        writer.bulkText("invalidate");
      } else if (isOther && (session as RedisSession).onlyListens) {
        writer.push(3);
        writer.bulkText("message");
        writer.bulkText(CHANNEL);
      } else return;
      if (keys === undefined) return writer.nil();
      writer.array(keys.length);
      for (const key of keys) writer.bulk(key);
    },
    redirect(id, keys, worker, done) {
      const onReply = (_: number, reply: Reply) => {
        done(reply.kind === ReplyKind.Error ? "failed" : integerOf(reply) === 1 ? "told" : "gone");
        return true;
      };
      worker.send(buildRedirected(id, keys, table), { onReply, onFailure: () => done("failed") }, 0);
    },
    writeBrokenRedirect(id, { session }, out) {
      if (!isResp3(session.replyFormat)) return;
      const writer = new RespWriter(out, session.replyFormat);
      writer.push(2);
      writer.bulkText("tracking-redir-broken");
      writer.integer(id);
    },
  };
}

/** The connection gets the names of all changed keys. PING shows that there was no error. */
const TRACK = encode("*4\r\n$6\r\nCLIENT\r\n$8\r\nTRACKING\r\n$2\r\nON\r\n$5\r\nBCAST\r\n");
/** The start of a push message. The array of the keys follows, or null if all keys were deleted. */
const HEAD = encode(">2\r\n$10\r\ninvalidate\r\n");
/** How the keys of the journal (server/journal_codec.ts) and the records of transactions begin. */
const OWN_KEYS = ["dynomite:journal", "dynomite:transactions:"].map(encode);
const KEYS_MAX = 1024 * 1024 - 2;

export function datastoreChanges(
  table: CommandTable,
  handshake: (replyFormat: number, credentials: Credentials) => Handshake | undefined,
): PubSubCodec["datastoreChanges"] {
  const { changes } = table;
  const build = (kind: ChangeKind, keys: readonly Uint8Array[] = []) =>
    buildRequest(changes, changes.name, kind, ...keys);
  const head =
    `$${changes.name.length}\r\n${changes.name}\r\n$${ChangeKind.Changed.length}\r\n${ChangeKind.Changed}\r\n`;
  const out = new ByteWriter();
  const parser = new RedisRequestParser(table, { maxRequestBytes: Infinity });
  return {
    replyFormat: ReplyFormat.Resp3,
    build,
    handshake(credentials) {
      const login = handshake(ReplyFormat.Resp3, credentials)!;
      return { ...login, bytes: concatBytes(login.bytes, TRACK), replies: login.replies + 1 };
    },
    read({ bytes, start, end }) {
      const array = start + HEAD.length;
      if (end <= array || !equalBytes(bytes, start, array, HEAD)) return undefined;
      if (bytes[array] !== ARRAY) return build(ChangeKind.Emptied);
      // Its elements are written like arguments.
      const elements = bytes.indexOf(LF, array) + 1;
      const count = integerAt(bytes, array + 1);
      if (count > KEYS_MAX) return build(ChangeKind.Unknown);
      out.reset();
      out.ascii(`*${count + 2}\r\n${head}`);
      out.copy(bytes, elements, end);
      parser.parse(out.bytes, 0, out.length);
      const { request } = parser;
      // The server doesn't name the database, so the node's own keys are recognised by their names.
      const isOwn = (arg: number) => {
        const from = request.argStart(arg);
        return OWN_KEYS.some((own) =>
          equalBytes(request.bytes, from, Math.min(request.argEnd(arg), from + own.length), own)
        );
      };
      let first = 2;
      while (first < request.argCount && !isOwn(first)) first++;
      if (first === request.argCount) return request;
      const others = Array.from({ length: count }, (_, i) => i + 2).filter((arg) => !isOwn(arg));
      return others.length === 0 ? undefined : build(ChangeKind.Changed, others.map((arg) => request.arg(arg)));
    },
  };
}
