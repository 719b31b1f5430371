import { assertEquals } from "@std/assert";
import { NameTable, NO_RECORD } from "../../../../../core/replication/log/name_table.ts";

Deno.test("NameTable finds each name, and lists them in order, whatever their sizes", () => {
  const names = Array.from({ length: 30_000 }, (_, i) => `${i % 3}:\xff:${Math.floor(i / 3)}`);
  names.splice(9000, 0, "0:", `1:${"x".repeat(1_100_000)}`);
  const table = new NameTable(2);
  names.forEach((name, i) => table.set(table.findName(name, true), 1, 2 ** 40 + i));
  assertEquals(names.filter((name, i) => table.get(table.findName(name), 1) !== 2 ** 40 + i), []);
  const listed = [];
  for (let record = table.next(NO_RECORD); record !== NO_RECORD; record = table.next(record)) {
    listed.push(table.nameOf(record));
  }
  assertEquals([listed, table.findName("4:")], [names, NO_RECORD]);
});
