/** Redis requests for tests of the parsers. */
import { Request } from "../../core/pipeline/request.ts";
import { ScriptPermissions } from "../../protocols/redis/acl/script_permissions.ts";
import { Users } from "../../protocols/redis/acl/users.ts";
import { CommandTable } from "../../protocols/redis/commands/command_table.ts";
import { RedisRequestParser } from "../../protocols/redis/commands/request_parser.ts";
import { Scripts } from "../../protocols/redis/effects/scripts.ts";
import { RedisSession } from "../../protocols/redis/session/session.ts";
import { TransactionPool } from "../../protocols/redis/session/transaction.ts";
import fc from "./properties.ts";
import { fromLatin1, latin1 } from "./resp_value.ts";

export const table = new CommandTable();
const transactions = new TransactionPool(table);

/** The state of a new client. */
export function newSession(
  authenticated: boolean,
  users: Users = new Users(table, new ScriptPermissions(table, new Scripts(table))),
): RedisSession {
  return new RedisSession(authenticated, transactions, users.default);
}

/** Encodes a request as RESP, in Latin-1 text. */
export function resp(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/** The arguments of a request as Latin-1 text. */
export function wordsOf(request: Request): string[] {
  return Array.from({ length: request.argCount }, (_, i) => latin1(request.arg(i)));
}

/** Creates a parsed request of a client. */
export function requestOf(...words: readonly string[]): Request {
  const session = newSession(true);
  const parser = new RedisRequestParser(table, { maxRequestBytes: 1 << 24 }, session);
  const bytes = fromLatin1(resp(...words));
  const end = parser.parse(bytes, 0, bytes.length);
  if (end !== bytes.length) throw new Error(`expected a single request: ${parser.problem}`);
  session.admit(parser.request, 15);
  return parser.request;
}

/** Random bytes that resemble RESP, as Latin-1 text. */
export const hostileText: fc.Arbitrary<string> = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: fc.constantFrom(..."*$:+-_#,(=!%~>|0123456789") },
    { weight: 3, arbitrary: fc.constantFrom("\r\n", "\r", "\n", " ", '"', "'", "\\", "\0", "x", "\xff") },
    {
      weight: 2,
      arbitrary: fc.constantFrom(
        "*1\r\n",
        "*2\r\n$3\r\nGET\r\n",
        "$-1\r\n",
        "$4\r\nPING\r\n",
        "*-1\r\n",
        "%1\r\n",
        "|1\r\n",
      ),
    },
    {
      weight: 1,
      arbitrary: fc.constantFrom(
        "$99999999999\r\n",
        "*99999999\r\n",
        "*10000000\r\n",
        "$536870912\r\n",
        "$2147483647\r\n",
      ),
    },
  ),
  { maxLength: 60 },
).map((pieces) => pieces.join(""));
