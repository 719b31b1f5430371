import { assertEquals } from "@std/assert";
import { RedisRequestParser } from "../../../../protocols/redis/wire/request_parser.ts";
import { newSession, resp, table } from "../../../support/redis_requests.ts";
import { fromLatin1 } from "../../../support/resp_value.ts";

Deno.test("RedisRequestParser finds requests that name a database which clients can't use", () => {
  const isRefused = (line: string, databases: number | undefined) => {
    const limits = { maxRequestBytes: 1000, ...(databases === undefined ? {} : { databases }) };
    const parser = new RedisRequestParser(table, limits, newSession(true));
    const bytes = fromLatin1(resp(...line.split(" ")));
    parser.parse(bytes, 0, bytes.length);
    return parser.request.command === table.missingDatabase;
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
    assertEquals([isRefused(line, 15), isRefused(line, 100), isRefused(line, undefined)], [true, false, false], line);
  }
  // The server's own errors are better.
  for (const line of ["MOVE k x", "MOVE k -1", "SWAPDB 0 14", "COPY a b DB", "COPY db 15"]) {
    assertEquals(isRefused(line, 15), false, line);
  }
  // The server may know the only database by another number.
  for (const line of ["MOVE k 0", "SWAPDB 0 0", "COPY a b DB 0"]) assertEquals(isRefused(line, 1), true, line);
  for (const line of ["COPY a b REPLACE", "SELECT 0"]) assertEquals(isRefused(line, 1), false);
});
