import { assertEquals } from "@std/assert";
import { formatSamples, SampleTable } from "../../bench/sample_table.ts";

Deno.test("samples are shown as their median and range", () => {
  assertEquals(formatSamples([1234.5, 0.126, 12.34]), "12.3 (0.13–1,235)");
  assertEquals(formatSamples([4, 4, 4.001]), "4");
  assertEquals(formatSamples([]), "");
});

Deno.test("a table of samples keeps the order of rows and columns, and leaves missing figures empty", () => {
  const table = new SampleTable(["server", "request"]);
  for (const ms of [3, 1, 2]) {
    table.add(["b", "GET"], { ms, MB: undefined });
    table.add(["a", "SET"], { ms: 10 * ms, MB: 5 });
  }
  assertEquals(table.toString().split("\n"), [
    "| server | request | ms | MB |",
    "| --- | --- | --: | --: |",
    "| b | GET | 2 (1–3) |  |",
    "| a | SET | 20 (10–30) | 5 |",
    "",
  ]);
});
