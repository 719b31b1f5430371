import { assertEquals } from "@std/assert";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { resp } from "../../../../support/redis_requests.ts";
import { fromLatin1 } from "../../../../support/resp_value.ts";

Deno.test("RedisSession.admit() finds requests that name a database which clients can't use", () => {
  const protocol = new RedisProtocol();
  const isRefused = (line: string, databases: number) => {
    const session = protocol.createSession(true);
    const parser = protocol.createRequestParser({ maxRequestBytes: 1000 }, session);
    const bytes = fromLatin1(resp(...line.split(" ")));
    parser.parse(bytes, 0, bytes.length);
    session.admit(parser.request, databases);
    return parser.request.command === protocol.table.missingDatabase;
  };
  const lines = [
    "MOVE k 15",
    "SELECT 15",
    "SWAPDB 0 15",
    "SWAPDB 15 0",
    "COPY a b DB 15",
    "COPY a b REPLACE db 99",
    "COPY a b DB 1 DB 15",
  ];
  for (const line of lines) {
    assertEquals([isRefused(line, 15), isRefused(line, 100)], [true, false], line);
  }
  // The server's own errors are better.
  const malformed = ["SELECT 099", "COPY a b x DB 15", "COPY a b DB x DB 15"];
  for (const line of ["MOVE k x", "MOVE k -1", "SWAPDB 0 14", "COPY a b DB", "COPY db 15", ...malformed]) {
    assertEquals(isRefused(line, 15), false, line);
  }
  // The server may know the only database by another number.
  for (const line of ["MOVE k 0", "SWAPDB 0 0", "COPY a b DB 0"]) assertEquals(isRefused(line, 1), true, line);
  for (const line of ["COPY a b REPLACE", "SELECT 0"]) assertEquals(isRefused(line, 1), false);
});
