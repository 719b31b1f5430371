import { assertEquals } from "@std/assert";
import { ByteWriter, encode } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { KeyList, Request } from "../../../../../core/pipeline/request.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { QueuedTransaction } from "../../../../../protocols/redis/session/transaction.ts";
import fc from "../../../../support/properties.ts";
import { requestOf, resp, table, wordsOf } from "../../../../support/redis_requests.ts";
import { latin1 } from "../../../../support/resp_value.ts";

const protocol = new RedisProtocol();
const { transactions } = protocol;

function queued(commands: readonly (readonly string[])[]): Request {
  const transaction = new QueuedTransaction(protocol.table).begin(1 << 24, 15);
  for (const command of commands) {
    const request = requestOf(...command);
    request.command = protocol.table.find(command[0]!.toLowerCase())!;
    transaction.add(request);
  }
  return transaction.request;
}

/** As another node receives it. */
function sent(request: Request): Request {
  const parser = protocol.createRequestParser({ maxRequestBytes: 1 << 24 });
  const bytes = request.bytes.slice(request.start, request.end);
  assertEquals(parser.parse(bytes, 0, bytes.length), bytes.length);
  return parser.request;
}

const value = fc.uint8Array({ maxLength: 300 }).map(latin1);
const command = fc.oneof(
  fc.tuple(fc.constant("SET"), value, value),
  fc.tuple(fc.constant("GET"), value),
  fc.tuple(fc.constant("MGET"), value, value, value),
);

Deno.test("a transaction arrives at another node, and at a Redis server, with all of its commands", async () => {
  await fc.assert(fc.property(fc.array(command, { maxLength: 40 }), (commands) => {
    const received = sent(queued(commands));
    assertEquals(received.command, protocol.table.transaction);
    assertEquals(transactions.countCommands(received), commands.length);
    const target = new Request(table.unknown);
    let arg = transactions.firstCommand;
    for (const words of commands) {
      arg = transactions.readCommand(received, arg, target);
      assertEquals([target.command.name, wordsOf(target)], [words[0]!.toLowerCase(), words]);
    }
    assertEquals(arg, received.argCount);
    const out = new ByteWriter();
    assertEquals(transactions.write(received, 0, out), commands.length + 2);
    assertEquals(latin1(out.take()), [["MULTI"], ...commands, ["EXEC"]].map((words) => resp(...words)).join(""));
  }));
});

/** The commands that a Redis server gets over a link to database 3, without MULTI and EXEC. */
function written(request: Request, database: number): string[] {
  request.database = database;
  const out = new ByteWriter();
  const replyCount = transactions.write(request, 3, out);
  const commands = latin1(out.take()).split(/\*\d+\r\n/).slice(1).map((text) => text.replace(/\$\d+\r\n/g, "").trim());
  assertEquals([commands.length, commands[0], commands.at(-1)], [replyCount, "MULTI", "EXEC"]);
  return commands.slice(1, -1).map((text) => text.replaceAll("\r\n", " "));
}

Deno.test("write() selects the database of a request, and that of the link again", () => {
  assertEquals(written(requestOf("GET", "k"), 12), ["SELECT 12", "GET k", "SELECT 3"]);
  const plain = [["SET", "a", "1"], ["GET", "b"]];
  assertEquals(written(queued(plain), 3), ["SET a 1", "GET b"]);
  assertEquals(written(queued(plain), 0), ["SELECT 0", "SET a 1", "GET b", "SELECT 3"]);
  const selecting = [["GET", "a"], ["select", "1"], ["GET", "b"]];
  assertEquals(written(queued(selecting), 3), ["GET a", "select 1", "GET b", "SELECT 3"]);
  assertEquals(written(queued(selecting), 0), ["SELECT 0", "GET a", "select 1", "GET b", "SELECT 3"]);
});

Deno.test("slice() returns a part of the reply to a transaction", () => {
  const slice = (text: string, first: number, count?: number) => {
    const bytes = encode(`xx${text}yy`);
    const reply = transactions.slice(new Reply().set(bytes, 2, 2 + text.length, ReplyKind.Value), first, count);
    return [latin1(reply.bytes.subarray(reply.start, reply.end)), reply.kind];
  };
  for (const reply of ["$1\r\nv\r\n", ":1\r\n", "*2\r\n$-1\r\n*1\r\n+OK\r\n", "%1\r\n+a\r\n,1.5\r\n", "_\r\n"]) {
    assertEquals(slice(`*3\r\n+OK\r\n${reply}+OK\r\n`, 1), [reply, ReplyKind.Value]);
    assertEquals(slice(`*3\r\n${reply}${reply}+OK\r\n`, 0, 2), [`*2\r\n${reply}${reply}`, ReplyKind.Value]);
  }
  const error = "-WRONGTYPE Operation against a key\r\n";
  assertEquals(slice(`*3\r\n+OK\r\n${error}+OK\r\n`, 1), [error, ReplyKind.Error]);
});

Deno.test("findKeys() returns the keys of all commands in a transaction", () => {
  const request = queued([["MSET", "a", "1", "b", "2"], ["GET", "c"]]);
  const keys = new KeyList();
  protocol.findKeys(request, keys);
  assertEquals(Array.from({ length: keys.count }, (_, i) => latin1(request.arg(keys.args[i]!))), ["a", "b", "c"]);
  assertEquals(keys.complete, true);
  for (const other of [["FLUSHALL"], ["KEYS", "*"], ["SORT", "k", "BY", "w_*"]]) {
    keys.clear();
    protocol.findKeys(queued([["GET", "c"], other]), keys);
    assertEquals(keys.complete, false, other[0]);
  }
});

Deno.test("MULTI with arguments that aren't a transaction is invalid, also from another node", () => {
  const parse = (...words: string[]) => {
    const parser = protocol.createRequestParser({ maxRequestBytes: 1 << 24 });
    const bytes = encode(resp(...words));
    parser.parse(bytes, 0, bytes.length);
    return parser.request.command.name;
  };
  assertEquals(parse("MULTI", "1", "2", "GET", "k"), "(transaction)");
  assertEquals(parse("multi", "0"), "(transaction)");
  for (const words of ["", "x", "1", "1 2 GET", "1 1 GET k", "2 2 GET k", "-1", "1 0", "0 GET", "1 99999999 GET"]) {
    assertEquals(parse("MULTI", ...words.split(" ").filter((word) => word !== "")), "(wrong arity)", words);
  }
  assertEquals(requestOf("MULTI", "1", "2", "GET", "k").command.name, "(wrong arity)");
});

Deno.test("writeDiscarded() names the error as Redis does", () => {
  const out = new ByteWriter();
  const error = encode("-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  transactions.writeDiscarded(new Reply().set(error, 0, error.length, ReplyKind.Error), out);
  assertEquals(
    latin1(out.take()),
    "-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.\r\n",
  );
});
