import { assertEquals, assertStringIncludes } from "@std/assert";
import { MergedWrites } from "../../../../../protocols/redis/effects/merged_writes.ts";
import type { RedisCommand } from "../../../../../protocols/redis/commands/command_table.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { resolvedRequest } from "../../../../../protocols/redis/wire/build_request.ts";

const REMEDY = "dynomite home PREFIX DATACENTER";

function refusalOf(line: string, isOfServer = true): string | undefined {
  const { table } = new RedisProtocol();
  const { metadata } = table.find("append") as RedisCommand;
  const ofModule = { ...metadata, flags: ["write", "module"] };
  table.learn(new Map(["topk.add", "bf.add", "ft.create"].map((name) => [name, ofModule])));
  const keys = { has: ({ key }: { key: string }) => key !== "home", hasOtherProducer: () => true };
  return new MergedWrites(keys, table, { isOfServer, usesLaterCommands: false })
    .refusalOf(resolvedRequest(table, line.split(" ")));
}

Deno.test("MergedWrites refuses what would be sent as a whole value, unless the key has a home", () => {
  assertStringIncludes(refusalOf("TOPK.ADD k a")!, REMEDY);
  for (const line of ["TOPK.ADD home a", "BF.ADD k a", "FT.CREATE k a", "SET k v NEWOPTION", "XADD home * n 1"]) {
    assertEquals(refusalOf(line), undefined, line);
  }
  assertEquals(refusalOf("XTRIM k MAXLEN 1 NEWOPTION", false), undefined);
});

Deno.test("MergedWrites refuses a later write to a stream that is too long for a script", () => {
  const trim = (count: number) => `XTRIM k MAXLEN 1 ${Array(count).fill("DELREF").join(" ")}`;
  assertEquals(refusalOf(trim(1)), undefined);
  assertStringIncludes(refusalOf(trim(8000), false)!, REMEDY);
});
