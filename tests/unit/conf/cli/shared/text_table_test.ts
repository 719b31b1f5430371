import { assertEquals } from "@std/assert";
import { type Column, formatTable, printable, truncate } from "../../../../../conf/cli/shared/text_table.ts";

interface Row {
  readonly name: string;
  readonly size: number;
  readonly note: string;
}

const columns: readonly Column<Row>[] = [
  { title: "NAME", cell: ({ name }) => name },
  { title: "SIZE", cell: ({ size }) => String(size), alignRight: true },
  { title: "A", cell: () => "a", dropOrder: 1 },
  { title: "B", cell: () => "b", dropOrder: 2 },
  { title: "NOTE", cell: ({ note }) => note },
];
const rows: readonly Row[] = [{ name: "one", size: 7, note: "" }, { name: "日本", size: 12345, note: "wide letters" }];

Deno.test("formatTable() aligns columns by their width in a terminal", () => {
  assertEquals(formatTable(columns, rows), [
    "NAME   SIZE  A  B  NOTE",
    "one       7  a  b",
    "日本  12345  a  b  wide letters",
  ]);
});

Deno.test("formatTable() drops columns until the table fits, then truncates lines", () => {
  assertEquals(formatTable(columns, rows, 29)[2], "日本  12345  a  wide letters");
  assertEquals(formatTable(columns, rows, 25)[2], "日本  12345  wide letters");
  assertEquals(formatTable(columns, rows, 20)[2], "日本  12345  wide l…");
  assertEquals(formatTable(columns, [], 80), ["NAME  SIZE  A  B  NOTE"]);
});

Deno.test("truncate() keeps wide characters whole", () => {
  assertEquals(["abc", "日本語", "日本語", ""].map((text, i) => truncate(text, [3, 5, 4, 0][i]!)), [
    "abc",
    "日本…",
    "日…",
    "",
  ]);
  assertEquals(truncate("abc", 0), "");
});

Deno.test("printable() replaces control characters", () => {
  assertEquals(printable("a\x1b[2Jb\n\u202ec\x9b"), "a?[2Jb??c?");
});

Deno.test("truncate() counts an emoji of several code points as two columns, and never splits it", () => {
  assertEquals([truncate("👍🏽ab", 4), truncate("👍🏽abc", 4), truncate("a🇵🇹bc", 3)], ["👍🏽ab", "👍🏽a…", "a…"]);
});
